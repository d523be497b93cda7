package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"millrace/internal/admin"
	"millrace/internal/admin/access"
	"millrace/internal/admin/status"
	"millrace/internal/cli"
	"millrace/internal/console"
	"millrace/internal/console/decode"
	"millrace/raftmeta/hraft"
)

const (
	setTokens   = "admin.tokens.file"           // lines of ROLE NAME TOKEN
	setReaders  = "admin.principals.read"       // of client certificates, separated as super.users are
	setAdmins   = "admin.principals.admin"      // the same
	setHosts    = "admin.hosts"                 // further names of the admin listener
	setConsole  = "console.enable"              // pages for people
	setRegistry = "console.schema.registry.url" // for Avro and Protobuf
)

// web is what the admin listener is started with.
type web struct {
	gate       access.Gate
	exposed    bool // beyond loopback without TLS and credentials
	pages      bool
	registry   *decode.Registry
	log, audit *console.Lines

	console *console.Console
	quorum  atomic.Pointer[hraft.Node] // of a cluster, once it is joined
}

// web reads who may use the admin listener, after listeners, TLS and authorizer are known.
func (s settings) web(o *options, insecure bool) error {
	if o.admin == "" {
		return nil
	}
	w, g := &o.web, &o.web.gate
	machine, _ := os.Hostname()
	g.Hosts = append(commaList(s.text(setHosts, "")), machine, hostOf(o.admin), hostOf(o.peers.self))
	g.Public, g.Guarded = !loopback(hostOf(o.admin)), o.engine.Authorizer.On
	for _, l := range o.engine.Listeners {
		g.Hosts = append(g.Hosts, l.Host)
		g.Guarded = g.Guarded || l.Authenticates() || l.Encrypted() && s.clientAuth(&l) != tls.NoClientCert
	}
	if err := s.credentials(o); err != nil {
		return err
	}
	if w.exposed = g.Public && (o.tls.admin == nil || !g.Authenticates()); w.exposed && !insecure {
		return cli.Usage("%s: %s can be reached from other machines. That takes TLS (%s=SSL) and either %s or %s "+
			"(docs/security/admin.md).\nListen on 127.0.0.1, or let whoever reaches it read and write with "+
			"--set %s=true", setAdmin, o.admin, setAdminProtocol, setTokens, setAdmins, setInsecure)
	}
	if at := s.text(setRegistry, ""); at != "" {
		if u, err := url.Parse(at); err != nil || u.Scheme != "http" && u.Scheme != "https" {
			return cli.Usage("%s: want http://HOST:PORT or https://HOST:PORT", setRegistry) // it may have a password
		}
		w.registry = &decode.Registry{URL: at}
	}
	w.pages = true
	return boolean(s, setConsole, &w.pages)
}

func (s settings) credentials(o *options) error {
	g := &o.web.gate
	g.TokenFile, g.Principals = s.text(setTokens, ""), make(map[string]access.Role)
	if err := g.Reload(); err != nil {
		return s.refuse(setTokens, "%v", err)
	}
	auth := s.text("listener.name.admin."+setClientAuth, "")
	for name, role := range map[string]access.Role{setReaders: access.Read, setAdmins: access.Admin} {
		for p := range strings.SplitSeq(s.text(name, ""), ";") {
			switch p = strings.TrimSpace(p); {
			case p == "":
			case !strings.HasPrefix(p, "User:") || p == access.Anonymous:
				return s.refuse(name, "want principals of certificates, as User:CN=alice;User:CN=bob")
			case o.tls.admin == nil || auth != "requested" && auth != "required":
				return s.refuse(name, "that takes %s=SSL and listener.name.admin.%s=requested", setAdminProtocol,
					setClientAuth)
			default:
				g.Principals[p], g.Principal = max(g.Principals[p], role), o.tls.admin.Principal
			}
		}
	}
	return nil
}

func (r *runner) adminOptions(src *source) admin.Options {
	w := &r.web
	w.gate.Audit = cmp.Or(r.engine.Audit, r.log)
	o := admin.Options{
		Addr: r.admin, Source: src, Mover: src, Groups: src, Pprof: r.flags.pprof, MaxSeries: r.series,
		Log: r.log, Level: r.engine.LogLevel, Gate: &w.gate, Reload: r.engine.ReloadTLS,
		DiskFree: func() int64 {
			free, _ := src.disk()
			return free
		},
	}
	if r.tls.admin != nil {
		o.TLS = r.tls.admin.Config()
	}
	if w.exposed {
		r.log.Warn("the admin listener can be reached from other machines without TLS and credentials",
			"address", r.admin, "role_of_anybody", w.gate.Anybody().String(), "allowed_by", setInsecure)
	}
	if w.pages {
		o.Console = func(observer *admin.Observer, api http.Handler) http.Handler {
			w.console = console.New(console.Options{Node: r.engine.NodeID, Broker: inside{src, w}, Observer: observer,
				API: api, Gate: &w.gate, Registry: w.registry, Log: w.log, Audit: w.audit,
				Authorizes: r.engine.Authorizer.On})
			return w.console
		}
	}
	return o
}

// servePeer is hraft.Cluster.Console.
func (w *web) servePeer(c net.Conn) {
	defer c.Close()
	if w.console != nil {
		w.console.ServePeer(c)
	}
}

// inside implements console.Broker.
type inside struct {
	*source
	web *web
}

func (b inside) Connect(principal, host string) (net.Conn, error) {
	if err := b.runs(); err != nil {
		return nil, err
	}
	return b.broker.Load().Connect(principal, host)
}

func (b inside) Samples() ([]status.Sample, error) {
	if err := b.runs(); err != nil {
		return nil, err
	}
	return b.broker.Load().Samples()
}

func (b inside) Lags(offsets []status.GroupOffset) error {
	if err := b.runs(); err != nil {
		return err
	}
	return b.broker.Load().Lags(offsets)
}

func (b inside) Nodes() []int32 {
	if b.broker.Load() == nil {
		return []int32{b.web.console.Node}
	}
	return b.broker.Load().Nodes()
}

func (b inside) DialConsole(node int32) (net.Conn, error) {
	if q := b.web.quorum.Load(); q != nil {
		return q.DialConsole(node)
	}
	return nil, errors.New("this broker has no peers")
}

package main

import (
	"cmp"
	"crypto/tls"
	"slices"
	"strings"

	"millrace/engine"
	"millrace/internal/cli"
	"millrace/internal/tlsio"
	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
)

// The peer port and the admin server take ssl.* settings as listeners of these names do.
const (
	peerListener  = "PEER"
	adminListener = "ADMIN"
)

const (
	setClientAuth  = "ssl.client.auth"
	setInterBroker = "security.inter.broker.protocol"
)

// tls loads the certificates of everything that is encrypted, after the listeners and peers are known.
func (s settings) tls(o *options) (err error) {
	t := &o.tls
	for i := range o.engine.Listeners {
		if l := &o.engine.Listeners[i]; l.Encrypted() {
			if l.TLS, err = s.tlsServer(t, l.Name, l); err != nil {
				return err
			}
			asked := s.text(s.ofListener(l.Name, "", setClientAuth), "none") != "none"
			if asked && s.clientAuth(l) == tls.NoClientCert {
				o.idle = append(o.idle, setClientAuth+" (for "+l.Name+" it needs the listener's prefix)")
			}
		}
	}
	admin, errAdmin := s.port(o, setAdminProtocol, adminListener)
	peer, errPeer := s.port(o, setPeerProtocol, peerListener)
	if _, given := s[setPeerProtocol]; !given {
		peer = s.interBroker(o.engine.Listeners)
	}
	if err = cmp.Or(errAdmin, errPeer); err == nil && admin != nil {
		t.admin, err = s.tlsServer(t, adminListener, admin)
	}
	if err == nil && peer != nil && o.peers.all != nil {
		t.peer, err = s.tlsServer(t, peerListener, peer)
	}
	if len(t.all) > 0 {
		o.engine.ReloadTLS = t.reload
	}
	return err
}

// port is the admin server or the peer port as a listener; nil if it is plaintext.
func (s settings) port(o *options, setting, name string) (*engine.Listener, error) {
	l := &engine.Listener{Name: name}
	if err := choice(s, setting, &l.Protocol, plaintext, "SSL"); err != nil || !l.Encrypted() {
		return nil, err
	}
	if slices.ContainsFunc(o.engine.Listeners, func(l engine.Listener) bool { return l.Name == name }) {
		return nil, s.refuse(setting, "it would share its settings with the listener %s: give that another name", name)
	}
	return l, nil
}

// interBroker is the listener over which Kafka's brokers would talk, if it is encrypted.
func (s settings) interBroker(listeners []engine.Listener) *engine.Listener {
	name := s.text("inter.broker.listener.name", s.text(setInterBroker, ""))
	for _, l := range listeners {
		if strings.EqualFold(l.Name, name) && l.Encrypted() {
			return &l
		}
	}
	return nil
}

// clientAuth is a listener's ssl.client.auth. Without a prefix that does not apply to SASL_SSL (KIP-684), nor to the
// admin server, whose users are others.
func (s settings) clientAuth(l *engine.Listener) tls.ClientAuthType {
	name := s.ofListener(l.Name, "", setClientAuth)
	if isAdmin := l.Name == adminListener && l.Bind == ""; name == setClientAuth && (l.Authenticates() || isAdmin) {
		return tls.NoClientCert
	}
	return map[string]tls.ClientAuthType{
		"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert}[s.text(name, "")]
}

// tlsOptions are the settings of l, for itself or for the peer port.
func (s settings) tlsOptions(name string, l *engine.Listener) (o tlsio.Options, err error) {
	text := func(name, otherwise string) string { return s.text(s.ofListener(l.Name, "", name), otherwise) }
	o = tlsio.Options{
		Name: name, ClientAuth: s.clientAuth(l), AnyHost: text("ssl.endpoint.identification.algorithm", "https") == "",
		Keys:  s.store(l.Name, "ssl.keystore", "key", "certificate.chain"),
		Trust: s.store(l.Name, "ssl.truststore", "certificates"), CRLs: s.store(l.Name, "ssl.crl"),
		Protocols: commaList(text("ssl.enabled.protocols", "")), Suites: commaList(text("ssl.cipher.suites", "")),
		AllowDNChanges:  strings.EqualFold(text("ssl.allow.dn.changes", ""), "true"),
		AllowSANChanges: strings.EqualFold(text("ssl.allow.san.changes", ""), "true"),
	}
	o.Keys.KeyPassword = text("ssl.key.password", "")
	o.Peers = name == peerListener && (l.Bind == "" || l.Name != name)
	if rules := s.ofListener(l.Name, "", "ssl.principal.mapping.rules"); !l.Authenticates() && !o.Peers {
		if o.Rules, err = principal.ParseRules(s.text(rules, "DEFAULT")); err != nil {
			return o, s.refuse(rules, "%v", err)
		}
	}
	return o, nil
}

// tlsServer adds one to t.
func (s settings) tlsServer(t *certificates, name string, l *engine.Listener) (server *tlsio.Server, err error) {
	o, err := s.tlsOptions(name, l)
	switch {
	case err != nil:
		return nil, err
	case o.Keys.Empty():
		return nil, cli.Usage("listener %s speaks TLS and has no certificate: give one with "+
			"--set ssl.keystore.location=FILE (docs/security/tls.md)", name)
	case o.Trust.Empty() && (o.ClientAuth != tls.NoClientCert || o.Peers):
		return nil, cli.Usage("listener %s checks certificates and trusts nobody: name the authorities with "+
			"--set ssl.truststore.location=FILE", name)
	}
	if server, err = tlsio.New(o); err != nil {
		return nil, cli.Usage("%w", err)
	}
	t.all = append(t.all, server)
	return server, nil
}

// store is a listener's files and PEM text. If it has one of the two forms of its own, it does not inherit the other:
// it would trust more than it says.
func (s settings) store(listener, store string, inline ...string) keystore.Source {
	name := func(part string) string { return s.ofListener(listener, "", store+"."+part) }
	isOwn := func(part string) bool { return name(part) != store+"."+part }
	ownFiles, ownText := isOwn("location"), slices.ContainsFunc(inline, isOwn)
	src := keystore.Source{Password: s.text(name("password"), "")}
	if ownFiles || !ownText {
		src.Files = commaList(s.text(name("location"), ""))
	}
	if ownText || !ownFiles {
		for _, part := range inline {
			src.PEM += s.text(name(part), "")
		}
	}
	return src
}

func commaList(text string) (list []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			list = append(list, item)
		}
	}
	return list
}

// keeps says whether a setting that promises TLS has something to act on.
func (s settings) keeps(o *options, name string) bool {
	if name == setInterBroker {
		return o.tls.peer != nil || o.peers.all == nil && s.interBroker(o.engine.Listeners) != nil
	}
	return slices.ContainsFunc(o.tls.all, func(server *tlsio.Server) bool {
		base := strings.TrimPrefix(name, "listener.name."+strings.ToLower(server.Figures().Listener)+".")
		return strings.HasPrefix(base, "ssl.") && !strings.HasSuffix(base, ".class")
	})
}

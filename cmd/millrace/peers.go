package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/engine"
	"millrace/internal/cli"
	"millrace/internal/secret"
	"millrace/internal/vfs"
	"millrace/raftmeta"
	"millrace/raftmeta/controller"
	"millrace/raftmeta/hraft"
)

// peers are what makes a broker one of a cluster.
type peers struct {
	all        []string // HOST:PORT
	self, bind string
	secret     []byte
	rebalance  time.Duration
}

const secretLeast = 16

// peers reads them, after the listeners.
func (s settings) peers(o *options) error {
	if s.text(setPeers, "") == "" {
		return nil
	}
	p, c := &o.peers, &o.engine
	if err := s.peerAddresses(p, c.NodeID); err != nil {
		return err
	}
	if err := s.peerSecret(p); err != nil {
		return err
	}
	if !loopback(hostOf(p.bind)) && p.secret == nil {
		return cli.Usage("the peer port %s can be reached from other machines, and whoever reaches it is one of the "+
			"cluster.\nGive all brokers one secret with --set %s=FILE", p.bind, setSecret)
	}
	for i := range c.Listeners { // other brokers have to say where this one is
		if l := &c.Listeners[i]; l.Host == "" {
			if l.Host = hostOf(l.Bind); anywhere(l.Host) {
				l.Host = hostOf(p.self)
			}
		}
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, every start is taken for another boot
	c.Cluster.Size, c.Cluster.Boot = len(p.all), strings.TrimSpace(string(boot))
	return s.peerTimes(p, &c.Cluster)
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func anywhere(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// peerAddresses finds out which of the peers is this one: the one that is said, or has its id before it, or is on this
// machine. Of several on this machine the first is node 1.
func (s settings) peerAddresses(p *peers, node int32) error {
	var here []string
	var unresolved error
	for entry := range strings.SplitSeq(s.text(setPeers, ""), ",") {
		id, address, named := strings.Cut(strings.TrimSpace(entry), "@")
		if !named {
			address = id
		}
		switch {
		case anywhere(hostOf(address)):
			return s.refuse(setPeers, "%q: want HOST:PORT or ID@HOST:PORT", entry)
		case slices.Contains(p.all, address):
			return s.refuse(setPeers, "%s is there twice", address)
		case named && id == strconv.Itoa(int(node)):
			p.self = address
		case !named:
			if err := bindable(hostOf(address)); err == nil {
				here = append(here, address)
			} else if dns, is := errors.AsType[*net.DNSError](err); is {
				unresolved = dns
			}
		}
		p.all = append(p.all, address)
	}
	if p.bind = s.text(setPeerBind, ""); !anywhere(hostOf(p.bind)) && len(here) != 1 {
		p.self = cmp.Or(p.self, p.bind)
	}
	switch p.self = s.text(setPeerSelf, p.self); {
	case p.self != "":
	case len(here) == 1 && (p.bind == "" || portOf(p.bind) == portOf(here[0])):
		p.self = here[0]
	case !anywhere(hostOf(p.bind)):
		p.self = p.bind
	case len(here) == len(p.all) && node >= 1 && int(node) <= len(here):
		p.self = here[node-1]
	case unresolved != nil: // no wrong use: a supervisor is to try again
		return cli.Failed("%s: which of them is node %d? %w", setPeers, node, unresolved)
	default:
		return s.refuse(setPeers, "which of them is node %d? Write it as %d@HOST:PORT; or, if it joins them as a "+
			"further broker, give its own address with --peer-listen HOST:PORT", node, node)
	}
	p.bind = cmp.Or(p.bind, p.self)
	return nil
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// bindable is nil for a host of this machine.
func bindable(host string) error {
	l, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err != nil {
		return err
	}
	return l.Close()
}

func (s settings) peerSecret(p *peers) error {
	name := s.text(setSecret, "")
	if name == "" {
		return nil
	}
	text, err := secret.ReadFile(name)
	switch p.secret = []byte(text); {
	case err != nil:
		return s.refuse(setSecret, "%v", err)
	case len(p.secret) < secretLeast:
		return s.refuse(setSecret, "want at least %d bytes, as from: openssl rand -hex 32", secretLeast)
	}
	return nil
}

func (s settings) peerTimes(p *peers, c *engine.ClusterConfig) error {
	heartbeat, session, rebalance, auto := c.Heartbeat.Milliseconds(), c.Session.Milliseconds(), int64(300), true
	err := cmp.Or(
		number(s, "broker.heartbeat.interval.ms", &heartbeat, 10, math.MaxInt32),
		number(s, "broker.session.timeout.ms", &session, 100, math.MaxInt32),
		number(s, "leader.imbalance.check.interval.seconds", &rebalance, 1, math.MaxInt64),
		number(s, "replica.lag.time.max.ms", new(int64), 1, math.MaxInt64), // the cores look it up
		boolean(s, "auto.leader.rebalance.enable", &auto))
	if err == nil && 2*heartbeat > session {
		err = cli.Usage("broker.session.timeout.ms (%d) is less than two of broker.heartbeat.interval.ms (%d)",
			session, heartbeat)
	}
	c.Heartbeat, c.Session = time.Duration(heartbeat)*time.Millisecond, time.Duration(session)*time.Millisecond
	if auto {
		p.rebalance = time.Duration(min(rebalance, math.MaxInt32)) * time.Second
	}
	return err
}

func (r *runner) openQuorum(q engine.QuorumOptions) (raftmeta.Quorum, error) {
	o := hraft.Options{Dir: q.Dir, Node: r.engine.NodeID, OnImage: q.OnImage, OnFatal: q.OnFatal, Log: r.log}
	p := &r.peers
	if p.all == nil {
		return hraft.Open(o)
	}
	l, err := net.Listen("tcp", p.bind)
	if err != nil {
		return nil, fmt.Errorf("the peer port: %v: choose another with --peer-listen HOST:PORT", err)
	}
	if !loopback(hostOf(p.bind)) && r.tls.peer == nil {
		r.log.Warn("what brokers send each other is not encrypted", "address", p.bind, "setting", setPeerProtocol)
	}
	if p.secret == nil && r.engine.Authorizer.On {
		r.log.Warn("the peer port has no secret: users of this machine can get round the ACLs by it",
			"setting", setSecret)
	}
	o.OnFatal = func(err error) {
		q.OnFatal(err)
		r.failed <- err
	}
	node, err := hraft.Join(context.Background(), o, hraft.Cluster{
		Listener: l, Address: p.self, Peers: p.all, Secret: p.secret, TLS: r.tls.peer,
		ID: cmp.Or(q.Cluster, r.engine.ClusterID), Directory: q.Directory,
		Controller: controller.Options{Session: r.engine.Cluster.Session, Rebalance: p.rebalance},
		Console:    r.web.servePeer,
	})
	r.web.quorum.Store(node)
	return node, err
}

func recoverCommand() *cobra.Command {
	data, sure := "", false
	cmd := &cobra.Command{
		Use:   "recover-quorum",
		Short: "Make a stopped broker the only voter of a cluster whose majority is lost for good",
		Long: "Make a stopped broker the only voter of a cluster whose majority is gone. What the lost voters\n" +
			"had agreed on without it is lost. They must never run again with their data: there would be two clusters.",
		Example: "  millrace recover-quorum --data /var/lib/millrace --others-are-lost",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&data, "data", "data", "data directory")
	cmd.Flags().BoolVar(&sure, "others-are-lost", false,
		"confirms that the lost voters' data will never be used again")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		dir := engine.QuorumDir(data)
		if !sure {
			return cli.Usage("this is for when a majority's data is gone for good: say so with --others-are-lost")
		}
		if there, _ := hraft.Exists(dir); !there {
			return cli.Failed("%s is no data directory", data)
		}
		unlock, err := vfs.OS().Lock(filepath.Join(data, "lock"))
		if err != nil {
			return cli.Failed("%w: stop the broker first", err)
		}
		defer func() { _ = unlock() }()
		img, err := hraft.Recover(hraft.Options{Dir: dir})
		if err != nil {
			return cli.Failed("%w", err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is the only voter of cluster %s now, with %d topics. Start it as before.\n",
			data, img.ClusterID(), img.TopicCount())
		return nil
	}
	return cmd
}

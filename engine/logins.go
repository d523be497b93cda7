package engine

import (
	"errors"
	"fmt"

	"millrace/engine/admin"
	"millrace/engine/conn"
	"millrace/engine/sasl"
	"millrace/raftmeta"
)

// A core's side of engine/sasl.

// Streams of chance beside those of the cores, which show in topic ids.
const (
	chanceOfLogins    = 1 << 16 // and the core's number
	chanceOfSessions  = 2 << 16 // the same
	chanceOfBootstrap = chanceOfLogins - 1
)

func (c *Core) initLogins(bound []Listener) {
	listeners := make([]*sasl.Listener, len(bound))
	for i, l := range bound {
		listeners[i] = l.SASL
	}
	c.logins = sasl.New(services{c}, &c.requests, listeners, c.cfg.chance(chanceOfLogins+c.id))
}

// WorkCrypto is part of sasl.Core.
func (s services) WorkCrypto(run func() any, then func(v any)) {
	s.c.workCrypto(run, func(_ *Core, v any) { then(v) })
}

func (c *Core) saslHandshake(f *conn.Frame)    { c.logins.Handshake(f) }
func (c *Core) saslAuthenticate(f *conn.Frame) { c.logins.Authenticate(f) }

func (c *Core) apiVersions(f *conn.Frame) {
	if c.logins.AdmitsVersions(f) {
		by((*admin.Cluster).ApiVersions)(c, f)
	}
}

// guestsMax is this core's part of max.connections.unauthenticated. Guests leave half of all connections to others, so
// that a newcomer finds room.
func (c *Core) guestsMax(connections int) int {
	const least = 8
	return max(min(c.cfg.MaxUnauthenticated, connections/2)/c.cfg.Cores, least)
}

// bootstrap stores the first user, once in the life of a cluster.
func (b *Broker) bootstrap() error {
	if b.cfg.BootstrapLacks != nil && !b.quorum.Image().Credentials().Bootstrapped() {
		return fmt.Errorf("engine: the password of the first user: %w", b.cfg.BootstrapLacks)
	}
	if len(b.cfg.Bootstrap) == 0 {
		return nil
	}
	user := b.cfg.Bootstrap[0].Name
	if b.quorum.Image().Credentials().Bootstrapped() {
		b.cfg.Log.Info("bootstrap.user changes nothing: the cluster has had its first user", "user", user)
		return nil
	}
	cmd := raftmeta.AlterScram{Put: b.cfg.Bootstrap, Bootstrap: true}
	_, _ = b.cfg.chance(chanceOfBootstrap).Read(cmd.Decoy[:]) // never fails
	switch err := b.ask(cmd); {
	case errors.Is(err, raftmeta.ErrLevel): // a rolling upgrade has to go on
		b.cfg.Log.Warn("the first user is not stored", "user", user, "why", err)
	case err != nil:
		return err
	default:
		b.cfg.Log.Info("the first user is stored", "user", user)
	}
	return nil
}

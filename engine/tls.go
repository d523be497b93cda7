package engine

import (
	"millrace/engine/audit"
	"millrace/engine/conn"
	"millrace/internal/tlsio/stage"
)

// secured is told how a TLS handshake has ended. On a listener with SASL the principal comes from that, as in Kafka.
func (c *Core) secured(cn *conn.Conn, f stage.Flight) {
	switch {
	case f.Err != nil:
		c.audit.Add(cn.Session(), audit.Event{
			Kind: audit.Authentication, Detail: "TLS handshake", Name: f.Principal, Why: f.Err.Error()})
	case c.listeners[cn.Session().Listener].Authenticates():
	case f.Principal == "":
		c.net.Authenticated(cn, conn.Anonymous, "")
	default:
		c.net.Authenticated(cn, f.Principal, "SSL")
		c.audit.Add(cn.Session(), audit.Event{Kind: audit.Authentication, OK: true})
	}
}

package conn

import "millrace/internal/clock"

// Anonymous is who does not say who he is.
const Anonymous = "User:ANONYMOUS"

// Session is who speaks on a connection. It does not change: a request may keep it for as long
// as it likes, also when the connection is over.
type Session struct {
	Principal string // "" until the client has said who it is, where it must
	Mechanism string // by which it did: that of SASL, or SSL
	Internal  bool   // the broker's own console: no TLS, SASL, ACL or quota applies
	ClientID  string // of the request's header
	Host      string // the client's address, without port
	Local     string // the address that it connected to
	Listener  int32  // by index
	Budget    Budget // nil: it may take what it wants
}

// Budget bounds what a session takes, alone or with others.
type Budget interface {
	// Take charges the bytes of a request, and says until when the connection is not read for
	// it; an instant in the past is no pause.
	Take(now clock.Instant, bytes int) clock.Instant
}

// clientIDKept is how long a client id may be that a connection remembers. Longer ones are
// copied for each request: nobody can so have many connections hold them.
const clientIDKept = 256

// identify is the session of a request with this client id. Hardly any connection changes it.
func (cn *Conn) identify(clientID []byte) *Session {
	if string(clientID) == cn.session.ClientID {
		return cn.session
	}
	changed := *cn.session
	changed.ClientID = string(clientID)
	if len(clientID) <= clientIDKept {
		cn.session = &changed
	}
	return &changed
}

// charge has the session's budget decide how soon the connection is read again.
func (s *Set) charge(cn *Conn, ses *Session, bytes int) {
	until := ses.Budget.Take(s.now, bytes)
	if until <= s.now {
		return
	}
	to := Ref{cn.slot, cn.gen, 0}
	s.pause(cn, PauseBudget)
	s.core.After(until, func() { s.Unpause(to, PauseBudget) })
}

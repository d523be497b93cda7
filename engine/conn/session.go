package conn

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

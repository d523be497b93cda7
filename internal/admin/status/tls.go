package status

import "time"

// TLS is the state of one listener's.
type TLS struct {
	Listener              string
	Full, Resumed, Failed uint64               // handshakes
	Stale                 bool                 // its files cannot be loaded, so earlier ones are in use
	Expires               map[string]time.Time // the first of each kind: "certificate", "authority", "crl"
}

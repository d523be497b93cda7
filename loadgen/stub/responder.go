package stub

import "net/netip"

// Responder is for a server that takes Produce itself: it answers the requests that come seldom.
type Responder struct{ x session }

// NewResponder answers as the only broker of a cluster, which is at addr.
func NewResponder(addr netip.AddrPort) *Responder {
	s := newStub(Options{})
	s.nodes = []*node{{stub: s, host: addr.Addr().String(), port: int32(addr.Port())}}
	return &Responder{session{n: s.nodes[0]}}
}

// Append puts the answer to a frame, which is without its size, behind dst. False: there is none.
func (r *Responder) Append(dst, frame []byte) ([]byte, bool) {
	r.x.out = dst
	body, err := r.x.header.Parse(frame)
	ok := err == nil && r.x.cold(body)
	return r.x.out, ok
}

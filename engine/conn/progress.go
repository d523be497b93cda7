package conn

import "millrace/internal/clock"

// arrival is when the first bytes came of the last frame that took several reads.
type arrival struct {
	seq uint32 // of its response
	at  clock.Instant
}

// Began is when the first bytes came of a request that is being served.
func (s *Set) Began(to Ref) clock.Instant {
	if cn := s.Find(to); cn != nil && cn.arrival.seq == to.seq && cn.arrival.at != 0 {
		return cn.arrival.at
	}
	return s.now
}

// Progress is how far a response of this connection has come.
func (cn *Conn) Progress(to Ref) (r Outstanding, sent bool) {
	if int32(to.seq-cn.due.head) < 0 {
		return r, true
	}
	due := cn.due.at(to.seq)
	return Outstanding{Ready: due.state != responsePending, Task: due.task}, false
}

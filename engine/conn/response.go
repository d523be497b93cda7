package conn

import (
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/netio"
	"millrace/protocol"
)

// Ref names a response that is due. Its connection may be gone by the time it is ready.
type Ref struct{ slot, gen, seq uint32 }

// Conn is the same for all requests of a connection.
func (r Ref) Conn() Ref { return Ref{r.slot, r.gen, 0} }

// ref names the connection alone.
func (cn *Conn) ref() Ref { return Ref{cn.slot, cn.gen, 0} }

// responseState is how far a response has come.
type responseState uint8

const (
	responsePending responseState = iota
	responseReady
	responseSilent // acks=0: nothing is sent
)

// response is the place of one request's response in its connection's order.
type response struct {
	state   responseState
	key     protocol.Key
	task    any         // who is told when it is out, or its client gone: Set.Released
	buf     *arena.Buf  // has mem, and perhaps that of its neighbours
	mem     []byte      // what is sent
	pieces  []netio.Vec // or these, which the task keeps
	windows int         // so many of them lie in the page cache
	scarce  bool        // their memory is wanted back soon
	size    int
	copied  int // bytes of the request that its handler has a copy of
	started clock.Instant
}

// responses are those of a connection that are due, in the order of their requests.
type responses struct {
	ring      []response // a power of two
	held      uint32     // the first whose memory the kernel may have; up to head
	head      uint32     // the first that is not out
	tail      uint32     // next to hand out
	exclusive int        // so many are pending of requests that do not overlap; then no others are
	fetching  bool       // one is a Fetch's, whose session takes one at a time
}

// count is how many are not out.
func (d *responses) count() uint32 { return d.tail - d.head }

// all is how many there are, with those that are out and held.
func (d *responses) all() uint32 { return d.tail - d.held }

func (d *responses) at(seq uint32) *response { return &d.ring[seq&uint32(len(d.ring)-1)] }

func (d *responses) grow() {
	bigger := make([]response, max(8, 2*len(d.ring)))
	for seq := d.held; seq != d.tail; seq++ {
		bigger[seq&uint32(len(bigger)-1)] = *d.at(seq)
	}
	d.ring = bigger
}

// reserve hands out the next response.
func (cn *Conn) reserve(key protocol.Key, now clock.Instant) Ref {
	d := &cn.due
	if int(d.all()) == len(d.ring) {
		d.grow()
	}
	seq := d.tail
	d.tail++
	*d.at(seq) = response{key: key, started: now}
	return Ref{cn.slot, cn.gen, seq}
}

// Find is the connection of a response that is due; nil when it is over.
func (s *Set) Find(to Ref) *Conn {
	if cn := s.get(to.slot, to.gen); cn != nil && cn.open() {
		return cn
	}
	return nil
}

// Attach names the task of a response: Released tells when it is out, or its client is gone.
func (s *Set) Attach(to Ref, task any) { s.get(to.slot, to.gen).due.at(to.seq).task = task }

// Room is memory to append a response of up to n bytes to, which Respond has to get at once; nil as for Buffer. A small
// one lies behind the one before it, so that many go out as one piece, and do not take a page each.
func (s *Set) Room(cn *Conn, to Ref, n int) []byte {
	r := cn.due.at(to.seq)
	if before := cn.due.at(to.seq - 1); to.seq != cn.due.held && before.mem != nil {
		if rest := before.mem[len(before.mem):]; cap(rest) >= n && len(before.buf.Mem) == arena.MinSize {
			r.buf = before.buf
			r.buf.Hold()
			return rest
		}
	}
	if r.buf = s.Buffer(cn, n); r.buf == nil {
		return nil
	}
	return r.buf.Mem[:0]
}

// Respond has a response sent that was appended to the memory of Room.
func (s *Set) Respond(cn *Conn, to Ref, mem []byte) {
	r := cn.due.at(to.seq)
	r.mem, r.size = mem, len(mem)
	s.done(cn, r, responseReady)
}

// Pieces are a response that lies in several places. Its task keeps them until it is released.
type Pieces struct {
	Vec     []netio.Vec
	Size    int  // bytes in all
	Windows int  // so many are netio.Mapped
	Scarce  bool // their memory is not to be lent: it would stay with the kernel until the client reads
}

// RespondPieces is Respond for those. buf, which may be nil, is of Buffer.
func (s *Set) RespondPieces(cn *Conn, to Ref, buf *arena.Buf, p Pieces) {
	r := cn.due.at(to.seq)
	r.buf, r.pieces, r.size, r.windows, r.scarce = buf, p.Vec, p.Size, p.Windows, p.Scarce
	s.done(cn, r, responseReady)
}

// RespondCopy sends a frame that is not in the memory of Room. Deferred: it does not, and TakeFrame is going to give
// its request again (Rule.Repeatable).
func (s *Set) RespondCopy(to Ref, frame []byte) (deferred bool) {
	cn := s.Find(to)
	if cn == nil {
		return false
	}
	if cn.repeatable != nil && s.deferred.defers(s, cn, len(frame)) {
		return true
	}
	if mem := s.Room(cn, to, len(frame)); mem != nil {
		s.Respond(cn, to, append(mem, frame...))
	}
	return false
}

// Silent completes a request that wants no response (acks=0).
func (s *Set) Silent(cn *Conn, to Ref) { s.done(cn, cn.due.at(to.seq), responseSilent) }

func (s *Set) done(cn *Conn, r *response, state responseState) {
	invariant.Check(r.state == responsePending) // I3
	r.state = state
	s.promised--
	s.copied -= int64(r.copied)
	r.copied = 0
	s.core.Stats.APIs[r.key].BytesOut += uint64(r.size)
	s.worked(cn, r.size)
	s.answered = append(s.answered, timed{r.key, r.started})
	cn.due.exclusive = max(cn.due.exclusive-1, 0)
	if r.key == protocol.Fetch {
		cn.due.fetching = false
	}
	s.sendSoon(cn)
	s.look(cn)
}

// look has the connection's next frames served in this turn, if there may be some, and has it
// read on. One that is queued for a buffer would get ahead of the others by that.
func (s *Set) look(cn *Conn) {
	if !cn.in.queued && (cn.in.wr > cn.in.rd || cn.in.op == opNone) || cn.gate == gateClosing {
		s.serveSoon(cn)
	}
}

// drop gives back what a response holds.
func (s *Set) drop(r *response) {
	if r.state == responsePending {
		s.promised--
	}
	s.freeBuffer(r)
	s.copied -= int64(r.copied)
	if r.task != nil {
		s.released = append(s.released, r.task)
	}
	*r = response{}
}

// timed is a request whose response was ready in this turn.
type timed struct {
	key     protocol.Key
	started clock.Instant
}

// Handed notes how long the last turn's responses took until they were with the kernel. Many
// are served within one turn, whose time stands still.
func (s *Set) Handed(at clock.Instant) {
	for _, a := range s.answered {
		s.core.Stats.APIs[a.key].Latency.Observe(int64(at-a.started+999) / 1000)
	}
	s.answered = s.answered[:0]
	s.wide.handed(s, at)
}

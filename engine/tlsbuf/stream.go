package tlsbuf

import (
	"errors"
	"unsafe"

	"millrace/internal/arena"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
)

const (
	// MaxReceive bounds one receive: a tenth of a millisecond of AES-GCM, and it stays in the L2 cache.
	MaxReceive = 256 << 10
	// MaxSend bounds one send: what clients fetch of a partition at a time.
	MaxSend = 1 << 20
	// budgetPart is that of I4.
	budgetPart = 16
	// gatherBelow is the size of pieces that are cheaper to copy together than to give a record each.
	gatherBelow = 4 << 10
	// maxQueued bounds answers to KeyUpdates that the other end does not read.
	maxQueued = 32 << 10
)

// Errors of a stream, beside those of its record layer.
var (
	ErrFault  = errors.New("a segment's page could not be read from the disk")
	ErrUnread = errors.New("tls: answers to key updates are not read")
)

// Buffers is the memory that streams of one core share.
type Buffers struct {
	Pool *arena.Pool
	Get  func(n int) *arena.Buf // from Pool; nil: it has none

	held   int64
	gather []byte
}

// Held is how many bytes the streams have.
func (b *Buffers) Held() int64 { return b.held }

// take gives want bytes or fewer (I4), or nil.
func (b *Buffers) take(want int) *arena.Buf {
	size := arena.SizeFor(want)
	for size > arena.MinSize && int64(size) > (b.Pool.Budget()/budgetPart-b.held)/8 {
		size /= 2
	}
	buf := b.Get(size)
	if buf == nil && size > arena.MinSize {
		buf = b.Get(arena.MinSize)
	}
	if buf != nil {
		b.held += int64(len(buf.Mem))
	}
	return buf
}

// window is a buffer, and what is left in it to open or to send.
type window struct {
	buf  *arena.Buf
	left []byte
}

func (b *Buffers) release(w *window) {
	if w.buf != nil {
		b.held -= int64(len(w.buf.Mem))
		b.Pool.Release(w.buf)
	}
	*w = window{}
}

// Stream is one connection's.
type Stream struct {
	buffers *Buffers
	records stage.Records // nil before Establish and after an error

	in   window
	size int  // of the next receive
	more bool // the record layer may hold something

	out       window
	plain     int    // bytes that out stands for
	seen      int    // so many pieces were given by Unseen
	continued bool   // the pieces had more
	queued    []byte // flights, alerts, answers to KeyUpdates
}

// New is a stream whose handshake is not over.
func New(b *Buffers) *Stream { return &Stream{buffers: b, size: arena.MinSize} }

// Establish ends the handshake.
func (s *Stream) Establish(r stage.Records) { s.records, s.more = r, true }

// Room is memory for a receive, of which Received has to be told; nil when there is none. Its size follows the traffic,
// between least and most (MaxReceive or less) as far as memory allows.
func (s *Stream) Room(least, most int) []byte {
	invariant.Check(s.in.buf == nil) // I2
	if s.in.buf = s.buffers.take(min(max(s.size, least), most)); s.in.buf == nil {
		return nil
	}
	return s.in.buf.Mem
}

// Received takes the result of a receive: bytes, or none if n ≤ 0.
func (s *Stream) Received(n int) {
	switch {
	case n <= 0:
		s.buffers.release(&s.in)
		return
	case n >= s.size:
		s.size = min(4*s.size, MaxReceive)
	case n < s.size/16:
		s.size = max(s.size/2, arena.MinSize)
	}
	s.in.left = s.in.buf.Mem[:n]
	if left := s.in.left; mutant.WireFreedEarly {
		s.buffers.release(&s.in)
		s.in.left = left
	}
}

// Pending says that Open or Feed has to come before the next receive.
func (s *Stream) Pending() bool { return s.more || len(s.in.left) > 0 }

// Feed gives what was received to a handshake, and returns its answer.
func (s *Stream) Feed(h stage.Handshake) (ready bool) {
	defer s.buffers.release(&s.in)
	return h.Feed(s.in.left)
}

// Open decrypts into dst, which is not empty. The n bytes are good also with an error; io.EOF is close_notify.
func (s *Stream) Open(dst []byte) (n int, err error) {
	n, used, err := s.records.Open(dst, s.in.left)
	s.in.left, s.more = s.in.left[used:], n == len(dst) && err == nil
	if len(s.in.left) == 0 || err != nil {
		s.buffers.release(&s.in)
	}
	if out := s.records.Out(); len(out) > 0 {
		if s.Queue(out); len(s.queued) > maxQueued {
			err = ErrUnread
		}
	}
	return n, err
}

// Queue has records sent before anything that is sealed later.
func (s *Stream) Queue(records []byte) { s.queued = append(s.queued, records...) }

// Unsent says that Seal has something even without pieces.
func (s *Stream) Unsent() bool { return len(s.queued)+len(s.out.left) > 0 }

// Resumes says that Seal has the rest of the last time, and encrypts nothing.
func (s *Stream) Resumes() bool { return len(s.out.left) > 0 }

// Unseen comes before Seal if some of the pieces lie in the page cache. It gives those that need netio.OpPopulate
// first, and how much Seal will take of them; nil if none do. The caller comes again as soon as that has succeeded.
func (s *Stream) Unseen(pieces []netio.Vec) (front []netio.Vec, bytes int) {
	if s.Resumes() || s.Seen() || len(pieces) == 0 || mutant.SealUnseen {
		return nil, 0
	}
	for ; s.seen < min(len(pieces), netio.MaxVec) && bytes < MaxSend; s.seen++ {
		bytes += int(pieces[s.seen].Len)
	}
	return pieces[:s.seen], min(bytes, MaxSend)
}

// Seen says that the next Seal is for what Unseen gave, and must not wait.
func (s *Stream) Seen() bool { return s.seen > 0 }

// Seal is what to send next: the rest of the last time, or what is queued and a beginning of pieces. It is nil when
// there is no memory. Pieces may be mapped pages that fault: ErrFault ends the stream.
func (s *Stream) Seal(pieces []netio.Vec) (wire []byte, err error) {
	if s.Resumes() {
		return s.out.left, nil
	}
	if s.Seen() {
		pieces, s.seen = pieces[:min(s.seen, len(pieces))], 0
	}
	want := len(s.queued)
	for i := 0; i < len(pieces) && want < MaxSend; i++ {
		want += int(pieces[i].Len + (pieces[i].Len/stage.MaxPlaintext+2)*stage.Overhead)
	}
	if s.out.buf = s.buffers.take(min(want, MaxSend)); s.out.buf == nil {
		return nil, nil
	}
	mem := s.out.buf.Mem
	n := copy(mem, s.queued) // if some is left there is no room for pieces (I3)
	if s.queued = s.queued[n:]; len(s.queued) == 0 {
		s.queued = nil
	}
	if !arena.Guarded(func() { wire = s.seal(mem[:n:len(mem)], pieces) }) {
		s.buffers.release(&s.out)
		s.records = nil
		return nil, ErrFault
	}
	invariant.Check(&wire[0] == &mem[0]) // it has not moved to the heap
	if mutant.SealFreedEarly {
		s.buffers.release(&s.out)
	}
	s.out.left = wire
	return wire, nil
}

// Flags are for the send of what Seal gave. Records do not end where packets do.
func (s *Stream) Flags() netio.Flags {
	if s.continued {
		return netio.Continued
	}
	return 0
}

// seal fills the capacity of out.
func (s *Stream) seal(out []byte, pieces []netio.Vec) []byte {
	var piece []byte
	for len(piece) > 0 || len(pieces) > 0 {
		room := min(cap(out)-len(out)-stage.Overhead, stage.MaxPlaintext)
		if room <= 0 {
			break
		}
		if len(piece) == 0 {
			piece, pieces = bytesOf(pieces[0]), pieces[1:]
		}
		n := min(len(piece), room)
		record := piece[:n]
		if piece = piece[n:]; n < min(gatherBelow, room) && len(pieces) > 0 {
			record = append(s.buffers.gather[:0], record...)
			for ; len(pieces) > 0 && int(pieces[0].Len) < min(gatherBelow, room-len(record)); pieces = pieces[1:] {
				record = append(record, bytesOf(pieces[0])...)
			}
			s.buffers.gather = record
		}
		out, s.plain = s.records.Seal(out, record), s.plain+len(record)
	}
	s.continued = len(piece) > 0 || len(pieces) > 0
	return out
}

func bytesOf(v netio.Vec) []byte { return unsafe.Slice(v.Base, v.Len) }

// Sent takes the result of a send, and says how many bytes of the pieces are out with it. Those that were sealed
// together count when all of them are.
func (s *Stream) Sent(n int) (plain int) {
	if s.out.left = s.out.left[n:]; len(s.out.left) == 0 {
		s.buffers.release(&s.out)
		plain, s.plain = s.plain, 0
	}
	return plain
}

// Last is what to send before the socket is closed: an alert that is queued, and close_notify. It may be nil.
func (s *Stream) Last() []byte {
	if s.records == nil || len(s.out.left) > 0 {
		return nil
	}
	s.records.Close()
	if s.Queue(s.records.Out()); !s.Unsent() {
		return nil
	}
	wire, _ := s.Seal(nil)
	return wire
}

// Release gives all memory back. No operation may be in flight.
func (s *Stream) Release() {
	s.buffers.release(&s.in)
	s.buffers.release(&s.out)
}

package conn

import (
	"millrace/internal/arena"
	"millrace/protocol"
)

// A large Produce with one batch is received where its log can keep it: the head of the frame comes by itself, the
// core says where in a page the batch has to begin, and the rest is received there. The log then takes the buffer
// instead of a copy. Nothing is reserved in the log: if it has grown meanwhile, the batch is copied like any other.
// docs/decisions/0044-aligned-frames.md

const (
	// frameHead is enough for all that comes before the records, but for unusual names.
	frameHead = 512
	// alignAgain is after how many large frames a connection is tried again whose last one had no place.
	alignAgain = 8
	// markGiven is the Mark of a receive buffer that a log has taken.
	markGiven = 3
)

// alignment is how the frame at input.rd is received.
type alignment struct {
	asked   bool // the core was
	aligned bool // it has the buffer to itself
	skip    int8 // large frames until the core is asked again
}

// wantsHead says that the next frame will likely be aligned, so that little of it should come first.
func (s *Set) wantsHead(in *input) bool {
	return in.wr == in.rd && in.producer && in.frame >= s.core.AlignFrom && in.align.skip == 0
}

// align moves what is here of a large frame to where its batch is wanted, if there is such a place.
func (s *Set) align(cn *Conn) {
	in := &cn.in
	in.align.asked = true
	if in.align.skip > 0 {
		in.align.skip--
		return
	}
	head, size := in.bytes(), in.need+arena.MinSize
	if cn.gate != gateOpen || len(head) < 4+minFrame || len(head) > max(in.need/8, frameHead) ||
		keyOf(head) != protocol.Produce || size > min(arena.MaxSize, 2*in.proven) || !s.large.ample(s) {
		return
	}
	at, ok := s.core.Align(head[4:], in.need-4)
	if !ok {
		in.align.skip = alignAgain
		return
	}
	at = (at - 4) & (arena.MinSize - 1)
	old, b := in.buf, in.buf
	if old.Refs() > 1 || len(old.Mem) != arena.SizeFor(size) {
		if b = s.takeInput(cn, size, len(head)); b == nil {
			return
		}
		if len(b.Mem) < size {
			s.Release(b)
			return
		}
	}
	in.buf, in.rd, in.wr, in.align.aligned = b, at, at+copy(b.Mem[at:], head), true
	if b != old {
		s.Release(old)
	}
}

// leaveAligned follows such a frame that was served. What lies behind it is the log's to fill, if that has taken the
// buffer or may yet.
func (s *Set) leaveAligned(cn *Conn) {
	if cn.in.align.aligned = false; cn.in.buf.Refs() > 1 || cn.in.buf.Mark == markGiven {
		s.dropInput(cn)
	}
}

// Given says that storage has taken Frame.Aligned: it no longer counts as the connections' memory.
func (s *Set) Given(b *arena.Buf) {
	s.discount(b)
	b.Mark = markGiven
}

package peer

import (
	"slices"

	"millrace/internal/arena"
)

// makeRoom has the receive buffer begin with what has come of a message of so many bytes at least, and hold the rest.
// False: not now.
func (l *Link) makeRoom(size int) bool {
	in, s := &l.in, l.set
	have, want := in.size(), max(size+headerSize, inputLeast)
	if in.filled {
		want = max(want, min(2*have, inputMost))
	}
	large := int64(want) > max(inputMost, s.o.Pool.Budget()/128) || slices.Contains(s.turns, l) // budgets change
	fits := have >= want && (have <= arena.MaxSize || want >= have/2)
	if in.large > 0 && in.from > 0 && (!large || !fits || len(s.turns) > 0) { // nobody keeps one and waits (I5)
		if !l.replaceInput(max(in.to-in.from, inputLeast)) {
			return false
		}
		fits = in.size() >= want
	}
	switch {
	case fits:
		if in.from > 0 {
			in.from, in.to = 0, copy(in.buf.Mem, in.buf.Mem[in.from:in.to])
		}
		return true
	case !large:
		return l.replaceInput(want)
	case !slices.Contains(s.turns, l):
		s.turns = append(s.turns, l)
	}
	if s.turns[0] != l || s.large > in.large && int64(s.large+want) > s.o.Pool.Budget()/4 || !l.replaceInput(want) {
		return false
	}
	s.turns, s.large, in.large = slices.Delete(s.turns, 0, 1), s.large+in.size(), in.size()
	return true
}

func (in *input) size() int {
	if in.buf == nil {
		return 0
	}
	return len(in.buf.Mem)
}

// replaceInput moves what has come to a new buffer of n bytes. False: there is none.
func (l *Link) replaceInput(n int) bool {
	in, b := &l.in, l.set.memory(n)
	if b == nil {
		return false
	}
	if in.buf != nil {
		in.from, in.to = 0, copy(b.Mem, in.buf.Mem[in.from:in.to])
	}
	l.dropInput()
	in.buf = b
	return true
}

func (l *Link) dropInput() {
	if in := &l.in; in.buf != nil {
		l.set.o.Pool.Release(in.buf)
		l.set.large -= in.large
		in.buf, in.large = nil, 0
	}
}

package segment

import (
	"millrace/internal/arena"
	"millrace/protocol/batch"
)

// A large batch that was received at the same place of a page as it will have in a block of its file (I8) is not
// copied: its buffer becomes a chunk. docs/decisions/0044-aligned-frames.md

// Alignment is where in a page the next batch has to begin, to be taken by AppendReceived. False: among so many logs
// one should not have a buffer for so many bytes.
func (l *Log) Alignment(size int) (at int, ok bool) {
	if g := l.active(); g != nil && !g.sealed() {
		at = int(g.size % block)
	}
	return at, arena.SizeFor(size) <= 2*l.mem.largestChunk(l)
}

// AppendReceived is AppendLeader for a batch that may lie in a buffer of the shard's pool, where nobody needs what
// follows it. taken: the log holds that buffer, and will write behind the batch.
//
//hot:noalloc
func (s *Shard) AppendReceived(l *Log, v batch.View, in *arena.Buf, epoch int32, now int64) (base int64, taken bool) {
	base = l.stamp(v, epoch)
	s.append(l, v, in, now)
	_, inside := in.Offset(v)
	return base, inside && l.tail.last().buf == in
}

// putUncopied is put without a copy, but for what fills the last block up. False: b does not lie so in that buffer, or
// is too small a part of it.
func (l *Log) putUncopied(g *seg, base int64, b []byte, in *arena.Buf) bool {
	at, ok := in.Offset(b)
	head, last := int(ceil(g.size)-g.size), l.tail.last()
	if !ok || (at+head)%block != 0 || len(b) <= max(head, len(in.Mem)/4) || last != nil && last.n == 0 {
		return false
	}
	if head > 0 {
		l.put(base, b[:head])
	}
	if last != nil && !last.full() {
		last.mem = last.mem[:last.n]
	}
	in.Hold()
	c := l.mem.addChunk(l, g, g.size+int64(head), in, base)
	c.mem, c.n = in.Mem[at+head:], len(b)-head
	if head == 0 {
		c.marks = append(c.marks, mark{base, 0})
	}
	l.tail.end += int64(c.n)
	return true
}

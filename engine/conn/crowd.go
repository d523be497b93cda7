package conn

import (
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
)

// There may be more busy connections than their share of the memory has receive buffers for. Then they take turns, a
// frame at a time: nobody receives beyond the end of one, or keeps a buffer between two, and who has none queues. The
// last part of the share is only for finishing frames, so that beginnings cannot wait for each other for ever (I5).

const (
	// finishPart is that part.
	finishPart = 4
	// recallEach is how often those are looked for who wait with a buffer for their client.
	recallEach = clock.Instant(50_000_000)
)

// crowd is whether it is so.
type crowd struct {
	queued int           // of Set.waiting, for a receive buffer
	recall clock.Instant // when to look next
}

func (s *Set) smallShare() int64 { return s.core.Pool.Budget() / inputParts * smallParts }

// smallFits says that a buffer of n bytes leaves the last part free.
func (s *Set) smallFits(n int) bool {
	share := s.smallShare()
	return s.received+int64(arena.SizeFor(n)) <= share-max(share/finishPart, smallFrame)
}

// smallGrant is how large a buffer a connection gets that wants n bytes, and has so many that are not served; 0: none.
func (s *Set) smallGrant(cn *Conn, n, have int) int {
	whole := max(cn.in.need, have+1)
	switch {
	case have == 0 && s.crowd.queued > 0 && !cn.in.queued:
	case s.smallFits(n):
		return n
	case have > 0 && whole <= smallFrame && s.received+int64(arena.SizeFor(whole)) <= s.smallShare():
		return whole
	}
	return 0
}

// queue has a connection wait for a buffer.
func (s *Set) queue(cn *Conn) {
	if !cn.in.queued && !cn.guest.In() {
		cn.in.queued = true
		s.crowd.queued++
	}
	s.pause(cn, PauseMemory)
}

// unqueue is when it has got one, or is over.
func (s *Set) unqueue(cn *Conn) {
	if cn.in.queued {
		cn.in.queued = false
		s.crowd.queued--
	}
}

// awaited says that somebody waits for a receive buffer, or a large frame for more of one.
func (s *Set) awaited() bool { return s.crowd.queued > 0 || s.large.short }

// givesWay says that a connection is between two frames, with a buffer that others wait for.
func (s *Set) givesWay(cn *Conn) bool {
	in := &cn.in
	return s.awaited() && in.buf != nil && in.wr == in.rd && !cn.guest.In() &&
		(s.crowd.queued > 0 || in.buf.Mark == markLarge)
}

// giveWay has it queue when it has more.
func (s *Set) giveWay(cn *Conn) {
	if s.dropInput(cn); !s.awaitBytes(cn) {
		s.queue(cn)
		return
	}
	s.unqueue(cn) // it may have waited for a larger one
}

// recall ends the receives of those who would give way.
func (s *Set) recall() {
	if !s.awaited() || s.now < s.crowd.recall {
		return
	}
	s.crowd.recall = s.now + recallEach
	for _, cn := range s.slots {
		if cn.open() && cn.in.op == opRecv && s.givesWay(cn) {
			s.cancelReceive(cn)
		}
	}
}

// cancelReceive is for the sake of its buffer.
func (s *Set) cancelReceive(cn *Conn) {
	cn.in.op = opCancelled
	s.op(netio.Op{Kind: netio.OpCancel, Fd: cn.fd, Target: cn.tag(TagRecv), Tag: tagNobody})
}

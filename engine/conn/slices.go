package conn

import (
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// To hand a megabyte to a socket takes a core half a millisecond, and Kafka's consumer asks for fifty. Producers would
// wait all that time, also those whose commit is on its way: the kernel's thread that takes it from the write to the
// flush runs on the processor that the disk interrupts, which is often the core's. So beside writers a long response
// goes in slices, and during a commit the core sleeps between them (I9).

const (
	// sliceBytes is what a send ends after, with the piece that goes beyond. It grows by sliceShare times what the
	// core has received since the connection's last one: so readers outrun writers however long turns take.
	sliceBytes, sliceShare = 128 << 10, 2
	// slicePause is about as long as a slice takes.
	slicePause = clock.Instant(100_000)
)

// Writers is what producers do.
type Writers struct {
	Lately bool // there are some
	Now    bool // this core has a commit on its way
}

// slicer is what the connections of a core share of that.
type slicer struct {
	writers Writers
	rest    queue.Queue[Ref] // have sent a slice, and have more
	resume  clock.Instant    // they go on then at the latest
}

// sendLimit is after how many bytes a connection's next send ends.
func (s *Set) sendLimit(cn *Conn) uint64 {
	received := s.core.Stats.Copied.Received
	since := received - cn.out.received
	if cn.out.received = received; !s.slicer.writers.Lately {
		return sendMax
	}
	return min(sliceBytes+sliceShare*since, sendMax)
}

// sliceSent has the next one wait for the end of the turn, at least.
func (s *Set) sliceSent(cn *Conn) {
	if s.slicer.rest.Len() == 0 {
		s.slicer.resume = s.now + slicePause
	}
	s.slicer.rest.Push(cn.ref())
}

// sendSlices lets those go on who need not wait any longer.
func (s *Set) sendSlices() {
	if s.slicer.writers.Now && s.now < s.slicer.resume {
		return
	}
	for s.slicer.rest.Len() > 0 {
		if cn := s.Find(s.slicer.rest.Pop()); cn != nil && !cn.out.sending {
			s.send(cn)
		}
	}
}

func (p *slicer) wakes() clock.Instant {
	if p.rest.Len() == 0 {
		return clock.Never
	}
	return p.resume
}

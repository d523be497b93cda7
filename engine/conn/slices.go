package conn

import (
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// To hand a megabyte to a socket takes a core up to half a millisecond, and Kafka's consumer asks for fifty. Producers
// would wait all that time, also those whose commit is on its way: the kernel's thread that takes it from the write to
// the flush runs on the processor that the disk interrupts, which is often the core's. So beside writers long responses
// take turns, a turn sends one slice of them, after all else, and during a commit the core sleeps between two (I9).
// A commit that begins after a rest is left alone altogether, as far as readers can spare the time (0057).

const (
	// sliceBytes is what a turn sends of long responses. Each connection has besides sliceShare times what the core has
	// received since its last send: so readers outrun writers however many they are, and however long turns take.
	sliceBytes, sliceShare = 512 << 10, 2
	// sliceLeast is not worth a send of its own, nor a wait.
	sliceLeast = 64 << 10
	// slicePause follows a whole slice, unless the commit ends sooner. It is about as long as to copy one takes.
	slicePause = clock.Instant(200_000)
	// Readers wait for the ends of commits for at most one part in holdShare of the time, or a slow disk would leave
	// them one slice for each; and for holdMost on end, since consumers' latencies grow by it.
	holdShare, holdMost = 2, clock.Instant(4_000_000)
)

// Writers is what producers do.
type Writers struct {
	Lately bool // there are some
	Now    bool // this core has a commit on its way
}

// slicer is what the connections of a core share of that.
type slicer struct {
	writers Writers
	line    queue.Queue[Ref] // wait for a slice
	resume  clock.Instant    // they go on then at the latest
	hold    clock.Instant    // but not before this, while the commits that followed a rest go on
	credit  clock.Instant    // for so long they may yet be held
	counted clock.Instant    // until when that is reckoned
	held    bool             // they have been since
}

// turn learns what writers do now.
func (p *slicer) turn(now clock.Instant, w Writers) {
	p.credit += (now - p.counted) / holdShare
	if p.held {
		p.credit -= min(now, p.hold) - p.counted
	}
	p.credit, p.counted = min(p.credit, holdMost), now
	if w.Now && !p.writers.Now {
		p.hold = now + p.credit
	}
	p.writers = w
}

// slice is a connection's part in it.
type slice struct {
	received uint64 // bytes, by the core, when its last send began
	paced    bool   // that send is a slice
	share    uint64 // of it: its pause does not count that
}

// share is what a connection may send beside writers without waiting.
func (s *Set) share(cn *Conn) uint64 {
	return sliceShare * (s.core.Stats.Copied.Received - cn.out.slice.received)
}

// waitsForSlice puts a connection in line if it has much to send beside writers.
func (s *Set) waitsForSlice(cn *Conn) bool {
	out := &cn.out
	if out.inLine || !s.slicer.writers.Lately {
		return out.inLine
	}
	if share := s.share(cn); share < sendMax && longer(out.left, sliceLeast+share) {
		out.inLine = true
		s.slicer.line.Push(cn.ref())
	}
	return out.inLine
}

// sendSlices gives the turn's slice to the first in line.
func (s *Set) sendSlices() {
	p := &s.slicer
	p.held = p.writers.Now && s.now < p.hold && p.line.Len() > 0
	if p.writers.Now && s.now < max(p.resume, p.hold) {
		return
	}
	for left := uint64(sliceBytes); p.line.Len() > 0 && left >= sliceLeast; {
		cn := s.Find(p.line.Pop())
		if cn == nil {
			continue
		}
		if cn.out.inLine = false; !p.writers.Lately {
			s.sendUpTo(cn, sendMax)
			continue
		}
		sl := &cn.out.slice
		sl.paced, sl.share = true, s.share(cn)
		sent := s.sendUpTo(cn, min(left+sl.share, sendMax))
		left -= min(left, sent-min(sent, sl.share))
	}
}

// sliceSent makes the pause as long as so many bytes are worth: a full socket takes few.
func (s *Set) sliceSent(cn *Conn, n int) {
	sl := &cn.out.slice
	if sl.paced && uint64(n) > sl.share {
		pause := slicePause * clock.Instant(uint64(n)-sl.share) / sliceBytes
		s.slicer.resume = min(max(s.slicer.resume, s.now)+pause, s.now+slicePause)
	}
	sl.paced = false
}

func (p *slicer) wakes(now clock.Instant) clock.Instant {
	switch {
	case p.line.Len() == 0:
		return clock.Never
	case p.writers.Now:
		return max(p.resume, p.hold)
	}
	return now
}

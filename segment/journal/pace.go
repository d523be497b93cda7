package journal

import (
	"time"

	"millrace/internal/clock"
)

// A commit costs the processors the same whatever it carries; on a virtual machine the host's, too, who
// then lets all of it wait. So the disk rests for as long as it has worked, and the next commit grows. But
// when nearly all who append wait already, it begins at once: nothing more would come.

const (
	// paceMost is how long after the begin of a commit the next one begins at the latest.
	paceMost   = time.Millisecond
	paceWeight = 8  // a commit moves the mean by 1/8 of the difference
	paceForget = 32 // and takes 1/32 off the peak
	// Nobody waits for the last 1/8 of the peak, nor for the last few of a small one, up to half of it.
	paceRest, paceFew = 8, 4
)

// pace says when a commit may begin.
type pace struct {
	mean time.Duration // of a commit
	peak int           // most entries that waited at the same time, of late
}

// waiting notes how many entries wait.
func (p *pace) waiting(n int) { p.peak = max(p.peak, n) }

// took notes a commit that is over.
func (p *pace) took(d time.Duration) {
	p.mean += (d - p.mean) / paceWeight
	p.peak -= (p.peak + paceForget - 1) / paceForget
}

// next is when a commit of so many entries may begin, after one that began at last.
func (p *pace) next(last clock.Instant, entries int) clock.Instant {
	if entries >= p.peak-max(min(p.peak/2, paceFew), p.peak/paceRest) {
		return last
	}
	return last.Add(min(2*p.mean, paceMost))
}

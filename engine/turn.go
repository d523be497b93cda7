package engine

import (
	"log/slog"

	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/netio"
	"millrace/raftmeta"
)

// Input is everything that happened to a core since its last turn.
type Input struct {
	Now    clock.Now
	Done   []netio.Completion
	Events []Event
	Handed clock.Instant // when the last turn's operations were with the kernel

	// By Gather.
	marks  []uint32 // how far the messages of each core went before Events were drained (I5)
	image  *raftmeta.Image
	counts counts     // of all cores
	level  slog.Level // of the log
}

// Output is everything that a core wants done.
type Output struct {
	Ops  []netio.Op
	Jobs []Job
	Next clock.Instant // when to come back without other cause
	Rest bool          // and nothing that happens until then is in a hurry

	// For Perform.
	Calls   []Call
	changed counts
}

// Job is blocking or long work for a helper; Then runs on the core with its result.
type Job struct {
	Run      func() any
	Then     func(c *Core, v any)
	Computes bool // for long, and seldom waits
	Lane     Lane
}

// Lane is which helpers do a job. What clients can cause in numbers has its own, and cannot hold up storage.
type Lane uint8

const (
	laneUsual  Lane = iota
	laneCrypto      // handshakes and logins
	laneOpen        // segments and their indexes are opened for readers, thousands for one fetch
	laneSearch      // searches by time look into compressed batches
	lanes
)

// Call is something short that the driver does between two turns. It must not block. Then gets its
// result in the next turn.
type Call struct {
	Run  func() any
	Then func(c *Core, v any) // nil: nobody waits for it
}

// turn is what a core found when its turn began, and what it wants done at the end. Only kept and next
// outlive it.
type turn struct {
	now     clock.Now
	log     *logbuf.Buffer
	seen    counts // of all cores
	changed counts // by this one

	ops   []netio.Op
	jobs  []Job
	calls []Call
	kept  []netio.Completion // reaped while submitting: the next turn sees them first
	next  []Event            // of the next turn, which comes at once
}

func (t *turn) begin(in *Input, out *Output) {
	t.now, t.log.Level, t.seen, t.changed = in.Now, in.level, in.counts, counts{}
	t.ops, t.jobs, t.calls = out.Ops[:0], out.Jobs[:0], out.Calls[:0]
}

func (t *turn) end(out *Output, next clock.Instant) {
	if len(t.kept) > 0 || len(t.next) > 0 {
		next = t.now.Mono
	}
	out.Ops, out.Jobs, out.Calls, out.changed, out.Next = t.ops, t.jobs, t.calls, t.changed, next
}

// work runs a pure function, or one that may block, on a helper.
func (t *turn) work(run func() any, then func(c *Core, v any)) {
	t.jobs = append(t.jobs, Job{Run: run, Then: then})
}

// workCrypto is work for handshakes and logins. It must not block.
func (t *turn) workCrypto(run func() any, then func(c *Core, v any)) {
	t.jobs = append(t.jobs, Job{Run: run, Then: then, Computes: true, Lane: laneCrypto})
}

// outside has the driver call run when the turn is over.
func (t *turn) outside(run func() any, then func(c *Core, v any)) {
	t.calls = append(t.calls, Call{run, then})
}

// tell lets somebody outside the cores know something, when the turn is over. fn must not block.
func (t *turn) tell(fn func()) {
	t.outside(func() any { fn(); return nil }, nil)
}

// later runs fn in the next turn.
func (t *turn) later(fn func(c *Core)) { t.next = append(t.next, fn) }

// keep puts completions aside that were reaped while submitting.
func (t *turn) keep(done []netio.Completion) { t.kept = append(t.kept, done...) }

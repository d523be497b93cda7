package segment

import (
	"sync/atomic"

	"millrace/internal/clock"
	"millrace/internal/spare"
)

// work is what a shard has under way: operations on files, and jobs of helpers.
type work struct {
	ops     spare.Slots[op]
	jobs    spare.Slots[jobOf]
	newJobs []Job         // since the last turn
	turn    clock.Instant // the present one, or the last

	draining bool // a clean stop has begun: nothing long is taken up any more
}

// opKind says whose completion an IO is.
type opKind uint8

const (
	opCommit opKind = iota
	opCommitSync
	opFlush
	opThroughSync
	opRead
	opErase
)

// op is an IO in flight.
type op struct {
	kind  opKind
	n     int32
	write *segWrite
	fill  fill
	seg   *seg
	to    int64
	since clock.Instant
}

// jobKind says whose completion a job is.
type jobKind uint8

const (
	jobJournal jobKind = iota
	jobPrepare
	jobFlush
	jobClose
	jobCheckpoint
	jobComplete
	jobIndex
	jobFind
	jobAborts
	jobRemove
	jobStep
	jobVerify
	jobReserve
	jobClean
	jobMove
	jobTruncate
	jobFill
	jobLook
	jobRelocate
	jobSwitch
	jobEraseRoom
	jobErase
)

// jobOf is a job on its way, and what its answer is about.
type jobOf struct {
	kind  jobKind
	arg   any
	since clock.Instant // 0: it is not yet handed over

	// Of jobs for readers, which may queue for minutes on a disk that works:
	begun *atomic.Bool  // by a helper
	seen  clock.Instant // when that was first found; 0: not yet
}

// newOp is called in a turn.
func (w *work) newOp(o op) uint32 {
	o.since = w.turn
	return w.ops.Put(o)
}

// job queues blocking work for the next turn. What it returns may be changed until another is queued.
func (w *work) job(kind jobKind, arg any, run func() any) *Job {
	w.newJobs = append(w.newJobs, Job{ID: w.jobs.Put(jobOf{kind: kind, arg: arg}), Run: run})
	return &w.newJobs[len(w.newJobs)-1]
}

// readerJob is job for what a reader waits for.
func (w *work) readerJob(kind jobKind, arg any, run func() any) *Job {
	begun := new(atomic.Bool)
	j := w.job(kind, arg, func() any {
		begun.Store(true)
		return run()
	})
	w.jobs.At(j.ID).begun = begun
	return j
}

// call queues work that does not block.
func (w *work) call(kind jobKind, arg any, run func() any) { w.job(kind, arg, run).Does = Short }

// takeJobs hands the new jobs over.
func (w *work) takeJobs(out *Effects) {
	for i := range w.newJobs {
		w.jobs.At(w.newJobs[i].ID).since = w.turn
	}
	out.Jobs = append(out.Jobs, w.newJobs...)
	clear(w.newJobs)
	w.newJobs = w.newJobs[:0]
}

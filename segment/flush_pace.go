package segment

import (
	"math"

	"millrace/internal/clock"
	"millrace/segment/journal"
)

// A commit takes as long as all that was written to the disk since the last one. Logs that are written to alike fill
// at the same time, and a checkpoint wants all of them at once; but that much waits is no reason to hurry. So each
// commit has a share of segment writes beside it, which grows with the commit so that they keep up. Only when somebody
// would have to wait for them do they take what the disk gives. docs/decisions/0061-even-segment-writes.md

const (
	// While little waits, pieces are small and fly alone. With more to do they are large, and several where half of
	// the journal waits for them.
	calmPiece      = 128 << 10
	busyPiece      = 1 << 20
	largestPiece   = 4 << 20 // beside commits that are half as large
	commitsInPiece = 4
	busyDebt       = 32 << 20
	fewFlushing    = 2
	maxFlushing    = 4
	// manyFlushing is how many may fly when they are small, of many logs: together they are
	// no more than a few large ones.
	manyFlushing = 256
	// A checkpoint lags slightly, or far, by such a part of its logs.
	slightly, far = 16, 6
	// manyLogs is from how many small logs on batches are worth it.
	manyLogs = 4
)

// flushPace is what the flusher may send off now.
type flushPace struct {
	most  int // pieces that may fly
	room  int // bytes of them
	piece int // bytes of one write
	large int // and what they may be when there is much to do

	many    bool // small logs wait: they go in batches
	batches int  // that may run
	batch   int  // bytes of one

	share, sent int           // bytes: a write may begin while fewer were sent than the share has
	beside      uint64        // the commit whose share it is
	renew       clock.Instant // when there is another, if no commit comes
}

// paceFlushes says how many pieces and batches of which size may fly.
func (s *Shard) paceFlushes() {
	f, last := &s.fl, s.j.Last()
	debt, small := f.debt()
	much := debt >= busyDebt
	need, overdue := s.checkpointNeeds(debt)
	pressed := s.draining || s.recovering || s.mem.pressed || s.nearlyFull()

	f.large = min(max(busyPiece, 2*last.Bytes), largestPiece)
	share := f.shareOf(last, need)
	f.renewShare(last, s.now.Mono)
	f.most, f.piece, f.room, f.share = manyFlushing, min(share, f.large), fewFlushing*busyPiece, share
	if total, used := s.j.Size(); 2*used > total {
		f.room = maxFlushing * busyPiece
	}
	switch {
	case !much:
		f.most, f.share = 1, 1
	case pressed || overdue || s.checkpointAwaited():
		f.piece, f.share = f.large, math.MaxInt
	}

	f.many = small && f.queue.Len() >= manyLogs && !s.recovering // a batch would not look what the file has (writeNow)
	// Many batches at a time leave the disk no moment for commits: that is for when these would stop anyway.
	switch {
	case much && pressed || s.checkpointLags(far):
		f.batches, f.batch = maxBatches, batchBytes
	case s.checkpointLags(slightly):
		f.batches, f.batch = fewFlushing, batchBytes
	default:
		f.batches, f.batch = 1, calmBatch
	}
}

// debt estimates from the first logs of the queue how many bytes wait, and whether those are small ones.
func (f *flusher) debt() (bytes int64, small bool) {
	logs := f.queue.Len()
	if logs == 0 {
		return 0, false
	}
	some := min(logs, 64)
	for i := range some {
		l := *f.queue.At(i)
		bytes += l.goalAbs - l.flushedAbs
	}
	return bytes * int64(logs) / int64(some), bytes/int64(some) <= smallDebt
}

// shareOf is how many bytes go beside a commit: whole blocks. A busy disk gets few, large writes, which cost less;
// where it has time to spare they are spread over most commits. A checkpoint may need more for each byte of a commit.
func (p *flushPace) shareOf(c journal.Sent, need float64) int {
	share := min(commitsInPiece*c.Bytes, p.large)
	if c.Rests {
		share = c.Bytes + c.Bytes/2
	}
	return int(ceil(int64(max(calmPiece, share, int(need*float64(c.Bytes))))))
}

// renewShare begins another share with each commit, and with each turn when none has followed.
func (p *flushPace) renewShare(c journal.Sent, now clock.Instant) {
	if p.renew = max(c.Follows, now); c.Flying {
		p.renew = clock.Never // its end makes a turn
	}
	if c.Sequence != p.beside || p.renew == now {
		p.beside, p.sent = c.Sequence, 0
	}
}

// held says that logs wait for the next share.
func (f *flusher) held() bool { return f.sent >= f.share && f.queue.Len() > 0 }

// free says whether another piece may fly.
func (f *flusher) free() bool { return f.paced < f.most && f.bytes < f.room && f.sent < f.share }

// ready says whether something of the queue may be sent off now.
func (f *flusher) ready() bool {
	if f.queue.Len() == 0 {
		return false
	}
	if f.many && (*f.queue.Front()).small() {
		return f.running < f.batches
	}
	return f.free()
}

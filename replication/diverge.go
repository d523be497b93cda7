package replication

import "millrace/internal/mutant"

// Epochs say which leader epoch began where in a log: segment/epoch.
type Epochs interface {
	Latest() int32 // −1: none
	EndOffset(epoch int32, logEnd int64) (int32, int64)
}

// Log is a replica as the rules see it.
type Log struct {
	Marks
	Epochs    Epochs
	Compacted bool  // offsets may be missing, and whole epochs with them
	Purged    int64 // tombstones and markers may be missing below it
	Unclean   int32 // the leader epoch of the partition's last unclean election; 0: there was none
}

// EndOf is the greatest epoch of the log up to some one, and where it ends.
func (g Log) EndOf(epoch int32) (int32, int64) {
	switch latest := g.Epochs.Latest(); {
	case latest < 0 || epoch < 0:
		return epoch, g.Start
	case epoch >= latest:
		return latest, g.End
	}
	return g.Epochs.EndOffset(epoch, g.End)
}

// Want is a follower's log, all of it durable, as it asks for more.
type Want struct {
	Next      int64
	LastEpoch int32
	Committed int64 // up to here every rightful leader has the same
}

// Want is that of a follower with this log.
func (g Log) Want() Want {
	w := Want{Next: g.End, LastEpoch: g.Epochs.Latest(), Committed: g.High}
	if g.Unclean > 0 && g.Unclean > w.LastEpoch {
		w.Committed = 0
	}
	return w
}

// Verdict is what a follower is to do.
type Verdict uint8

// A follower asks again after Diverge and Restart.
const (
	Follow   Verdict = iota
	Diverge          // the logs part: cut
	Restart          // they have nothing in common: begin with an empty one
	Conflict         // the leader lacks what was committed: keep all
)

// Answer is the leader's. With Diverge: the greatest of its epochs that the follower may have, and where it ends.
type Answer struct {
	Verdict Verdict
	Epoch   int32
	End     int64
}

// Answer is that of a leader with this log. A candidate may be elected, so it has all that is committed.
func (g Log) Answer(w Want, candidate bool) Answer {
	epoch, end := g.EndOf(w.LastEpoch)
	if w.LastEpoch < 0 || mutant.NeverDiverge { // it has no record to differ in
		epoch, end = w.LastEpoch, g.End
	}
	// A log that ends in a gap names an older epoch than that of its end. A candidate's does not end in one.
	if g.Compacted && !candidate && w.Committed <= g.End {
		end = max(end, w.Committed)
	}
	sure := w.Next <= w.Committed
	switch {
	case w.Next == 0:
	case w.Next < g.Start:
		return Answer{Verdict: Restart}
	case end < w.Committed:
		return Answer{Verdict: Conflict}
	case end < w.Next, epoch < w.LastEpoch && !sure:
		return Answer{Diverge, epoch, end}
	case !sure && !candidate && (w.Next == g.Start || w.LastEpoch < 0):
		// No record is in both logs that would show them to be the same.
		return Answer{Verdict: Restart}
	case !sure && !candidate && g.High <= w.Next && w.Next < g.Purged:
		// This log is half a copy that was elected uncleanly. What decides the follower's records will never come.
		return Answer{Verdict: Restart}
	case !sure && w.Next < g.High && (g.Compacted || w.Next == g.Start):
		// Epochs cannot tell about records that are gone here. One that is behind High is nobody's last resort, and
		// may fetch again what it is not sure of.
		return Answer{Diverge, w.LastEpoch, w.Committed}
	}
	return Answer{Verdict: Follow}
}

// Take is what a follower with this log makes of an answer; with Diverge, where it cuts.
func (g Log) Take(a Answer) (v Verdict, to int64) {
	if a.Verdict != Diverge {
		return a.Verdict, 0
	}
	_, own := g.EndOf(a.Epoch)
	committed := g.Want().Committed
	switch to = max(min(a.End, own), committed); {
	case a.End < committed:
		return Conflict, 0 // I5
	case to < g.Start, to == g.End:
		return Restart, 0
	}
	return Diverge, to
}

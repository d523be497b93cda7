package segment

import (
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/segment/manifest"
)

// A whole checkpoint must be done before the journal is full, so it begins at half of that: of many logs each
// is written in small pieces, and has a record every time. A lap takes an eighth of them, at even distances. Each log
// is then written once for about three quarters of the journal. docs/decisions/0045-laps.md

// laps is what a checkpointer knows of them.
type laps struct {
	lap       uint8                 // of the running checkpoint, or the last one
	committed uint64                // bytes of commits when that began
	last      [manifest.Laps]lapEnd // the newest durable one that has the logs of each
	whole     manifest.Head         // of the checkpoint that they follow
	files     bool                  // there are some of laps
	owed      uint8                 // laps that are wanted though the journal has room
	rested    clock.Instant         // when the disk has been without one for as long as the last one took
}

type lapEnd struct{ number, replay uint64 }

// lapPart: a lap begins after so small a part of the journal. Its logs hold files for a round and for as long as it
// takes itself; an eighth is kept back from producers, and one file is partly needed.
const lapPart = manifest.Laps + 3

// lapsPay says that checkpoints had better go in laps.
func (s *Shard) lapsPay() bool { return s.stats.Logs >= s.o.LapsFrom }

// inLaps says that the next one that the journal asks for does. The first of an opening is whole.
func (s *Shard) inLaps() bool { return s.lapsPay() && s.checkpoint.done }

// wantCheckpoint asks for one of every log. Among laps that is a round of them: they leave the journal so little room
// that producers would wait for most of a whole one.
func (s *Shard) wantCheckpoint() {
	if s.inLaps() {
		s.checkpoint.owed = manifest.Laps
	} else {
		s.checkpoint.first = true
	}
}

// lapDue is journal.Short for laps.
func (s *Shard) lapDue() bool {
	total, used := s.j.Size()
	return used > 0 && (s.sinceCheckpoint() >= total/lapPart || s.j.Exhausted() || s.nearlyFull())
}

// spaceLaps is called when one begins for the journal's sake. Most of a lap's work is for each log, however little that
// has: where they take more than half of the time, a longer journal leaves more of the disk to producers.
func (s *Shard) spaceLaps() {
	if s.now.Mono < s.checkpoint.rested {
		s.j.Extend()
	}
}

// nearlyFull says that producers will soon have to wait for the journal.
func (s *Shard) nearlyFull() bool {
	total, used := s.j.Size()
	if s.inLaps() { // then most of it is always used
		return s.j.Room() < total/keptBack+total/64
	}
	return 4*used > 3*total
}

// takes says whether the running checkpoint is about a log.
func (w *laps) takes(l *Log) bool { return w.lap == manifest.Whole || w.lap == manifest.LapOf(l.TP) }

// ended notes a durable checkpoint. It returns what all logs have come to.
func (w *laps) ended(e lapEnd) (all lapEnd) {
	if w.files = w.lap != manifest.Whole; w.files {
		w.last[w.lap-1] = e
		all = w.last[w.lap%manifest.Laps]
		if mutant.LapRecycles {
			all.replay = e.replay
		}
		if mutant.LapForgets {
			all.number = e.number
		}
		return all
	}
	for i := range w.last {
		w.last[i] = e
	}
	return e
}

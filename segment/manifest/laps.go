package manifest

import (
	"cmp"
	"slices"

	"millrace/protocol"
)

// A core with many logs writes its checkpoint in laps: each has a part of the logs, and a file of its own. They
// follow a whole checkpoint of the same opening, in their order, round after round. A log is what the newest file says
// that is about its lap, also if that has no record of it.

// Laps is how many a round has. It is part of the format.
const Laps = 8

// Whole is the Lap of a checkpoint that has all logs; the others are 1 to Laps.
const Whole = 0

// LapOf is the lap of a log. Partitions that follow each other share one, for their inodes share blocks: scattered,
// each would be written in every lap.
func LapOf(tp protocol.TopicPartition) uint8 {
	const lapRun = 64
	const golden = 0x9e3779b97f4a7c15 // Knuth's multiplicative hash
	return 1 + uint8((le.Uint64(tp.Topic[8:])+uint64(tp.Partition/lapRun))*golden>>61)
}

// Checkpoint is one file, read.
type Checkpoint struct {
	Path string
	Head
	Records []Record
}

// Combined is what the checkpoints of a directory say together.
type Combined struct {
	Records map[protocol.TopicPartition]*Record // the newest of each log
	Replay  map[JournalID]uint64                // first commit of each that is still needed
	Relies  uint64                              // on this generation of the manifest
	Newest  uint64                              // opening that has any
	Base    uint64                              // newest one in which all cores have theirs; 0: none
	Clean   bool                                // a clean stop wrote those
}

// Combine sorts the files by opening, core and age, and takes out of each the records that a newer one stands for. The
// error names the first file that is lost; the result is then that of the others.
func Combine(dir string, files []*Checkpoint) (all Combined, err error) {
	slices.SortFunc(files, func(a, b *Checkpoint) int {
		return cmp.Or(cmp.Compare(a.OpenEpoch, b.OpenEpoch), cmp.Compare(a.Core, b.Core),
			cmp.Compare(a.Number, b.Number))
	})
	for rest := files; len(rest) > 0; {
		first, n := rest[0], 1
		for n < len(rest) && rest[n].OpenEpoch == first.OpenEpoch && rest[n].Core == first.Core {
			n++
		}
		if lap, ok := combine(rest[:n]); !ok && err == nil {
			err = Corrupt(CheckpointPath(dir, first.OpenEpoch, int(first.Core), lap), 0, "missing")
		}
		rest = rest[n:]
	}
	return merge(files), err
}

// merge takes sorted files whose laps are combined.
func merge(files []*Checkpoint) Combined {
	all := Combined{Records: map[protocol.TopicPartition]*Record{}, Replay: map[JournalID]uint64{}}
	cores, clean := 0, true // of the newest opening so far
	for _, c := range files {
		for i := range c.Records {
			r := &c.Records[i]
			if have := all.Records[r.TP]; have == nil || have.Older(r) {
				all.Records[r.TP] = r
			}
		}
		if all.Relies = max(all.Relies, c.Generation); c.Lap != Whole {
			continue
		}
		if c.OpenEpoch != all.Newest {
			all.Newest, cores, clean = c.OpenEpoch, 0, true
		}
		all.Replay[c.Journal] = c.Replay
		if cores, clean = cores+1, clean && c.Clean; cores == int(c.Cores) {
			all.Base, all.Clean = c.OpenEpoch, clean
		}
	}
	return all
}

// combine takes the files of one core. The whole checkpoint gets the Replay and Clean of it and its laps together.
func combine(files []*Checkpoint) (missing uint8, ok bool) {
	at := slices.IndexFunc(files, func(c *Checkpoint) bool { return c.Lap == Whole })
	if at < 0 {
		return Whole, false
	}
	for _, c := range files[:at] { // their removal was cut short
		c.Records = nil
	}
	whole, laps := files[at], files[at+1:]
	if len(laps) == 0 {
		return 1, !whole.Emptied
	}
	done := laps[len(laps)-1].Number - whole.Number
	if whole.Emptied {
		done = max(done, Laps)
	}
	var have [1 + Laps]bool
	for _, c := range laps {
		age := c.Number - whole.Number
		have[c.Lap] = age+Laps > done && uint64(c.Lap) == (age-1)%Laps+1
	}
	if i := slices.Index(have[1:1+min(done, Laps)], false); i >= 0 {
		return uint8(1 + i), false
	}
	whole.Records = slices.DeleteFunc(whole.Records, func(r Record) bool { return have[LapOf(r.TP)] })
	if whole.Clean = false; done >= Laps {
		whole.Replay = laps[0].Replay
	}
	return 0, true
}

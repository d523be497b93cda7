// Package ops judges a history of sends and polls, some of them in transactions, by readers of what is committed. The
// anomalies are those of Jepsen's workload for Kafka; what Kafka's model allows is not looked for: transactions whose
// writes interleave, and jumps of members of a group.
//
// Not its job: clients and faults; dense offsets, payloads and compaction (test/checker).
//
// Data in: operations, those of one process in its order; every value is sent once. Data out: anomalies.
package ops

import (
	"fmt"
	"slices"
)

// Record is a value in a partition.
type Record struct {
	Partition int32
	Offset    int64 // −1: its sender does not know
	Value     string
}

// Outcome is what a client knows of its sends.
type Outcome uint8

// Failed is certain: an abort.
const (
	OK Outcome = iota
	Unknown
	Failed
)

// Op is what a process has done at one go. Several sends are a transaction.
type Op struct {
	Process      string
	Sends, Polls []Record
	Outcome      Outcome
	Jumps        bool // partitions come and go: it is a group
}

// Kinds of anomalies.
const (
	Inconsistent = "inconsistent" // two values at one offset
	Duplicated   = "duplicated"   // one value at two
	Phantom      = "phantom"      // read, and not sent there
	Aborted      = "aborted-visible"
	Torn         = "torn"   // a part of a transaction is read
	Lost         = "lost"   // acknowledged or read, and a final reader has gone past it
	Unseen       = "unseen" // and it has not come so far
	Reordered    = "reordered"
	NonMonotonic = "non-monotonic-poll"
	Skipped      = "poll-skip"
	Cycle        = "cycle" // transactions that have read each other, or one itself (G1c)
)

type place struct {
	partition int32
	offset    int64
}

type judge struct {
	history []Op
	sender  map[string]int   // by value
	at      map[string]place // of values
	values  map[place]string
	found   map[string][]string
}

// Check gives the anomalies by kind. The final processes were to read everything when all sends had ended.
func Check(history []Op, final ...string) map[string][]string {
	j := &judge{history, map[string]int{}, map[string]place{}, map[place]string{}, map[string][]string{}}
	for i, op := range history {
		for _, r := range op.Sends {
			if j.sender[r.Value] = i; op.Outcome == OK && r.Offset >= 0 {
				j.locate(r)
			}
		}
	}
	j.reads()
	j.sends()
	j.polls()
	j.cycles()
	for _, process := range final {
		j.complete(process)
	}
	return j.found
}

func (j *judge) find(kind, format string, args ...any) {
	j.found[kind] = append(j.found[kind], fmt.Sprintf(format, args...))
}

func (j *judge) locate(r Record) {
	at := place{r.Partition, r.Offset}
	if other, known := j.values[at]; known && other != r.Value {
		j.find(Inconsistent, "%v is %s, too", r, other)
	}
	if other, known := j.at[r.Value]; known && other != at {
		j.find(Duplicated, "%v is at %v, too", r, other)
	}
	j.values[at], j.at[r.Value] = r.Value, at
}

func (j *judge) reads() {
	for _, op := range j.history {
		for _, r := range op.Polls {
			j.locate(r)
			switch by := &j.history[j.sender[r.Value]]; {
			case !slices.ContainsFunc(by.Sends, func(s Record) bool {
				return s.Value == r.Value && s.Partition == r.Partition
			}):
				j.find(Phantom, "%s reads %v", op.Process, r)
			case by.Outcome == Failed:
				j.find(Aborted, "%s reads %v", op.Process, r)
			}
		}
	}
}

// lane is one process in one partition.
type lane struct {
	process   string
	partition int32
}

func (j *judge) sends() {
	last := map[lane]int64{}
	for _, op := range j.history {
		there := 0
		for _, r := range op.Sends {
			at, known := j.at[r.Value]
			if !known {
				continue
			}
			if there++; op.Outcome != OK {
				continue
			}
			l := lane{op.Process, r.Partition}
			if at.offset < last[l] {
				j.find(Reordered, "%s of %s is at %v, before %d", r.Value, op.Process, at, last[l])
			}
			last[l] = at.offset
		}
		if there > 0 && there < len(op.Sends) {
			j.find(Torn, "%d of %v", there, op.Sends)
		}
	}
}

func (j *judge) polls() {
	next := map[lane]int64{}
	for _, op := range j.history {
		if op.Jumps {
			continue
		}
		for _, r := range op.Polls {
			l := lane{op.Process, r.Partition}
			if r.Offset < next[l] {
				j.find(NonMonotonic, "%s reads %v after %d", op.Process, r, next[l]-1)
			}
			for at := next[l]; at < r.Offset; at++ {
				if value, is := j.values[place{r.Partition, at}]; is {
					j.find(Skipped, "%s reads %v, and not %s at %d", op.Process, r, value, at)
					break
				}
			}
			next[l] = r.Offset + 1
		}
	}
}

// cycles goes from each operation to those whose values it has read.
func (j *judge) cycles() {
	const onTheWay, done = 1, 2
	state := make([]uint8, len(j.history))
	var visit func(i int)
	visit = func(i int) {
		state[i] = onTheWay
		for _, r := range j.history[i].Polls {
			switch by, sent := j.sender[r.Value]; {
			case !sent || state[by] == done:
			case state[by] == onTheWay:
				j.find(Cycle, "%v depends on %v, which depends on it", j.history[i].Sends, r)
			default:
				visit(by)
			}
		}
		state[i] = done
	}
	for i := range state {
		if state[i] == 0 {
			visit(i)
		}
	}
}

func (j *judge) complete(process string) {
	read, end := map[string]bool{}, map[int32]int64{}
	for _, op := range j.history {
		for i := 0; i < len(op.Polls) && op.Process == process; i++ {
			r := op.Polls[i]
			read[r.Value], end[r.Partition] = true, max(end[r.Partition], r.Offset+1)
		}
	}
	for _, op := range j.history {
		for _, r := range op.Sends {
			switch at, known := j.at[r.Value]; {
			case read[r.Value] || !known && op.Outcome != OK:
			case known && at.offset < end[r.Partition]:
				j.find(Lost, "%s has not read %s at %v", process, r.Value, at)
			default:
				j.find(Unseen, "%s has not read %v", process, r)
			}
		}
	}
}

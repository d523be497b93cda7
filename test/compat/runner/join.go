package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The windowed join of streams/Application.java. The nth records of both sides have the value n, and keys and
// times that follow from it; so do the pairs that have to come out.
const (
	joinKeys   = 10
	joinStep   = 40 * time.Millisecond // between the times of two records
	joinWindow = time.Second           // as the application has it
	// joinReach is how far apart the numbers of a pair may be.
	joinReach = int(joinWindow/joinStep) / joinKeys * joinKeys
)

// join is what was written to both sides, and what came out.
type join struct {
	prefix  string
	began   time.Time
	written int            // records of each side
	got     map[string]int // "left+right" → times
}

func newJoin(prefix string) *join {
	return &join{prefix: prefix, began: time.Now(), got: map[string]int{}}
}

// next makes a record for each side.
func (j *join) next() (records []*kgo.Record) {
	for _, side := range []string{".left", ".right"} {
		r := kgo.KeyStringRecord(fmt.Sprint("key", j.written%joinKeys), fmt.Sprint(j.written))
		r.Topic, r.Timestamp = j.prefix+side, j.began.Add(time.Duration(j.written)*joinStep)
		records = append(records, r)
	}
	j.written++
	return records
}

// pairs are all that have one key, and times within the window.
func (j *join) pairs(yield func(pair string) bool) {
	for left := range j.written {
		for right := left - joinReach; right <= left+joinReach && right < j.written; right += joinKeys {
			if right >= 0 && !yield(fmt.Sprintf("%d+%d", left, right)) {
				return
			}
		}
	}
}

// missing names a pair that has not come out, "" if there is none.
func (j *join) missing() string {
	for pair := range j.pairs {
		if j.got[pair] == 0 {
			return fmt.Sprintf("the pair %s has not come out of the join, %d others have", pair, len(j.got))
		}
	}
	return ""
}

// judge says whether nothing else came out, and each pair once if that is promised.
func (j *join) judge(once bool) error {
	want := 0
	for pair := range j.pairs {
		if want++; once && j.got[pair] != 1 {
			return fmt.Errorf("the pair %s came out of the join %d times", pair, j.got[pair])
		}
	}
	if len(j.got) != want {
		return fmt.Errorf("%d different pairs came out of the join, %d are within its window", len(j.got), want)
	}
	return nil
}

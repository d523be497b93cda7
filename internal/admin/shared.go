package admin

import (
	"slices"
	"sync"
	"time"

	"millrace/internal/admin/status"
)

// fresh is how long a snapshot serves further askers: far below every scrape
// interval, long enough that many scrapers cost the cores one visit.
const fresh = 200 * time.Millisecond

// shared takes one snapshot at a time (I3).
type shared struct {
	src      status.Source
	observer *Observer

	mu    sync.Mutex
	last  *status.Snapshot
	times times // of the window that ended with last
	at    time.Time
	marks marks
}

func newShared(o Options) *shared { return &shared{src: o.Source, observer: newObserver(o)} }

// get gives a snapshot, and how long requests and commits took of late.
func (s *shared) get() (*status.Snapshot, times, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last != nil && time.Since(s.at) < fresh {
		return s.last, s.times, nil
	}
	snap, err := s.src.Snapshot()
	if err != nil {
		return nil, times{}, err
	}
	s.last, s.at = snap, time.Now()
	s.times = s.marks.recent(s.at, snap.Cores)
	return snap, s.times, nil
}

// mark keeps the window going while nobody asks, until done is closed.
func (s *shared) mark(done <-chan struct{}) {
	t := time.NewTicker(step)
	defer t.Stop()
	for {
		select {
		case <-done:
			return
		case now := <-t.C:
			if cores, err := s.observer.mark(); err == nil {
				s.mu.Lock()
				s.marks.recent(now, cores)
				s.mu.Unlock()
			}
		}
	}
}

// apiTotals adds up one API's figures over all cores.
func apiTotals(cores []status.Core) map[int]*status.API {
	out := make(map[int]*status.API)
	for i := range cores {
		for key := range cores[i].APIs {
			a := &cores[i].APIs[key]
			if a.Requests == 0 {
				continue
			}
			t := out[key]
			if t == nil {
				t = new(status.API)
				out[key] = t
			}
			t.Requests += a.Requests
			for code, n := range a.Errors {
				t.Errors[code] += n
			}
			t.BytesIn += a.BytesIn
			t.BytesOut += a.BytesOut
			t.Latency.Add(&a.Latency)
		}
	}
	return out
}

// topic is one topic's partitions added up.
type topic struct {
	internal                    bool
	name                        string
	partitions, underReplicated int
	start, high, bytes          int64
	unstable                    int64 // records behind the last stable offset, in the partition that has most
	status.Traffic
}

// topicTotals has internal topics last.
func topicTotals(s *status.Snapshot) []topic {
	var out []topic
	index := make(map[string]int)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		at, ok := index[p.Topic]
		if !ok {
			at = len(out)
			index[p.Topic] = at
			out = append(out, topic{name: p.Topic, internal: p.Internal, Traffic: s.Topics[p.Topic]})
		}
		t := &out[at]
		t.partitions++
		if p.InSync < p.Replicas {
			t.underReplicated++
		}
		t.start += p.Start
		t.high += p.High
		t.bytes += p.Bytes
		t.unstable = max(t.unstable, p.High-p.Stable)
	}
	slices.SortStableFunc(out, func(a, b topic) int { return internalLast(a.internal, b.internal) })
	return out
}

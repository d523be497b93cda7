package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/coord"
	"millrace/protocol"
)

// held is everything that a coordinator knows of its groups, but for groups of which nothing
// is left: a replay of the whole log meets them, one of its last records does not.
func held(c *Coordinator) string {
	var b strings.Builder
	for _, id := range slices.Sorted(maps.Keys(c.partitions)) {
		p := c.partitions[id]
		for _, name := range slices.Sorted(maps.Keys(p.groups)) {
			g := p.groups[name]
			if g.protocolType == "" && g.generation == 0 && g.offsets.none() && len(g.members) == 0 {
				continue
			}
			fmt.Fprintf(&b, "%d %s %v gen=%d type=%q leader=%q since=%d", id, name, g.state,
				g.generation, g.protocolType, g.leader, g.since)
			for m := g.first; m != nil; m = m.next {
				fmt.Fprintf(&b, " %s/%v/%x", m.id, m.session, m.assignment)
			}
			for _, t := range slices.Sorted(maps.Keys(g.offsets.topics)) {
				for n, s := range g.offsets.topics[t].all {
					fmt.Fprintf(&b, " %s-%d=%+v/%v/%v/%d", t, n, s.commit, s.stored, s.wanted, s.inFlight)
				}
			}
			for _, at := range slices.SortedFunc(maps.Keys(g.offsets.pending), place.compare) {
				for _, n := range g.offsets.pending[at] {
					fmt.Fprintf(&b, " pending %v=%+v", at, *n)
				}
			}
			fmt.Fprintf(&b, " in %d transactions\n", p.opened[name])
		}
	}
	fmt.Fprintf(&b, "%d offsets\n", c.Stats().Offsets)
	return b.String()
}

// A snapshot of any part of the log, and the rest of the log, give what the whole log gives.
func TestSnapshotIsThatOfTheLog(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 7))
		s := newStage(t, Defaults())
		for range 60 {
			s.run([]string{"join a v=3", "sync a give=a:x", "commit at=t-0:1", "commit at=t-1:2",
				"commit at=u-0:5", "leave a", "delete", "forget at=t-0", "tick 10s", "join b v=3",
				"restart"}[r.IntN(11)])
		}
		whole := s.reload(nil, len(s.log))
		for range 5 {
			cut := r.IntN(len(s.log) + 1)
			if got := s.reload(s.snapshots(cut), cut); got != whole {
				t.Fatalf("seed %d, cut at %d of %d:\n%s\nwhole:\n%s", seed, cut, len(s.log), got, whole)
			}
		}
	}
}

// snapshots of the first cut records are made in two steps, through files.
func (s *stage) snapshots(cut int) map[int32][]byte {
	files := map[int32][]byte{}
	for _, end := range []int{cut / 2, cut} {
		for p := range offsetsParts {
			st, from := coord.NewSnapshot(protocol.TopicID{9}, p), 0
			if b := files[p]; b != nil {
				old, err := coord.ReadSnapshot(b, [16]byte{3}, protocol.TopicID{9}, p)
				if err != nil {
					s.t.Fatal(err)
				}
				from = int(old.End)
				for e, ok := old.Next(); ok; e, ok = old.Next() {
					st.Apply(e)
				}
			}
			for i, r := range s.log[from:end] {
				if homeOf(recordGroup(s.t, r)) == p {
					e := entry(r.Key, r.Value)
					e.Offset = int64(from + i)
					st.Apply(e)
				}
			}
			st.End = int64(end)
			files[p] = st.Encode([16]byte{3})
		}
	}
	return files
}

// reload is what a coordinator holds after files and the log behind cut, or the whole log.
func (s *stage) reload(files map[int32][]byte, cut int) string {
	c := New(s.o)
	if files == nil {
		cut = 0
	}
	for p := range offsetsParts {
		c.Loading(p, offsetsParts)
		if files == nil {
			continue
		}
		st, err := coord.ReadSnapshot(files[p], [16]byte{3}, protocol.TopicID{9}, p)
		if err != nil {
			s.t.Fatal(err)
		}
		for e, ok := st.Next(); ok; e, ok = st.Next() {
			c.Load(p, e)
		}
	}
	for _, r := range s.log[cut:] {
		c.Load(homeOf(recordGroup(s.t, r)), entry(r.Key, r.Value))
	}
	return held(c)
}

// What is read in place is what the schema says.
func TestPlainOffsetsAreRead(t *testing.T) {
	now := time.Unix(1000, 0).UnixMilli()
	for _, c := range []commit{
		{offset: 5, at: now, deadline: -1, epoch: -1},
		{offset: 1 << 40, at: now, deadline: -1, epoch: 7, metadata: "m"},
		{offset: 0, at: now, deadline: -1, epoch: 0, topicID: protocol.TopicID{1, 2},
			metadata: strings.Repeat("x", 300)},
	} {
		r := new(staged).record("group", "topic", 12, &c)
		g, topic, n, ok := parseOffsetKey(r.Key)
		if !ok || string(g) != "group" || string(topic) != "topic" || n != 12 {
			t.Errorf("key: %q %q %d %v", g, topic, n, ok)
		}
		got, metadata, ok := parseOffsetValue(r.Value)
		got.metadata = string(metadata)
		if !ok || got != c {
			t.Errorf("value: %+v, want %+v (%v)", got, c, ok)
		}
		for i := range r.Value {
			parseOffsetValue(r.Value[:i]) // must not panic
		}
	}
}

func FuzzPlainOffset(f *testing.F) {
	r := new(staged).record("g", "t", 1, &commit{offset: 5, deadline: -1, metadata: "m"})
	f.Add(r.Key, r.Value)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		parseOffsetKey(key)
		parseOffsetValue(value)
	})
}

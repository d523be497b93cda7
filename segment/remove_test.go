package segment

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/removal"
)

// TestDropInSteps: a large partition's directory goes in steps, and a crash in the
// middle of that leaves nothing behind and touches nothing else.
func TestDropInSteps(t *testing.T) {
	for seed := range uint64(20) {
		r := newRig(t, seed)
		r.topic(1, 1, DefaultConfig())
		r.topic(2, 1, DefaultConfig())
		r.open()
		other := protocol.TopicPartition{Topic: topicID(2)}
		r.fill(20, 4000)
		l := r.log(other)
		v := makeBatch(t, 3, 5000, r.now.Wall, seed)
		homeOf(l).AppendLeader(l, v, 1, r.now.Wall)
		r.settle()
		r.stop()
		r.open()
		l = r.log(firstTP)
		// As if it had that much.
		if err := vfs.Resize(r.fs, l.active().path(partdir.Log), vfs.Create, 5*removal.MostBytes); err != nil {
			t.Fatal(err)
		}
		homeOf(l).Drop(l)
		for range seed % 7 {
			r.turn()
			r.perform(1 + r.rng.IntN(3))
			r.now.Mono += 12e6
		}
		if seed%3 > 0 {
			r.crash(seed%3 == 1)
			r.known.Topics = r.known.Topics[1:]
			r.known.Deleted = map[protocol.TopicID]bool{firstTP.Topic: true}
			r.open()
		}
		r.settle()
		var names []string
		for _, root := range r.o.logDirs() {
			names = append(names, r.list(partdir.Root(root))...)
		}
		if len(names) != 1 || names[0] != "t2-0" {
			t.Fatalf("seed %d: there are %v", seed, names)
		}
		if got := r.readAll(r.log(other), 0, 3, 1<<20); !bytes.Equal(got, v) {
			t.Fatalf("seed %d: bytes differ", seed)
		}
		r.stop()
	}
}

// TestRetentionInSteps: the same for the segments of a log that lives on.
func TestRetentionInSteps(t *testing.T) {
	for seed := range uint64(20) {
		r := newRig(t, seed)
		cfg := DefaultConfig()
		cfg.SegmentBytes = 50_000
		r.topic(1, 1, cfg)
		r.open()
		want := r.fill(30, 9000)
		r.stop()
		r.open()
		l := r.log(firstTP)
		for _, g := range l.segs[:3] {
			if err := vfs.Resize(r.fs, g.path(partdir.Log), vfs.Create, 3*removal.MostBytes); err != nil {
				t.Fatal(err)
			}
		}
		start := l.segs[3].base
		homeOf(l).SetStart(l, start)
		for range seed % 9 {
			r.turn()
			r.perform(1 + r.rng.IntN(3))
			r.now.Mono += 12e6
		}
		if seed%3 > 0 {
			r.crash(seed%3 == 1)
			r.open()
		}
		l = r.log(firstTP)
		if now := l.marks.Start; now < start { // the new start was not durable yet
			homeOf(l).SetStart(l, start)
		}
		r.settle()
		for _, name := range r.list(l.dir()) {
			if strings.HasSuffix(name, partdir.Deleted) || strings.Compare(name, fmt.Sprintf("%020d", start)) < 0 {
				t.Fatalf("seed %d: %s is left", seed, name)
			}
		}
		if got := r.readAll(l, start, 30, 1<<20); !bytes.HasSuffix(want, got) || len(got) == 0 {
			t.Fatalf("seed %d: bytes differ", seed)
		}
		r.stop()
	}
}

// The helpers are few, and so are the processors: the files of hundreds of logs go one job after the other.
func TestRemovalsOfManyLogsTakeTurns(t *testing.T) {
	for name, end := range map[string]func(s *Shard, l *Log){
		"retention": func(s *Shard, l *Log) { l.closeSegment(); s.SetStart(l, l.Marks().End) },
		"drop":      (*Shard).Drop,
	} {
		r := newLapRig(t)
		r.until(firstCheckpoint + 2*manifest.Laps)
		s, jobs := r.shards[0], 0
		var files []string
		for i := range lapLogs {
			files = append(files, r.log(lapTP(i)).active().path(partdir.Log))
			end(s, r.log(lapTP(i)))
			r.turn()
		}
		for ; len(r.waiting) > 0; r.turn() {
			running := 0
			for job := range s.jobs.All {
				if job.kind == jobRemove {
					running++
				}
			}
			if jobs += running; running > 1 {
				t.Fatalf("%s: %d jobs at once", name, running)
			}
			r.perform(len(r.waiting))
		}
		if least := lapLogs / renamedAtOnce; jobs < least || jobs > 2*least {
			t.Errorf("%s: %d jobs for %d logs", name, jobs, lapLogs)
		}
		r.stop()
		for _, file := range files {
			if _, err := r.fs.Stat(file); err == nil {
				t.Fatalf("%s: %s is left", name, file)
			}
		}
	}
}

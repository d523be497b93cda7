package segment

import (
	"bytes"
	"testing"

	"millrace/protocol"
)

// TestBatches: thousands of small pieces, here of forty logs, go to their files in few jobs
// (the last ones may go singly), and what was acknowledged survives a loss of power between any of them.
func TestBatches(t *testing.T) {
	const logs = 40
	for seed := range uint64(12) {
		r := newRig(t, seed)
		r.topic(1, logs, DefaultConfig())
		r.open()
		want := make([][]byte, logs)
		ends := make([]int64, logs)
		fill := uint64(0)
		for life := range 3 {
			batches, ring := 0, 0
			for range 30 {
				for p := range int32(logs) {
					tp := protocol.TopicPartition{Topic: topicID(1), Partition: p}
					s, l := r.shardOf(tp), r.log(tp)
					if s.Admit(900) != Admitted {
						continue
					}
					fill++
					v := makeBatch(t, 4, 200, r.now.Wall, fill)
					s.AppendLeader(l, v, 1, r.now.Wall)
					want[p], ends[p] = append(want[p], v...), l.Marks().End
				}
				r.turn()
				for _, e := range r.waiting {
					switch {
					case e.io != nil && r.shards[e.core].ops.At(e.io.ID).kind == opFlush:
						ring++
					case e.job != nil && r.shards[e.core].jobs.At(e.job.ID).kind == jobFlush:
						batches += len(r.shards[e.core].jobs.At(e.job.ID).arg.(*flushBatch).work)
					}
				}
				r.perform(r.rng.IntN(4))
			}
			if life == 2 {
				break
			}
			// Everything is durable, and a checkpoint is somewhere in its work.
			for r.shards[0].Durable() < r.shards[0].Staged() {
				r.turn()
				r.perform(len(r.waiting))
			}
			r.turn()
			r.perform(r.rng.IntN(3))
			if batches == 0 || ring > batches {
				t.Fatalf("seed %d: %d logs in batches, %d single pieces", seed, batches, ring)
			}
			r.crash(true)
			r.open()
			r.compare(want, ends)
		}
		r.stop()
		r.open()
		r.compare(want, ends)
		r.close()
	}
}

func (r *rig) compare(want [][]byte, ends []int64) {
	r.t.Helper()
	for p := range want {
		l := r.log(protocol.TopicPartition{Topic: topicID(1), Partition: int32(p)})
		if l.Marks().End != ends[p] {
			r.t.Fatalf("partition %d ends at %d, not %d", p, l.Marks().End, ends[p])
		}
		if !bytes.Equal(r.readAll(l, 0, ends[p], 1<<20), want[p]) {
			r.t.Fatalf("partition %d: bytes differ", p)
		}
	}
}

// While the end of a segment is on its way, flushLog may have the file of the next one made. If that end has to go
// again, and by then in a batch, the batch takes the one segment and leaves the other.
func TestBatchBeforeFileInTheMaking(t *testing.T) {
	r, cfg := newRig(t, 0), DefaultConfig()
	cfg.SegmentBytes = 8 << 10
	r.topic(1, manyLogs, cfg)
	r.open()
	r.settle()
	s, want, ends := r.shards[0], make([][]byte, manyLogs), make([]int64, manyLogs)
	for p := range int32(manyLogs) {
		l := r.log(protocol.TopicPartition{Topic: topicID(1), Partition: p})
		for fill := range uint64(3) {
			v := makeBatch(t, 1, 5000, r.now.Wall, fill)
			if s.Admit(len(v)) != Admitted {
				t.Fatal("not admitted")
			}
			s.AppendLeader(l, v, 1, r.now.Wall)
			want[p], ends[p] = append(want[p], v...), l.Marks().End
		}
		s.prepare(l.segs[1], cfg.SegmentBytes, false)
	}
	if r.turn(); s.fl.running == 0 {
		t.Fatal("no batch")
	}
	r.stop()
	r.open()
	r.compare(want, ends)
	r.close()
}

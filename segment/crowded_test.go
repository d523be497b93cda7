package segment

import (
	"slices"
	"testing"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// TestManyLogsInTurn: who is behind on many logs and asks for a megabyte of fifty at a time, as Kafka's consumer does,
// costs the disk each byte once and the core no more memory, also beside a writer.
func TestManyLogsInTurn(t *testing.T) {
	const logs, batches, atOnce = 100, 70, 50
	r := newRig(t, 1)
	r.cores, r.budget = 1, 1<<30
	r.o.JournalFile, r.o.JournalMax, r.o.CacheBytes = 16<<20, 64<<20, 1
	cfg := DefaultConfig()
	cfg.IndexInterval = 4096
	r.topic(1, logs+1, cfg)
	r.open()
	write := func(l *Log, size int) {
		v := makeBatch(t, 4, size, r.now.Wall, 1)
		r.put(l, v)
		r.turn()
		r.perform(len(r.waiting))
	}
	of := func(i int) *Log { return r.log(protocol.TopicPartition{Topic: firstTP.Topic, Partition: int32(i)}) }
	for i := range logs * batches {
		write(of(i/batches), 4100)
	}
	r.stop()
	r.open()
	s, served, held := r.shards[0], 0, int64(0)
	ats, end := make([]int64, logs), of(0).Marks().End
	for first := 0; slices.Min(ats) < end; first = (first + atOnce) % logs {
		clear(s.rd.hints[:]) // as thousands of logs would
		open := map[uint32]int{}
		for i := first; i < first+atOnce; i++ {
			if ats[i] < end {
				open[s.Read(of(i), ats[i], end, 1<<20, false)] = i
			}
		}
		for len(open) > 0 {
			write(of(logs), 1)
			for id, res := range r.results[0] {
				b := r.take(s, res)
				if served += len(b); len(b) == 0 || batch.View(b).BaseOffset() != ats[open[id]] {
					t.Fatalf("at %d: %d bytes, %v", ats[open[id]], len(b), res.Code)
				}
				for len(b) > 0 {
					v, rest, _ := batch.Next(b)
					ats[open[id]], b = v.NextOffset(), rest
				}
				delete(open, id)
			}
			clear(r.results[0])
			held = max(held, s.pool.Held())
		}
	}
	st := s.Stats()
	t.Logf("%d MB were served, %d read and %d checked, with %d MB", served>>20, st.ColdBytes>>20, st.ColdChecked>>20,
		held>>20)
	if most := uint64(served + served/10); served < 100<<20 || st.ColdBytes > most || st.ColdChecked > most ||
		held > 48<<20 {
		t.Fail()
	}
	r.settle()
	r.stop()
}

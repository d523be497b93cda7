package segment

import (
	"testing"
	"time"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/partdir"
)

// gather begins a reading that has time, and takes it as far as its first part.
func (h *history) gather(from int64, most int) (id uint32) {
	h.t.Helper()
	id = h.shard.ReadAmong(h.log, from, historyBatches, most, false, Among{Until: h.now.Mono.Add(time.Hour)})
	for range 100 {
		if h.turn(); h.shard.rd.partials.all.First() != nil {
			return id
		}
		h.perform(1)
	}
	h.t.Fatal("no part was kept")
	return id
}

// What may happen between two parts of an answer.
func TestAnswersInParts(t *testing.T) {
	const from, most = 1000, 8 << 20
	size := len(makeBatch(t, 1, historyValue, 0, 1))
	for name, k := range map[string]struct {
		happens    func(h *history)
		code       protocol.Code
		least, top int
	}{
		"nothing":    {func(*history) {}, protocol.None, most - most/shortBy, most},
		"time is up": {func(h *history) { h.now.Mono = h.now.Mono.Add(2 * time.Hour) }, protocol.None, 1, most / 2},
		"damage": {func(h *history) { h.flip(h.log.active().path(partdir.Log), int64((from+1000)*size+100)) },
			protocol.None, 1, 1000 * size},
		"the log is dropped": {func(h *history) { h.shard.Drop(h.log) }, protocol.UnknownTopicOrPartition, 0, 0},
		"the start moves":    {func(h *history) { h.log.marks.Start = from + 1 }, protocol.OffsetOutOfRange, 0, 0},
	} {
		h := newHistory(t)
		id := h.gather(from, most)
		k.happens(h)
		res := h.await(h.shard, id)
		got := h.take(h.shard, res)
		if res.Code != k.code || len(got) < k.least || len(got) > k.top || h.shard.rd.partials.held != 0 {
			t.Errorf("%s: %v, %d bytes", name, res.Code, len(got))
		}
		for i := 0; i*size < len(got); i++ {
			if v := batch.View(got[i*size:][:size]); v.BaseOffset() != int64(from+i) || !v.CheckCRC() {
				t.Fatalf("%s: batch %d is another", name, i)
			}
		}
		h.stop()
	}
}

// However much is asked for, parts hold their share of the memory.
func TestPartsHaveTheirShare(t *testing.T) {
	h := newHistory(t)
	h.shard.rd.of(h.log.active()).direct = true
	share := int(h.budget / partsShare)
	if n := len(h.take(h.shard, h.await(h.shard, h.gather(0, 1<<30)))); n < share/2 || n > share+2<<20 {
		t.Errorf("%d bytes, where the share is %d", n, share)
	}
	h.stop()
}

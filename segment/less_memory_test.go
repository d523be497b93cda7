package segment

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"millrace/protocol"
	"millrace/segment/manifest"
)

// A start may have less memory for each core than the one that stored the data. That is no damage.

func TestBatchLargerThanMemory(t *testing.T) {
	r := newRig(t, 1)
	r.cores = 1
	r.topic(1, 1, DefaultConfig())
	r.open()
	want := r.fill(1, 5<<20)
	for _, budget := range []int64{8 << 20, 64 << 20} {
		r.stop()
		r.budget = budget
		r.open()
		l, s := r.log(firstTP), r.shards[0]
		res := r.await(s, s.Read(l, 0, 1, 1<<20, false))
		if budget < 2*int64(len(want)) && res.Code != protocol.KafkaStorageError ||
			budget > 2*int64(len(want)) && !bytes.Equal(r.take(s, res), want) {
			t.Errorf("with %d bytes: %v", budget, res.Code)
		}
	}
	r.stop()
}

func TestTailsLargerThanMemory(t *testing.T) {
	const logs = 1000
	r := newRig(t, 1)
	r.cores = 1
	r.topic(1, logs, DefaultConfig())
	r.open()
	for _, l := range r.shards[0].list {
		r.put(l, makeBatch(t, 1, 10, r.now.Wall, 1))
	}
	r.stop()
	r.budget = logs * minChunk / 2
	err := r.openErr()
	if bad := new(*manifest.CorruptError); err == nil || errors.As(err, bad) ||
		!strings.Contains(err.Error(), "memory.bytes") {
		t.Fatal(err)
	}
}

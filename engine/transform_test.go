package engine

import (
	"bytes"
	"testing"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

var compacted = raftmeta.Config{Name: "cleanup.policy", Value: "compact"}

// oneRecord is a batch whose value has so many bytes.
func oneRecord(codec batch.Codec, key []byte, size int) []byte {
	var b batch.Builder
	b.Reset(batch.Options{Codec: codec})
	b.Add(1_700_000_000_000, key, make([]byte, size), nil)
	v, _ := b.Finish()
	return v
}

// Small batches for a compacted topic take few helpers or none, and a core inflates only so much at a time.
func TestHelpersForCompactedTopics(t *testing.T) {
	const batches = 64
	for _, c := range []struct {
		codec       batch.Codec
		size        int
		least, most int // jobs
	}{
		{batch.LZ4, 1000, 0, 0}, {batch.Snappy, 1000, 0, 0}, {batch.Zstd, 1000, 2, 2}, {batch.Gzip, 1000, 2, 2},
		{batch.LZ4, glanceMost / 2, 1, batches / 4}, {batch.LZ4, glanceMost, 2, batches / 4},
	} {
		r := newRig(t, 1)
		r.create("t", 1, compacted)
		fd, good := r.connect(0), produceRequest("t", 0, oneRecord(c.codec, []byte("key"), c.size))
		r.ask(fd, good)
		r.computed = 0
		r.write(fd, bytes.Repeat(formatter.AppendRequest(nil, good, 1), batches))
		for i := range int64(batches) {
			if p := produced(t, r.answer(fd, good)); p.ErrorCode != 0 || p.BaseOffset != 1+i {
				t.Fatalf("%+v, batch %d: %+v", c, i, p)
			}
		}
		if r.computed < c.least || r.computed > c.most {
			t.Errorf("%+v: %d jobs", c, r.computed)
		}
		p := produced(t, r.ask(fd, produceRequest("t", 0, oneRecord(c.codec, nil, c.size))))
		if protocol.Code(p.ErrorCode) != protocol.InvalidRecord || len(p.ErrorRecords) != 1 {
			t.Errorf("%+v, without a key: %+v", c, p)
		}
	}
}

// What helpers do not keep up with stays in the sockets of those who send it, and others go on.
func TestHelpersBehind(t *testing.T) {
	const producers, batches, size = 8, 200, 50_000
	r := newRig(t, 2)
	r.create("slow", 1, raftmeta.Config{Name: "compression.type", Value: "lz4"})
	r.create("plain", 2)
	slow := produceRequest("slow", 0, oneRecord(batch.None, nil, size))
	for _, c := range r.cores {
		c.transforms.usual.running += transformsAtOnce // with something long
	}
	var fds []int32
	for i := range producers {
		fds = append(fds, r.connect(i%2))
		r.write(fds[i], bytes.Repeat(formatter.AppendRequest(nil, slow, 1), batches))
	}
	for i, c := range r.cores {
		if c.transforms.bytes > crowdedFrom+producers*(512<<10) {
			t.Errorf("%d MB wait for helpers", c.transforms.bytes>>20)
		}
		for part := range int32(2) {
			if p := produced(t, r.ask(r.connect(i), produceRequest("plain", part, records(1, "x")))); p.ErrorCode != 0 {
				t.Fatalf("another producer: %+v", p)
			}
		}
	}
	for _, c := range r.cores {
		c.transforms.usual.running -= transformsAtOnce
	}
	r.run()
	for _, fd := range fds {
		for i := range batches {
			if p := produced(t, r.answer(fd, slow)); p.ErrorCode != 0 {
				t.Fatalf("batch %d: %+v", i, p)
			}
		}
	}
}

package engine

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"millrace/internal/arena"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// alignRig produces batches of noise to one partition, and knows what its log must hold.
type alignRig struct {
	*rig
	rng  *rand.ChaCha8
	sent [][]byte
}

func newAlignRig(t *testing.T, configs ...raftmeta.Config) *alignRig {
	r := &alignRig{rig: newRig(t, 1), rng: rand.NewChaCha8([32]byte{})}
	r.cores[0].pool.Poison = true
	r.create("t", 1, configs...)
	return r
}

// frame is a request with a batch of one record of so many bytes, and that batch.
func (r *alignRig) frame(version int16, size int) (frame, v []byte) {
	noise := make([]byte, size)
	_, _ = r.rng.Read(noise)
	v = records(1, string(noise))
	req := produceRequest("t", 0, v)
	req.Version, req.Topics[0].TopicID = version, r.cores[0].topics.byName["t"].meta.ID
	return formatter.AppendRequest(nil, req, 1), v
}

// produce sends requests together, and says how many bytes were copied to the tail for them.
func (r *alignRig) produce(fd int32, version int16, sizes ...int) (copied int) {
	var all []byte
	for _, size := range sizes {
		frame, v := r.frame(version, size)
		all, r.sent = append(all, frame...), append(r.sent, v)
	}
	before := r.copied()
	r.write(fd, all)
	return r.copied() - before
}

func (r *alignRig) copied() int { return int(r.cores[0].shard.Stats().TailCopied) }

// check reads the log, and lets the connections become quiet: they must have no memory left in their books.
func (r *alignRig) check() {
	r.t.Helper()
	fd := r.connect(0)
	for offset, want := range r.sent {
		req := fetchRequest("t", 0, int64(offset), 0)
		got := fetched(r.t, r.ask(fd, req)).RecordBatches
		if len(got) < len(want) || batch.View(got).BaseOffset() != int64(offset) ||
			!bytes.Equal(got[16:len(want)], want[16:]) {
			r.t.Fatalf("batch %d is not what was sent", offset)
		}
	}
	r.pass(15)
	if f := r.cores[0].net.Figures(); f.LargeBytes != 0 || f.Received != 0 {
		r.t.Errorf("left: %+v", f)
	}
}

func TestLargeBatchesAreNotCopied(t *testing.T) {
	r := newAlignRig(t)
	fd := r.connect(0)
	r.produce(fd, 9, 600_000) // before its client has sent so much, a frame grows as its bytes come
	for _, version := range []int16{3, 8, 9, 13} {
		if n := r.produce(fd, version, 300_001, 530_000, 1_000_000, 400_003); n > 4*arena.MinSize {
			t.Errorf("version %d: %d bytes were copied", version, n)
		}
	}
	r.produce(fd, 9, 100, 300_000, 5000, 5000, 600_000, 1, 1_040_000, 300_000)
	r.check()
}

func TestOvertakenBatchIsCopied(t *testing.T) {
	r := newAlignRig(t)
	slow, quick := r.connect(0), r.connect(0)
	r.produce(slow, 9, 600_000, 600_000)
	frame, v := r.frame(9, 500_000)
	r.write(slow, frame[:100_000])
	r.produce(quick, 9, 1000)
	before := r.copied()
	r.write(slow, frame[100_000:])
	if r.sent = append(r.sent, v); r.copied()-before != len(v) {
		t.Errorf("%d bytes of %d were copied", r.copied()-before, len(v))
	}
	r.produce(slow, 9, 500_000)
	r.check()
}

// While a batch waits for a helper or for the journal, its connection goes on to the next ones.
func TestAlignedBatchesThatWait(t *testing.T) {
	for name, configs := range map[string][]raftmeta.Config{
		"journal": nil,
		"helper":  {{Name: "produce.validation", Value: "full"}},
		"rolls":   {{Name: "segment.bytes", Value: "1500000"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newAlignRig(t, configs...)
			fd := r.connect(0)
			r.held = true
			for range 8 {
				r.produce(fd, 9, 700_000, 600_000, 10, 500_000)
			}
			r.release()
			r.pass(1)
			r.check()
		})
	}
}

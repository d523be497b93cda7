package engine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/netio"
	"millrace/protocol/batch"
)

// coldBatch is the size of the values that the cold topic has, one in a batch.
const coldBatch = 900_000

// coldRig has a topic whose first batches are only on the disk, on every core.
func coldRig(t *testing.T, cores int) (r *rig, fd, parts int32) {
	r = newRig(t, cores)
	parts = int32(4 * cores)
	r.create("t", parts)
	fd = r.connect(0)
	for i := range 16 {
		for p := range parts {
			v := records(1, strings.Repeat(fmt.Sprint(i, " ", p, " "), coldBatch)[:coldBatch])
			if got := produced(t, r.ask(fd, produceRequest("t", p, v))); got.ErrorCode != 0 {
				t.Fatalf("produce: %+v", got)
			}
		}
	}
	r.now.Mono += 1_000_000_000 // nobody writes
	return r, fd, parts
}

func coldFetch(parts int32, offset int64, most, each int32) *kmsg.FetchRequest {
	f := fetchRequest("t", 0, offset, 0)
	f.MaxBytes = most
	rt := &f.Topics[0]
	for p := int32(1); p < parts; p++ {
		rp := rt.Partitions[0]
		rp.Partition = p
		rt.Partitions = append(rt.Partitions, rp)
	}
	for i := range rt.Partitions {
		rt.Partitions[i].PartitionMaxBytes = each
	}
	return f
}

// sizes are the bytes of every partition of an answer, whose batches must be whole and those
// asked for.
func sizes(t *testing.T, resp kmsg.Response, offset int64) (all []int, sum int) {
	t.Helper()
	for _, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			t.Fatalf("partition %d: code %d", p.Partition, p.ErrorCode)
		}
		next := offset
		for b := p.RecordBatches; len(b) > 0; {
			v, rest, err := batch.Next(b)
			start := []byte(fmt.Sprint(next, " ", p.Partition, " "))
			if err != nil || v.BaseOffset() != next || !v.CheckCRC() || !bytes.Contains(v[:100], start) {
				t.Fatalf("partition %d at %d: %v", p.Partition, next, err)
			}
			next, b = v.NextOffset(), rest
		}
		all, sum = append(all, len(p.RecordBatches)), sum+len(p.RecordBatches)
	}
	return all, sum
}

// Cold partitions of one request are read at the same time, and the limits of the request
// and of each partition hold for them as for hot ones: the first batch goes whole.
func TestColdFetchLimits(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r, fd, parts := coldRig(t, cores)
		r.unread = true
		f := coldFetch(parts, 0, 50<<20, 2<<20)
		r.write(fd, formatter.AppendRequest(nil, f, 42))
		for i, ops := range r.parked {
			if len(ops) < 2 {
				t.Errorf("core %d of %d: %d reads at the same time", i, cores, len(ops))
			}
		}
		r.release()
		all, _ := sizes(t, r.answer(fd, f), 0)
		for p, n := range all {
			if n < coldBatch || n > 2<<20 {
				t.Errorf("%d cores: partition %d has %d bytes", cores, p, n)
			}
		}
		for _, x := range []struct {
			most, each int32
			least, top int
		}{
			{2 << 20, 1 << 20, coldBatch, 2 << 20}, // the request's limit
			{50 << 20, 100, coldBatch, coldBatch + 200},
			{100, 1 << 20, coldBatch, coldBatch + 200},
		} {
			_, sum := sizes(t, r.ask(fd, coldFetch(parts, 1, x.most, x.each)), 1)
			if sum < x.least || sum > x.top {
				t.Errorf("%d cores: %d bytes for limits of %d and %d", cores, sum, x.most, x.each)
			}
		}
		cold := uint64(0)
		for _, c := range r.cores {
			cold += c.stats.ColdReads
		}
		if cold < uint64(2*parts) {
			t.Errorf("only %d cold reads", cold)
		}
	}
}

// A client that goes while its reads are in flight leaves nothing behind, and its connection
// ends before they do.
func TestColdFetchOfOneWhoIsGone(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r, fd, parts := coldRig(t, cores)
		r.ask(fd, coldFetch(parts, 0, 50<<20, 1<<20)) // so that what is cached is there
		before := make([]int64, cores)
		for i, c := range r.cores {
			before[i] = c.pool.Held()
		}
		for offset := range int64(8) {
			b := r.connect(0)
			r.unread = true
			r.write(b, formatter.AppendRequest(nil, coldFetch(parts, offset, 50<<20, 1<<20), 42))
			r.cores[0].inbox.Post(func(c *Core) {
				for cn := range c.net.All() {
					if !cn.Idle() {
						c.net.HangUp(cn)
					}
				}
			})
			r.run()
			r.release()
		}
		for i, c := range r.cores {
			b := &c.reads
			if b.pinned != 0 || b.parked != 0 || len(c.results) != 0 {
				t.Errorf("core %d of %d: pinned %d parked %d cold %d", i, cores, b.pinned, b.parked, len(c.results))
			}
			if held := c.pool.Held(); held > before[i]+c.pool.Budget()/16 {
				t.Errorf("core %d of %d: %d bytes are held, before %d", i, cores, held, before[i])
			}
		}
		if got, _ := sizes(t, r.ask(fd, coldFetch(parts, 3, 50<<20, 1<<20)), 3); len(got) != int(parts) {
			t.Errorf("%d partitions answered afterwards", len(got))
		}
	}
}

// The cores together read for one answer, and for the partitions that come first in the request.
func TestColdFetchReadsWhatItAnswers(t *testing.T) {
	r, fd, parts := coldRig(t, 4)
	reads := func() (n uint64) {
		for _, c := range r.cores {
			n += c.stats.ColdReads
		}
		return n
	}
	for first := range parts {
		f, before := coldFetch(parts, int64(first%4), 2<<20, 1<<20), reads()
		asked := f.Topics[0].Partitions
		f.Topics[0].Partitions = slices.Concat(asked[first:], asked[:first])
		all, sum := sizes(t, r.ask(fd, f), int64(first%4))
		if all[0] < coldBatch || all[1] < coldBatch || sum != all[0]+all[1] {
			t.Errorf("from partition %d on: %v", first, all)
		}
		if n := reads() - before; n < 2 || n > 3 {
			t.Errorf("from partition %d on: %d reads for two batches", first, n)
		}
	}
	f, before := coldFetch(parts, 5, 100, 1<<20), reads()
	f.Topics[0].Partitions[0].FetchOffset = produced(t, r.ask(fd, produceRequest("t", 0, records(9, "hot")))).BaseOffset
	got := r.ask(fd, f).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if n := reads() - before; len(got.RecordBatches) < 100 || n > 0 {
		t.Errorf("%d reads for an answer that %d bytes from memory fill", n, len(got.RecordBatches))
	}
	if all, sum := sizes(t, r.ask(fd, coldFetch(parts, 5, 0, 1<<20)), 5); sum < coldBatch || sum != all[0] {
		t.Errorf("with a limit of 0: %v", all)
	}
}

// What is read ahead for one of many partitions would be gone before its next turn.
func TestColdFetchOfManyReadsNotAhead(t *testing.T) {
	t.Run("Fetch", func(t *testing.T) {
		readsNotAhead(t, func(r *rig, parts, most int) int {
			_, sum := sizes(t, r.ask(r.connect(0), coldFetch(int32(parts), 0, int32(most), 1<<20)), 0)
			return sum
		})
	})
	t.Run("ShareFetch", func(t *testing.T) {
		readsNotAhead(t, func(r *rig, parts, most int) (sum int) {
			var all []int32
			for i := range int32(parts) {
				all = append(all, i)
			}
			m := newShareClient(r, 0, "a", r.cores[0].topics.byName["t"].meta.ID)
			req := m.request(500, all...)
			req.MaxBytes = int32(most)
			for _, p := range r.ask(m.fd, req).(*kmsg.ShareFetchResponse).Topics[0].Partitions {
				sum += len(p.Records)
			}
			return sum
		})
	})
}

func readsNotAhead(t *testing.T, fetch func(r *rig, parts, most int) (bytes int)) {
	const parts, each = 80, 64 << 10
	r := newRig(t, 1)
	r.beginShares(r.create("t", parts), parts)
	fd := r.connect(0)
	for i := range 16 * parts {
		v := records(1, strings.Repeat(fmt.Sprint(i/parts, " ", i%parts, " "), each)[:each])
		r.ask(fd, produceRequest("t", int32(i%parts), v))
	}
	r.now.Mono += 1_000_000_000
	sum := fetch(r, parts, 5*each/2)
	if read := int(r.cores[0].shard.Stats().ColdBytes); sum < each || read < sum || read > 4*each {
		t.Errorf("%d bytes were read for an answer of %d", read, sum)
	}
}

// A client gets all that it asks for if it takes long to come again, or has said that it waits for much.
func TestColdAnswersAreFilled(t *testing.T) {
	const whole = 3 * coldBatch
	for name, k := range map[string]struct {
		away   time.Duration
		least  int32
		filled bool
	}{"near": {0, 1, false}, "far": {time.Second, 1, true}, "patient": {0, whole, true}} {
		r, fd, _ := coldRig(t, 1)
		r.ask(fd, coldFetch(1, 0, 100, 100))
		r.now.Mono = r.now.Mono.Add(k.away)
		f := coldFetch(1, 2, 50<<20, whole+1000)
		f.MinBytes, f.MaxWaitMillis = k.least, 500
		if _, sum := sizes(t, r.ask(fd, f), 2); sum >= whole != k.filled {
			t.Errorf("%s: %d bytes", name, sum)
		}
	}
}

// A read goes when a commit has ended, but only after what that has to acknowledge.
func TestAcksGoBeforeReads(t *testing.T) {
	r, reader, parts := coldRig(t, 1)
	writer, both := r.connect(0), 0
	r.watch = func(ops []netio.Op) {
		ack := slices.IndexFunc(ops, func(op netio.Op) bool { return op.Kind == netio.OpSend && op.Fd == writer })
		read := slices.IndexFunc(ops, func(op netio.Op) bool { return op.Kind == netio.OpRead })
		if ack >= 0 && read >= 0 {
			if both++; read < ack {
				t.Error("the read goes first")
			}
		}
	}
	r.held = true
	r.write(writer, formatter.AppendRequest(nil, produceRequest("t", 0, records(1, "new")), 42))
	r.write(reader, formatter.AppendRequest(nil, coldFetch(parts, 0, 50<<20, 2<<20), 42))
	if r.release(); both == 0 {
		t.Error("no turn had both")
	}
}

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// simGreedy asks for much without waiting for answers, and now and then reads none for long.
// There are some where cores have little memory: everybody else must get on beside them, and
// what they read must leave room for what they write on the same connection behind it.
type simGreedy struct {
	b      *brokerRun
	number int
	link   *link
	serial int
	unsure bool // the broker may hang up: by our doing, or acks 0 and a refusal

	stalled clock.Instant // since then it reads nothing; 0: it reads
}

// longStall is for how long a client may read nothing while memory is short: the broker's ten seconds, less the one
// that its look may add. A slow event makes a stall that long.
const longStall = 9 * time.Second

// newLittle is the chance of runs in which cores have little memory; nil: it is no such run.
func newLittle(seed uint64) *rand.Rand {
	rng := rand.New(rand.NewPCG(seed, 0x6c6974746c65))
	if rng.IntN(4) > 0 {
		return nil
	}
	return rng
}

// shrink leaves a core 5 to 11 MiB for everything.
func shrink(cfg *engine.Config, rng *rand.Rand) {
	each := 5<<20 + rng.Int64N(6<<20)
	cfg.MemoryBytes, cfg.CacheBytes = int64(cfg.Cores)*each, int64(cfg.Cores)*each*2/3
	cfg.JournalFile = 512 << 10
	cfg.JournalMaxBytes = int64(cfg.Cores) * cfg.JournalFile * 8
}

// transforms are configs because of which batches are made anew, which takes memory and time.
func (b *brokerRun) transforms() []raftmeta.Config {
	if b.little == nil || b.little.IntN(2) == 0 {
		return nil
	}
	return []raftmeta.Config{{Name: "compression.type", Value: "snappy"},
		{Name: "message.timestamp.type", Value: "LogAppendTime"}}
}

func newGreedy(b *brokerRun, number int) *simGreedy {
	g := &simGreedy{b: b, number: number}
	g.link = newLink(b, g.next, g.down)
	return g
}

func (g *simGreedy) down() {
	b := g.b
	tooLong := g.stalled != 0 && b.w.now.Mono.Sub(g.stalled) >= longStall
	b.check(g.unsure || tooLong || b.deserted || b.cores == nil || b.stopped > 0 || b.trouble != nil,
		"the broker hung up on greedy client %d without a reason", g.number)
	g.unsure, g.stalled = false, 0
}

func (g *simGreedy) next() {
	b, r := g.b, g.b.little
	if b.ending {
		return
	}
	switch r.IntN(60) {
	case 0:
		g.unsure = true
		g.link.drop()
		return
	case 1, 2:
		b.w.Tally[Stalls]++
		g.link.conn.Stall()
		g.stalled = cmp.Or(g.stalled, b.w.now.Mono)
		g.link.soon(time.Duration(r.IntN(200))*time.Millisecond, func() {
			g.stalled = 0
			g.link.conn.Resume()
		})
	}
	for n := r.IntN(12); n > 0 && len(g.link.waiting) < 100; n-- {
		t := b.topics[r.IntN(len(b.topics))]
		p := t.parts[r.IntN(len(t.parts))]
		if r.IntN(2) == 0 {
			g.produce(p)
		} else {
			g.fetch(p)
		}
	}
	if b.broker.Short() {
		b.w.Tally[Scarce]++
	}
	g.link.soon(5*time.Millisecond, g.next)
}

// produce sends a batch that is nobody's to repeat: it may be there once, or not.
func (g *simGreedy) produce(p *dataPart) {
	b, r := g.b, g.b.little
	g.serial++
	value := fmt.Sprintf("greedy %d/%d/", g.number, g.serial)
	if r.IntN(6) == 0 {
		value += string(make([]byte, r.IntN(150_000)))
	}
	var bb batch.Builder
	bb.Reset(batch.Options{Codec: []batch.Codec{batch.None, batch.None, batch.LZ4}[r.IntN(3)]})
	bb.Add(b.w.now.Wall, nil, []byte(value), nil)
	v, err := bb.Finish()
	b.check(err == nil, "building a batch: %v", err)
	req := produceTo(p.topic.id, p.index, v)
	b.w.Tally[Produced]++
	if r.IntN(20) == 0 {
		req.Acks, g.unsure = 0, true
		g.link.ask(req, nil)
		return
	}
	g.link.ask(req, func(resp kmsg.Response) {
		got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if code := protocol.Code(got.ErrorCode); !b.refused(code) {
			b.check(code == protocol.None, "%v: produce of a greedy client: %v", p, code)
			p.learn(b, got.BaseOffset, value, "the answer to produce")
			b.w.Tally[Greedy]++
		}
	})
}

func (g *simGreedy) fetch(p *dataPart) {
	b, r := g.b, g.b.little
	at := r.Int64N(p.end + 1)
	req := fetchFrom(p.topic.id, p.index, at, 1+r.Int32N(400_000))
	req.MaxWaitMillis, req.MinBytes = r.Int32N(100), r.Int32N(3)*r.Int32N(2000)
	g.link.fetch(req, func(got *kmsg.FetchResponseTopicPartition) {
		if code := protocol.Code(got.ErrorCode); !b.excused(code) {
			b.check(code == protocol.None, "%v: fetch of a greedy client at %d: %v", p, at, code)
			b.records(p, at, got)
		}
	})
}

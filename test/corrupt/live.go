package main

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol/batch"
)

// strikeLive damages a segment under a broker that has passed the checks of its start, and may have read the segment.
// It then appends to every log, so that readers cross from files to memory and sums are carried on beside the damage.
// It says whether the broker has done right so far; it has ended then.
func (r *round) strikeLive() bool {
	p, err := start(r.bin, r.dir, 1+r.rng.IntN(2), asMade)
	defer r.keepLog(p)
	if err != nil {
		r.end(wrongOutcome, "before the damage: %v", err)
		return false
	}
	defer p.Kill()
	if r.rng.IntN(2) == 0 {
		if _, err := read(p.Addr, groups, r.state.picture); err != nil {
			r.end(wrongOutcome, "before the damage: %v", err)
			return false
		}
	}
	if r.damage, err = strike(r.rng, r.dir, cmp.Or(r.o.kind, ofSegments)); err != nil {
		r.undamaged(err)
		return false
	}
	r.damage.what += ", under a running broker"
	r.add(p.Addr)
	r.judge(p)
	if r.outcome == wrongOutcome {
		r.words = "before the next start: " + r.words
	}
	return r.outcome != wrongOutcome
}

// add appends a record to every log. One that is refused is not asked for.
func (r *round) add(addr string) {
	r.added = map[place]int64{}
	var b batch.Builder
	b.Reset(batch.Options{})
	b.Add(1, []byte("added"), nil, nil) // of long ago: the latest record stays the same
	one, _ := b.Finish()                // only a codec can fail
	c, err := dial(addr)
	if err != nil {
		return
	}
	defer c.Close()
	for _, p := range r.state.picture.places() {
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.TimeoutMillis = -1, int32(answerWithin.Milliseconds())
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{
			{Partition: p.partition, Records: one}}}}
		resp, err := ask[*kmsg.ProduceResponse](c, req)
		if err != nil {
			return // judge tells what has become of the broker
		}
		if x := resp.Topics[0].Partitions[0]; x.ErrorCode == 0 {
			r.added[p] = x.BaseOffset
		}
	}
}

// takeAdded takes out of a picture what add has put behind the known one, and names what of it is lost.
func (r *round) takeAdded(got *picture) (lost []string) {
	for p, l := range got.logs {
		want := r.state.picture.logs[p]
		if r.added == nil || want == nil || l.refused {
			continue
		}
		if at, ok := r.added[p]; ok && (at != want.end || l.end <= at) {
			lost = append(lost, fmt.Sprintf("%s ended at %d, took a record at %d, ends at %d", p, want.end, at, l.end))
		}
		if l.end == want.end+1 {
			l.end--
			delete(l.batches, want.end)
			delete(l.times, -1) // the time of an emptied batch, which asks for the end
		}
	}
	return lost
}

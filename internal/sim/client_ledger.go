package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// simAuditor reads the ledger. One of them reads everything, in order: what it sees is the log. All others
// read what is committed, anywhere: what they are told has to follow from the log.
type simAuditor struct {
	b    *brokerRun
	link *link
	all  bool
	at   []int64
}

func newAuditor(b *brokerRun, all bool) *simAuditor {
	a := &simAuditor{b: b, all: all, at: make([]int64, len(b.ledger.parts))}
	a.link = newLink(b, a.next, nil)
	return a
}

// told is what an answer to a fetch said of a partition.
type told struct {
	high, stable int64
	from, to     int64 // offsets of which the answer has records; the same: none
	aborted      []kmsg.FetchResponseTopicPartitionAbortedTransaction
	visible      []int64 // what a client shows of them
}

func (a *simAuditor) next() {
	b := a.b
	p := b.ledger.parts[b.rng.IntN(len(b.ledger.parts))]
	at := p.end
	if !a.all {
		at = min(a.at[p.index], p.end)
		if len(p.log) > 0 && b.rng.IntN(3) == 0 {
			at = p.log[b.rng.IntN(len(p.log))].base
		}
	}
	req := fetchFrom(b.ledger.id, p.index, at, int32(1+b.rng.IntN(20_000)))
	req.SetVersion(int16(4 + b.rng.IntN(13)))
	req.Topics[0].Topic = b.ledger.name
	req.MaxWaitMillis, req.MinBytes = int32(b.rng.IntN(20)), 1
	if !a.all {
		req.IsolationLevel = 1
	}
	a.link.fetch(req, func(got *kmsg.FetchResponseTopicPartition) {
		if code := protocol.Code(got.ErrorCode); !b.excused(code) {
			b.check(code == protocol.None, "%v: fetch at %d: %v", p, at, code)
			a.read(p, at, got)
		}
		a.link.soon(2*time.Millisecond, a.next)
	})
}

func (a *simAuditor) read(p *ledgerPart, at int64, r *kmsg.FetchResponseTopicPartition) {
	b := a.b
	t := told{high: r.HighWatermark, stable: r.LastStableOffset, from: at, to: at, aborted: r.AbortedTransactions}
	limit := t.high
	if !a.all {
		limit = t.stable
	}
	hidden := hiding{coming: t.aborted}
	for rest := r.RecordBatches; len(rest) > 0; {
		v, more, err := batch.Next(rest)
		b.check(err == nil && v.NextOffset() <= limit, "%v: fetch at %d up to %d: %v", p, at, limit, err)
		rest = more
		if a.all && v.BaseOffset() >= p.end {
			p.learn(b, v)
		}
		if !a.all && !hidden.hides(v) {
			for it := v.Records(plainOf(v)); it.Next(); {
				if it.Record.Offset >= at {
					t.visible = append(t.visible, it.Record.Offset)
				}
			}
		}
		t.to = v.NextOffset()
	}
	b.w.Tally[Audited]++
	if a.all {
		t.from, t.aborted = t.to, nil
	}
	a.at[p.index] = t.to
	p.told = append(p.told, t)
	p.compare(b)
}

// hiding leaves out what was aborted, as Kafka's clients do it.
type hiding struct {
	coming []kmsg.FetchResponseTopicPartitionAbortedTransaction // by their first offsets
	pids   []int64                                              // whose transactions here are aborted
}

func (h *hiding) hides(v batch.View) bool {
	for len(h.coming) > 0 && h.coming[0].FirstOffset <= v.LastOffset() {
		h.pids = append(h.pids, h.coming[0].ProducerID)
		h.coming = h.coming[1:]
	}
	at := slices.Index(h.pids, v.ProducerID())
	if v.IsControl() {
		if at >= 0 && batch.MarkerOf(v) == batch.Abort {
			h.pids = slices.Delete(h.pids, at, at+1)
		}
		return true
	}
	return at >= 0
}

// compare holds what answers said against the log, as far as it is known.
func (p *ledgerPart) compare(b *brokerRun) {
	kept := p.told[:0]
	for i := range p.told {
		if t := &p.told[i]; t.high > p.end {
			kept = append(kept, *t)
		} else {
			p.holds(b, t)
		}
	}
	clear(p.told[len(kept):])
	p.told = kept
}

func (p *ledgerPart) holds(b *brokerRun, t *told) {
	stable, whole := p.stable[t.high]
	b.check(whole, "%v: the high watermark %d is in a batch", p, t.high)
	b.check(t.stable == stable, "%v: the last stable offset is told as %d with a high watermark of %d, it is %d", p,
		t.stable, t.high, stable)
	if t.from == t.to {
		return
	}
	last := int64(-1)
	for _, a := range t.aborted {
		b.check(a.FirstOffset >= last, "%v: aborted transactions are not in order: %v", p, t.aborted)
		last = a.FirstOffset
		b.check(slices.ContainsFunc(p.ended, func(e endedTxn) bool {
			return e.pid == a.ProducerID && e.first == a.FirstOffset && e.last < t.high
		}), "%v: no transaction of %d was aborted that began at %d", p, a.ProducerID, a.FirstOffset)
	}
	for _, e := range p.ended {
		b.check(e.last >= t.high || e.last < t.from || e.first >= t.to ||
			slices.ContainsFunc(t.aborted, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
				return e.pid == a.ProducerID && e.first == a.FirstOffset
			}), "%v: of [%d, %d) it is not told that the transaction of %d from %d to %d was aborted: %v", p, t.from,
			t.to, e.pid, e.first, e.last, t.aborted)
	}
	want := p.shown(t.from, t.to)
	b.check(slices.Equal(t.visible, want), "%v: of [%d, %d) a client shows %v, committed are %v", p, t.from, t.to,
		t.visible, want)
}

// shown are the offsets of committed records.
func (p *ledgerPart) shown(from, to int64) (offsets []int64) {
	i, _ := slices.BinarySearchFunc(p.log, from, func(e entry, from int64) int { return cmp.Compare(e.next-1, from) })
	for ; i < len(p.log) && p.log[i].base < to; i++ {
		e := &p.log[i]
		if e.fate != committed {
			continue
		}
		for o := max(e.base, from); o < e.next; o++ {
			offsets = append(offsets, o)
		}
	}
	return offsets
}

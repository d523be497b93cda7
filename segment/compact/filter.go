package compact

import (
	"millrace/internal/clock"
	"millrace/protocol/batch"
)

// Last is what is known of an active producer's last data batch.
type Last struct {
	Offset int64 // of its last record; −1: its last batch is a marker
	Epoch  int16
}

// Filter decides about every batch of a round, in order.
type Filter struct {
	Keys            *OffsetMap
	Now             int64 // wall clock, ms
	Behind          int64 // ms that Now may have to catch up: a horizon must not have passed when it has
	DeleteRetention int64 // delete.retention.ms
	NoPurge         bool  // tombstones and markers stay beyond their time
	Bound           int64 // of the round: the batch that ends there stays, even empty
	Producers       map[int64]Last
	InflateMost     int   // what a batch may inflate to
	Room            int64 // bytes by which the next batch may grow for a delete horizon

	Records uint64 // seen
	Kept    uint64
	Unread  uint64 // batches whose records cannot be read
	Purged  int64  // behind the last tombstone or marker that went because its time was over

	txn     transactions
	rewrite batch.Rewriter
	plain   []byte
	keep    []bool

	inflated int64 // bytes, in this step
}

// verdict is what becomes of a batch.
type verdict uint8

const (
	dropBatch verdict = iota // it goes, with its records
	dropEmpty                // it goes if no record stays
	keepEmpty                // it stays even then
)

// Batch is what is left of v: v itself, a new batch that is valid until the next call,
// or nil. An error says that v is damaged.
func (f *Filter) Batch(v batch.View) (batch.View, error) {
	discard := f.txn.discards(v)
	emptyTxn := discard && v.IsControl()
	if v.IsControl() && discard { // and only when its time is over
		if discard = f.expired(v); discard && v.Count() > 0 {
			f.Purged = v.NextOffset()
		}
	}
	f.Records += uint64(max(v.Count(), 0))
	what := f.judge(v, discard)
	if what == dropBatch {
		return nil, nil
	}
	out, err := f.records(v, discard, emptyTxn)
	if out != nil || err != nil {
		return out, err
	}
	if what == keepEmpty {
		return f.rewrite.Empty(v), nil
	}
	return nil, nil
}

// expired says that the time of a batch's tombstones, or of its marker, is over.
func (f *Filter) expired(v batch.View) bool {
	horizon, set := v.DeleteHorizon()
	return set && horizon <= f.Now && !f.NoPurge
}

func (f *Filter) judge(v batch.View, discard bool) verdict {
	if v.ProducerID() >= 0 && f.isLast(v) {
		return keepEmpty
	}
	switch {
	case v.NextOffset() == f.Bound:
		return keepEmpty
	case discard:
		return dropBatch
	}
	return dropEmpty
}

// isLast says whether the batch carries the state of an active producer.
func (f *Filter) isLast(v batch.View) bool {
	last, ok := f.Producers[v.ProducerID()]
	switch {
	case !ok:
		return false
	case last.Offset >= 0:
		return v.LastOffset() == last.Offset
	}
	return v.IsControl() && v.ProducerEpoch() == last.Epoch
}

// records is the batch with the records that stay, nil when none does.
func (f *Filter) records(v batch.View, discard, emptyTxn bool) (batch.View, error) {
	if v.Count() == 0 || discard {
		return nil, nil
	}
	plain, ok := f.plainOf(v, f.InflateMost)
	if !ok {
		f.Unread++
		f.Kept += uint64(v.Count())
		return v, nil
	}
	horizon, set := v.DeleteHorizon()
	expired := f.expired(v)
	f.keep = f.keep[:0]
	all, tombstones, kept := true, false, 0
	it := v.Records(plain)
	for some := f.Keys.next(&it); len(some) > 0; some = f.Keys.next(&it) {
		for _, k := range some {
			stays := v.IsControl() || f.retains(k, expired)
			f.keep = append(f.keep, stays)
			if !stays {
				all = false
				continue
			}
			kept++
			tombstones = tombstones || k.tombstone
		}
	}
	f.Kept += uint64(kept)
	if kept == 0 {
		return nil, nil
	}
	if (tombstones || emptyTxn) && !set {
		fresh := max(f.Now+f.Behind+min(f.DeleteRetention, clock.Longest.Milliseconds()), 0)
		// Every record's time is written relative to the horizon, which takes more bytes. Without room for them
		// the batch gets its horizon in a later round, when others have gone.
		if out, err := f.rewrite.Keep(v, plain, f.keep, fresh); err != nil || int64(len(out)-len(v)) <= f.Room {
			return out, err
		}
	}
	switch {
	case all:
		return v, nil
	case !set:
		horizon = batch.NoHorizon
	}
	return f.rewrite.Keep(v, plain, f.keep, horizon)
}

// plainOf is the batch's records without compression, in memory of the filter. It is false
// for a batch whose records no decoder takes: its CRC is right, so that is how a client sent
// it (produce.validation). Such a batch stays as it is, and no key counts as seen in it.
func (f *Filter) plainOf(v batch.View, most int) (plain []byte, ok bool) {
	plain, err := v.Inflate(f.plain, most)
	if err != nil {
		f.inflated += int64(most) // for all that is known
		return nil, false
	}
	if v.Codec() != batch.None {
		f.plain, f.inflated = plain, f.inflated+int64(len(plain))
	}
	it := v.Records(plain)
	for it.Next() {
	}
	return plain, it.Err() == nil
}

// retains says whether a record stays (I2).
func (f *Filter) retains(k keyed, expired bool) bool {
	if k.offset > f.Keys.Latest() {
		return true
	}
	if k.keyless || k.offset < f.Keys.get(k.hash) {
		return false
	}
	if k.tombstone && expired {
		f.Purged = k.offset + 1
		return false
	}
	return true
}

package compact

import (
	"fmt"
	"io"
	"slices"

	"millrace/internal/invariant"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
)

// Round is one cleaning of one log.
type Round struct {
	o      Options
	phase  phase
	at     int // source
	f      File
	scan   *batch.Scanner // of f
	sums   checksum.Verifier
	survey Survey
	txn    transactions
	keys   *OffsetMap
	filter Filter

	mapping bool  // the first pass maps too: nothing of a transaction was seen
	mapFrom int64 // where the second pass begins
	full    bool  // the map is
	bound   int64 // behind which the map does not go

	groups [][2]int
	group  int
	open   bool // a group is being written
	cur    Group
	result Result
}

// File is an open .log of a source.
type File interface {
	io.ReaderAt
	io.Closer
}

// Options of a Round.
type Options struct {
	Sources    []Source // from the log's first segment on, all that may be cleaned
	FirstDirty int64
	Bound      int64 // where the last source ends
	Plain      bool  // no batch of a transaction lies below FirstDirty

	Now             int64 // wall clock, ms
	Behind          int64 // see Filter
	DeleteRetention int64
	NoPurge         bool  // see Filter
	SegmentBytes    int64 // neighbours are joined up to it
	MostBytes       int64 // of a new segment, which may be larger than its sources
	IndexBytes      int64
	InflateMost     int
	Producers       map[int64]Last

	Keys   *OffsetMap
	Buffer int // bytes of one read
	Open   func(Source) (File, checksum.Verifier, error)
	Out    Output
}

// Output takes the new segments, one after another.
type Output interface {
	Begin(base int64) error
	Batch(v batch.View, pos int64) error // v is valid during the call
	End(g *Group) error                  // makes the segment durable, together with what stands beside it
	// Abort forgets the one that was begun.
	Abort()
}

// Group is a new segment, in place of the sources [From, To).
type Group struct {
	From, To  int
	Base, End int64
	Size      int64
	Same      bool  // byte for byte the only source: there is nothing to replace
	First     int64 // greatest time of the first batch, −1: none
	Purged    int64 // see Filter; 0: none of its sources' went
}

// Result is what a whole round came to.
type Result struct {
	End     int64 // what lies below is clean now
	Plain   bool  // no batch of a transaction lies below End
	Full    bool  // the map was too small for all that is dirty
	Records uint64
	Kept    uint64
	Unread  uint64 // batches whose records cannot be read: they stay
}

// Progress is what one step did.
type Progress struct {
	Read, Written int64
	Group         *Group // finished in this step
	Done          bool
}

type phase uint8

const (
	surveying phase = iota
	mapping
	rewriting
	over
)

// NewRound begins.
func NewRound(o Options) *Round {
	invariant.Check(len(o.Sources) > 0 && o.Bound == o.Sources[len(o.Sources)-1].End)
	r := &Round{o: o, keys: o.Keys, mapping: o.Plain, mapFrom: o.FirstDirty, bound: o.Bound,
		scan: batch.NewScanner(max(o.Buffer, 4096))}
	r.keys.Reached(o.FirstDirty - 1)
	if o.Plain { // nothing to be found in what is clean
		r.skipTo(o.FirstDirty)
	}
	return r
}

// skipTo goes to the first source that reaches beyond offset.
func (r *Round) skipTo(offset int64) {
	r.at = 0
	for r.at < len(r.o.Sources) && r.o.Sources[r.at].End <= offset {
		r.at++
	}
}

// inflatedPer bytes that are inflated count as one that is read.
const inflatedPer = 8

// Step works until about budget bytes were read and written, or a group is finished.
func (r *Round) Step(budget int64) (p Progress, err error) {
	r.filter.inflated = 0
	for p.Read+p.Written+r.filter.inflated/inflatedPer < budget && p.Group == nil && r.phase != over {
		if err := r.one(&p); err != nil {
			r.Close()
			return p, err
		}
		p.Read += r.scan.Taken
		r.scan.Taken = 0
	}
	p.Done = r.phase == over
	return p, nil
}

// Result is valid when the round is done.
func (r *Round) Result() Result { return r.result }

// Close gives the round up, or ends it.
func (r *Round) Close() {
	_ = r.closeSource()
	if r.open {
		r.open = false
		r.o.Out.Abort()
	}
	r.phase = over
}

// one looks at one batch, or changes to the next source or phase.
func (r *Round) one(p *Progress) error {
	if r.at == len(r.o.Sources) || r.phase == mapping && r.full {
		return r.next()
	}
	if r.phase == rewriting && !r.open {
		if err := r.beginGroup(); err != nil {
			return err
		}
	}
	src := r.o.Sources[r.at]
	v, err := r.read(src)
	if err != nil {
		return err
	}
	if v == nil {
		return r.sourceDone(p, src)
	}
	switch r.phase {
	case surveying:
		return r.look(v)
	case mapping:
		if r.txn.discards(v) {
			r.reach(v.LastOffset())
			return nil
		}
		return r.note(v)
	}
	return r.copy(p, v)
}

// read is the next batch of a source, nil at its end. It is valid until the next call.
func (r *Round) read(src Source) (batch.View, error) {
	if r.f == nil {
		f, sums, err := r.o.Open(src)
		if err != nil {
			return nil, fmt.Errorf("compact: open segment %d: %w", src.Base, err)
		}
		r.f, r.sums = f, sums
		r.scan.Open(f, src.Base, src.Size)
	}
	pos := r.scan.Pos()
	v, err := r.scan.Next()
	switch {
	case err != nil:
	case v == nil && pos < src.Size:
		err = &batch.Damage{Pos: pos, Rule: "length"}
	case v != nil && v.NextOffset() > src.End:
		err = &batch.Damage{Pos: pos, Rule: "offset"}
	case v != nil && (v.Count() < 0 || int64(v.Count()) > int64(v.LastOffsetDelta())+1):
		err = &batch.Damage{Pos: pos, Rule: "count"}
	case v != nil && !r.sums.Batch(v, pos):
		err = &batch.Damage{Pos: pos, Rule: "sum"}
	default:
		return v, nil
	}
	return nil, fmt.Errorf("compact: segment %d: %w", src.Base, err)
}

func (r *Round) closeSource() error {
	if r.f == nil {
		return nil
	}
	f := r.f
	r.f = nil
	return f.Close()
}

// look is the first pass: it notes transactions, and keys as long as there are none.
func (r *Round) look(v batch.View) error {
	before := r.survey.Any()
	if r.survey.Batch(v); r.full {
		return nil
	}
	if r.mapping && !before && r.survey.Any() {
		r.mapping, r.mapFrom = false, max(v.BaseOffset(), r.o.FirstDirty)
	}
	if !r.mapping {
		return nil
	}
	err := r.note(v)
	if r.full { // later sources are for another round; this one is rewritten whole, so its survey goes on (I5)
		r.o.Sources = r.o.Sources[:r.at+1]
	}
	return err
}

// note puts the keys of a batch into the map.
func (r *Round) note(v batch.View) error {
	switch {
	case v.BaseOffset() >= r.bound:
		r.full = true // not the map: nothing behind it is decided
		return nil
	case v.LastOffset() < r.mapFrom:
		return nil
	case v.IsControl():
		r.reach(v.LastOffset())
		return nil
	}
	plain, ok := r.filter.plainOf(v, r.o.InflateMost)
	if !ok {
		r.reach(v.LastOffset())
		return nil
	}
	it := v.Records(plain)
	for some := r.keys.next(&it); len(some) > 0; some = r.keys.next(&it) {
		for _, k := range some {
			if !k.keyless && k.offset >= r.mapFrom && !r.keys.put(k.hash, k.offset) {
				if r.full, r.result.Full = true, true; r.keys.Latest() < r.o.FirstDirty {
					r.reach(min(k.offset-1, v.LastOffset())) // one batch has more keys than the map takes
				}
				return nil
			}
		}
	}
	r.reach(v.LastOffset())
	return nil
}

func (r *Round) reach(offset int64) { r.keys.Reached(min(offset, r.bound-1)) }

// sourceDone goes to the next source, and ends the group that it was the last of.
func (r *Round) sourceDone(p *Progress, src Source) error {
	if err := r.closeSource(); err != nil {
		return fmt.Errorf("compact: close segment %d: %w", src.Base, err)
	}
	r.at++
	switch r.phase {
	case surveying:
		if r.mapping && !r.full {
			r.reach(src.End - 1)
		}
	case mapping:
		r.reach(src.End - 1) // also over a gap at its end
	case rewriting:
		if r.at == r.groups[r.group][1] {
			return r.endGroup(p)
		}
	}
	return nil
}

// next is the next phase.
func (r *Round) next() error {
	if err := r.closeSource(); err != nil {
		return fmt.Errorf("compact: close: %w", err)
	}
	if r.phase == surveying && !r.mapping { // transactions: now it is known which count
		r.phase = mapping
		r.bound = r.survey.Bound(r.o.Bound)
		if r.mapFrom > r.o.FirstDirty {
			r.reach(r.mapFrom - 1)
		}
		if r.mapFrom >= r.bound {
			return r.beginRewriting()
		}
		r.skipTo(r.mapFrom)
		r.txn = newTransactions(slices.DeleteFunc(slices.Clone(r.survey.Aborted()),
			func(a Aborted) bool { return a.Last < r.o.Sources[r.at].Base }))
		return nil
	}
	if r.phase != rewriting {
		return r.beginRewriting()
	}
	r.phase = over
	r.result.Records, r.result.Kept, r.result.Unread = r.filter.Records, r.filter.Kept, r.filter.Unread
	return nil
}

func (r *Round) beginRewriting() error {
	end := r.keys.Latest() + 1
	r.result.End, r.result.Plain = max(end, r.o.FirstDirty), !r.survey.Any() && r.o.Plain
	if end <= r.o.FirstDirty {
		if r.result.Full {
			return fmt.Errorf("compact: %d slots are too few for one record", r.keys.slots)
		}
		r.phase = over
		return nil
	}
	n := 0
	for n < len(r.o.Sources) && r.o.Sources[n].Base < end {
		n++
	}
	r.o.Sources = r.o.Sources[:n]
	r.groups = Groups(r.o.Sources, r.o.SegmentBytes, r.o.IndexBytes)
	r.filter = Filter{
		Keys: r.keys, Now: r.o.Now, Behind: r.o.Behind, DeleteRetention: r.o.DeleteRetention, Bound: r.o.Bound,
		Producers: r.o.Producers, InflateMost: r.o.InflateMost, NoPurge: r.o.NoPurge,
		txn: newTransactions(r.survey.Aborted()), plain: r.filter.plain,
	}
	r.phase, r.at = rewriting, 0
	return nil
}

func (r *Round) beginGroup() error {
	g := r.groups[r.group]
	r.cur = Group{
		From: g[0], To: g[1], Base: r.o.Sources[g[0]].Base, End: r.o.Sources[g[1]-1].End,
		Same: g[1]-g[0] == 1, First: -1,
	}
	r.filter.Room = r.o.MostBytes
	for _, src := range r.o.Sources[g[0]:g[1]] {
		r.filter.Room -= src.Size
	}
	r.open = true
	return r.o.Out.Begin(r.cur.Base)
}

// copy writes what the filter leaves of a batch.
func (r *Round) copy(p *Progress, v batch.View) error {
	out, err := r.filter.Batch(v)
	r.filter.Room -= int64(len(out) - len(v))
	if err != nil || out == nil {
		r.cur.Same = false
		return err
	}
	g := &r.cur
	if &out[0] != &v[0] {
		g.Same = false
	}
	if g.Size+int64(len(out)) > r.o.MostBytes {
		return fmt.Errorf("compact: segment %d: what is left of its batches takes more than %d bytes", g.Base,
			r.o.MostBytes)
	}
	if err := r.o.Out.Batch(out, g.Size); err != nil {
		return err
	}
	if g.Size == 0 {
		g.First = out.MaxTimestamp()
	}
	g.Size += int64(len(out))
	p.Written += int64(len(out))
	return nil
}

func (r *Round) endGroup(p *Progress) error {
	g := r.cur
	g.Purged, r.filter.Purged = r.filter.Purged, 0
	r.open = false
	r.group++
	p.Group = &g
	if g.Same {
		r.o.Out.Abort()
		return nil
	}
	if err := r.o.Out.End(&g); err != nil {
		r.o.Out.Abort()
		return err
	}
	return nil
}

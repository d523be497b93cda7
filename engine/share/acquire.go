package share

import (
	"slices"

	"millrace/internal/clock"
)

// Ask is who wants records, and what was read for that.
type Ask struct {
	Member  string
	Most    int     // records; whole batches may be more, if Exact is not set
	Exact   bool    // ShareAcquireMode: 1, record limit
	Each    int     // about as many records go into one range of the answer
	From    int64   // where reading began
	Read    []Range // the batches that were read, in order
	Aborted []Range // of these, what belongs to aborted transactions: nobody gets it
}

// Given is records that a member has got.
type Given struct {
	Range
	Count int16 // deliveries, with this one
}

// Acquire gives a member records that nobody has.
func (p *Partition) Acquire(now clock.Instant, q *Ask, l Limits) []Given {
	if len(q.Read) == 0 || q.Most <= 0 || q.Read[len(q.Read)-1].Last < p.start {
		return nil
	}
	t := taking{p: p, ask: q, limits: l, until: now.Add(l.Lock), last: q.Read[len(q.Read)-1].Last}
	t.most = min(q.Most, l.Records-p.InFlight())
	if t.most <= 0 { // only what is in flight already
		t.most = min(q.Most, int(p.end-q.From))
		t.last = min(t.last, p.end-1)
	}
	if t.most <= 0 {
		return nil
	}
	p.Counts.Archived += p.vanish(max(q.From, p.start), q.Read[0].First-1)
	for _, r := range q.Aborted { // a state that was stored does not know of them
		p.vanish(r.First, r.Last)
	}
	t.again()
	if !t.alone && t.room() > 0 && t.last >= p.end {
		t.fresh()
	}
	for _, r := range q.Aborted {
		t.withhold(r)
	}
	if len(t.given) > 0 {
		p.next = min(p.next, t.until)
	}
	p.advance()
	return t.given
}

// vanish archives free records that nobody is to get, and counts them.
func (p *Partition) vanish(first, last int64) (n uint64) {
	if last < first || len(p.spans) == 0 {
		return 0
	}
	for i, end := p.cut(first), p.cut(last+1); i < end && i < len(p.spans); i++ {
		if s := &p.spans[i]; s.free() {
			s.state = Archived
			n += uint64(s.size())
		}
	}
	return n
}

// taking is one Acquire under way.
type taking struct {
	p      *Partition
	ask    *Ask
	limits Limits
	until  clock.Instant
	most   int
	taken  int
	last   int64 // no record behind it
	whole  int64 // the last batch of which there is something in the answer ends here
	alone  bool  // nothing more goes into the answer
	given  []Given
}

func (t *taking) room() int { return t.most - t.taken }

// upTo is the last of n records from an offset on, or of its batch if batches stay whole.
func (t *taking) upTo(first int64, n int) int64 {
	to := first + int64(n) - 1
	if t.ask.Exact {
		return to
	}
	if i, ok := find(t.ask.Read, to); ok {
		to = min(t.ask.Read[i].Last, to+beyondMost)
	}
	return to
}

// beyondMost is how many records more than are asked for go out so that their batch stays whole. Each record in flight
// can become a span, and a part of the state that has to fit one record of __share_group_state.
const beyondMost = 20_000

// again gives records that somebody had before.
func (t *taking) again() {
	p := t.p
	for i := p.cut(max(t.ask.From, p.start)); i < len(p.spans) && !t.alone; i++ {
		s := &p.spans[i]
		if s.First > t.last || t.room() <= 0 && s.First > t.whole {
			return
		}
		if !s.free() {
			continue
		}
		to := t.whole
		if t.room() > 0 {
			to = t.upTo(s.First, t.room())
		}
		if few := t.careful(s); few > 0 {
			if t.taken > 0 {
				t.alone = true
				return
			}
			t.alone, to = true, min(to, s.First+int64(few)-1)
		}
		to = min(to, s.Last, t.last)
		p.cut(to + 1)
		t.give(&p.spans[i])
		t.whole = max(t.whole, t.upTo(to, 1))
	}
}

// careful is how many records may go out together of those that were delivered in vain too often: one of
// them may be what makes consumers fail. Half of their batch, then a quarter, and alone the last time.
// 0: as many as there are.
func (t *taking) careful(s *span) int {
	most := t.limits.Deliveries
	from := max(2, (most+1)/2)
	switch {
	case s.count < from:
		return 0
	case most > 2 && s.count >= most-1:
		return 1
	}
	return max(1, s.home.size()>>(s.count-from+1))
}

// give makes a free span the member's.
func (t *taking) give(s *span) {
	s.state, s.member, s.until = Acquired, t.ask.Member, t.until
	s.count++
	n := s.size()
	t.taken += n
	t.p.Counts.Acquired += uint64(n)
	if s.count > 1 {
		t.p.Counts.Redelivered += uint64(n)
	}
	t.given = append(t.given, Given{s.Range, s.count})
}

// fresh gives records that nobody had before.
func (t *taking) fresh() {
	p := t.p
	next := max(p.end, t.ask.Read[0].First) // the log has none before
	for _, r := range t.ask.Aborted {       // they take no room, however few records are asked for
		if r.First <= next && next <= r.Last {
			next = min(r.Last, t.last) + 1
		}
	}
	if gap := (Range{p.end, next - 1}); gap.Last >= gap.First {
		p.spans = append(p.spans, span{Range: gap, state: Archived, home: gap})
		p.end = next
	}
	if next > t.last {
		return
	}
	to := min(t.upTo(p.end, t.room()), t.last)
	for _, b := range t.ask.Read {
		if b.First > to || t.ask.Exact || t.ask.Each <= 0 {
			break
		}
		if b.First-p.end >= int64(t.ask.Each) {
			t.extend(b.First - 1)
		}
	}
	t.extend(to)
	if i, ok := find(t.ask.Read, to); ok {
		p.whole = t.ask.Read[i].Last + 1
	}
}

// find is the batch that has an offset.
func find(read []Range, at int64) (i int, ok bool) {
	return slices.BinarySearchFunc(read, at, func(r Range, at int64) int {
		switch {
		case r.Last < at:
			return -1
		case r.First > at:
			return 1
		}
		return 0
	})
}

// extend puts records in flight.
func (t *taking) extend(to int64) {
	p := t.p
	r := Range{p.end, to}
	p.spans = append(p.spans, span{Range: r, home: r})
	p.end = to + 1
	t.give(&p.spans[len(p.spans)-1])
}

// withhold archives what was given of an aborted transaction.
func (t *taking) withhold(r Range) {
	p := t.p
	for i, end := p.cut(r.First), p.cut(r.Last+1); i < end && i < len(p.spans); i++ {
		if s := &p.spans[i]; s.state == Acquired && s.until == t.until && s.member == t.ask.Member && s.writes == 0 {
			s.state, s.member, s.until = Archived, "", 0
		}
	}
	var kept []Given
	for _, g := range t.given {
		if left := (Range{g.First, min(g.Last, r.First-1)}); left.Last >= left.First {
			kept = append(kept, Given{left, g.Count})
		}
		if right := (Range{max(g.First, r.Last+1), g.Last}); right.Last >= right.First {
			kept = append(kept, Given{right, g.Count})
		}
	}
	t.given = kept
}

package share

import (
	"millrace/internal/clock"
	"millrace/protocol"
)

// Types of acknowledgements.
const (
	Gap     int8 = 0 // there is no record
	Accept  int8 = 1
	Release int8 = 2
	Reject  int8 = 3
	Renew   int8 = 4 // it needs more time
)

// Ack is what a member says of records: one type for all, or one for each.
type Ack struct {
	Range
	Types []int8
}

func (a *Ack) of(offset int64) int8 {
	if len(a.Types) == 1 {
		return a.Types[0]
	}
	return a.Types[offset-a.First]
}

// Acknowledge takes acknowledgements in order, all or none. They hold when the write is stored; without a
// write they do at once. What is below the start was settled before, and is let pass.
func (p *Partition) Acknowledge(now clock.Instant, member string, acks []Ack, l Limits) (*Write, protocol.Code) {
	past := int64(-1)
	for i := range acks {
		if acks[i].First <= past {
			return nil, protocol.InvalidRequest
		}
		past = acks[i].Last
		if code := p.check(member, &acks[i], l); code != protocol.None {
			return nil, code
		}
	}
	p.ticket++
	var changed []Batch
	for i := range acks {
		changed = p.apply(now, &acks[i], l, changed)
	}
	w := p.write(changed)
	if p.advance(); w != nil {
		w.Holds = true
	}
	return w, protocol.None
}

// check says what is wrong with an acknowledgement.
func (p *Partition) check(member string, a *Ack, l Limits) protocol.Code {
	switch {
	case a.First < 0 || a.Last < a.First || len(a.Types) == 0 || len(a.Types) > 1 && len(a.Types) != a.size():
		return protocol.InvalidRequest
	}
	renews := false
	for _, t := range a.Types {
		if t < Gap || t > Renew {
			return protocol.InvalidRequest
		}
		renews = renews || t == Renew
	}
	switch {
	case a.Last < p.start:
		return protocol.None
	case len(p.spans) == 0, renews && !l.Renew:
		return protocol.InvalidRecordState
	case a.Last >= max(p.end, p.whole):
		return protocol.InvalidRequest
	case a.Last >= p.end:
		return protocol.InvalidRecordState
	}
	for i, _ := p.holding(a.First); i < len(p.spans) && p.spans[i].First <= a.Last; i++ {
		if s := &p.spans[i]; s.state != Acquired || s.writes != 0 || s.member != member {
			return protocol.InvalidRecordState
		}
	}
	return protocol.None
}

// apply does what an acknowledgement says, and adds to what has changed.
func (p *Partition) apply(now clock.Instant, a *Ack, l Limits, changed []Batch) []Batch {
	from := max(a.First, p.start)
	for from <= a.Last {
		kind, to := a.of(from), a.Last
		if len(a.Types) > 1 {
			for to = from; to < a.Last && a.of(to+1) == kind; {
				to++
			}
		}
		i := p.cut(from)
		for end := p.cut(to + 1); i < end; i++ {
			s := &p.spans[i]
			n := uint64(s.size())
			switch kind {
			case Renew:
				s.until = now.Add(l.Lock)
				p.next = min(p.next, s.until)
				p.Counts.Renewed += n
				continue
			case Accept:
				s.state = Acknowledged
				p.Counts.Acknowledged += n
			case Release:
				s.state = s.returned(l)
				p.Counts.Released += n
			default:
				s.state = Archived
				if kind == Reject {
					p.Counts.Rejected += n
				}
			}
			p.archived(s)
			s.writes = p.ticket
			changed = append(changed, Batch{s.Range, s.state, s.count})
		}
		from = to + 1
	}
	return changed
}

// Drop releases all that a member has: it is gone.
func (p *Partition) Drop(member string, l Limits) *Write {
	p.ticket++
	var changed []Batch
	for i := range p.spans {
		s := &p.spans[i]
		if s.state != Acquired || s.member != member {
			continue
		}
		s.state, s.writes = s.returned(l), p.ticket
		p.Counts.Released += uint64(s.size())
		p.archived(s)
		changed = append(changed, Batch{s.Range, s.state, s.count})
	}
	return p.write(changed)
}

package engine

// An answer has one limit for all its partitions, in their order, and no core knows what the others find. Were each to
// read from the disk up to that limit, most would be thrown away. So they first say what they would read, and the
// plan's home allots the limit. docs/decisions/0078-one-limit-for-all-cores.md

// readRef names a read of a plan.
type readRef struct{ core, read int32 }

// deferredRead is one that waits for its part of the limit.
type deferredRead struct {
	yields int // bytes, by estimate; 0: there is no such read, or it has got no part
	most   int
}

// oversubscribed says that its partitions may together have more than the answer takes.
func (p *readPlan) oversubscribed() bool { return p.asked > p.maxBytes && len(p.order) > 1 }

// allot gives the deferred reads what those before them leave. behind counts them, and the partitions whose records
// found no room: sessions and clients take all those in turn.
func (p *readPlan) allot() (behind int) {
	total, sure := 0, 0 // with and without the estimates of reads that may yet fail
	for _, at := range p.order {
		s := p.subs[at.core]
		r := &s.reads[at.read]
		if r.bytes == 0 && r.offset < r.lso {
			behind++
		}
		if 2*total < p.maxBytes && 0 < r.bytes && r.bytes <= r.max && !p.fits(r, sure) {
			// A few bytes from another core would keep all of these out: less is read.
			r.deferred, r.first = deferredRead{yields: p.maxBytes - total, most: r.max}, false
		}
		switch {
		case r.deferred.yields == 0:
			if p.fits(r, total) {
				total, sure = total+r.bytes, sure+r.bytes
			}
		case total > 0 && total >= p.maxBytes:
			r.deferred.yields = 0
		default:
			r.deferred.most, s.allotted = min(r.deferred.most, p.maxBytes-total), true
			total += r.deferred.yields
		}
	}
	return behind
}

// fits says whether what was read goes into an answer that has total bytes of records: the first goes whole (KIP-74).
func (p *readPlan) fits(r *partitionRead, total int) bool {
	return r.bytes > 0 && (total == 0 || total+r.bytes <= p.maxBytes && r.bytes <= r.max)
}

// gatherDeferred has those of a plan's deferred reads done that its answer has room for.
func (b *readTable) gatherDeferred(c *Core, p *readPlan) {
	p.behind = p.allot()
	p.deferred, p.pending = false, 1 // as in gather
	for i, s := range p.subs {
		if s != nil && s.allotted {
			s.allotted, s.defers = false, false
			p.pending++
			c.deliver(i, message{kind: msgReadDeferred, read: s})
		}
	}
	b.subDone(c, p)
}

// serveDeferred is the owner's part of that.
func (b *readTable) serveDeferred(c *Core, s *readSub) {
	s.deferred = 0
	for i := range s.reads {
		if r := &s.reads[i]; r.deferred.yields > 0 {
			r.unwatch()
			b.readOne(c, s, i, r.deferred.most, r.first)
		}
	}
	if s.cold == 0 {
		c.deliverFetched(s)
	}
}

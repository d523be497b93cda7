package txn

import "millrace/protocol"

// expireScan and expireIDs bound the work of one step of expiry in a turn, and its batch.
const (
	expireScan = 10_000
	expireIDs  = 500
)

// wake does what a transaction's alarm is for.
func (c *Coordinator) wake(t *transaction) {
	switch {
	case t.writing: // what comes of it sets the alarm anew
	case t.status == Ongoing:
		c.timeOut(t)
	case t.status.decided():
		c.resume(t)
	}
}

// expired says whether the id was not used for so long that it can go. One with a transaction that
// has not ended never does.
func (t *transaction) expired(now, after int64) bool {
	return !t.busy() && t.status != Ongoing && t.updated <= now-after
}

// expireNow is a step of the expiry of transactional ids: some of a partition, then the next after
// the interval, or at once if the round is not through.
func (p *partition) expireNow(c *Coordinator) {
	after := c.o.Expiration.Milliseconds()
	var old []*transaction
	var tombstones []Record
	size, limit := batchOverhead, c.o.BatchMax()
	for range expireScan {
		if p.cursor >= len(p.list) || len(old) >= expireIDs {
			break
		}
		if t := p.list[p.cursor]; t.expired(c.aged, after) {
			r := Record{Key: key(t.id)}
			if size += recordSize(&r); size > limit && len(old) > 0 {
				break
			}
			old, tombstones = append(old, t), append(tombstones, r)
		}
		p.cursor++
	}
	if len(old) > 0 {
		c.bury(p, old, tombstones)
	}
	if p.cursor >= len(p.list) {
		p.cursor = 0
		c.arm(&p.expiry, c.now.Mono.Add(c.o.ExpirationCheck))
		return
	}
	c.arm(&p.expiry, c.now.Mono+1) // the rest in the next turn
}

// bury removes ids when their tombstones are durable.
func (c *Coordinator) bury(p *partition, old []*transaction, tombstones []Record) {
	for _, t := range old {
		t.writing = true
	}
	c.append(p, tombstones, func(code protocol.Code) {
		for _, t := range old {
			t.writing = false
			if p.gone {
				continue
			}
			if code == protocol.None {
				p.remove(c, t)
				c.o.Entered(Dead)
			}
			c.settled(t)
		}
	})
}

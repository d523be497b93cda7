package txn

import "millrace/protocol"

// What transactions hold of the heap is charged by estimate and bounded, since whoever reaches the
// broker can make transactional ids. What is loaded is charged and never refused; nor are markers,
// without which nothing would end. So they are counted when their partitions are added, against as much
// memory again: idle ids do not take their room.

// What things take beside their names.
const (
	transactionCost = 500
	topicCost       = 80
	partitionCost   = 4
	markerCost      = 260
)

// endRoom is what a record may grow by until its transaction has ended: the next producer id, the last epoch.
const endRoom = 32

// Memory is what transactions hold, by estimate, and what they may hold.
func (c *Coordinator) Memory() (held, most int64) { return int64(c.bytes), int64(c.o.Memory) }

// size is what a state holds beside the transactional id.
func (s *state) size() int {
	n := 0
	for i := range s.topics {
		n += topicCost + len(s.topics[i].name) + partitionCost*len(s.topics[i].parts)
	}
	return n
}

// weigh charges what t holds now.
func (c *Coordinator) weigh(t *transaction) {
	n := transactionCost + 2*len(t.id) + t.size()
	c.bytes += n - t.bytes
	t.bytes = n
	c.owe(t, t.partitions())
}

func (s *state) partitions() (n int) {
	for i := range s.topics {
		n += len(s.topics[i].parts)
	}
	return n
}

// owe notes how many markers the end of t will take.
func (c *Coordinator) owe(t *transaction, markers int) {
	c.owed += markers - t.owed
	t.owed = markers
}

// spare says whether so many bytes more may be held, for a new id or one that is there.
func (c *Coordinator) spare(n int, isNew bool) bool {
	most := c.allowance.Most(c.o.Memory, c.bytes, isNew)
	if c.bytes+n <= most {
		return true
	}
	c.warn("the memory for transactions is used up: new ones are refused", "held", c.bytes,
		"limit", c.o.Memory)
	return false
}

// fits says whether t may grow to next: in memory, and as one record, also at its end.
func (c *Coordinator) fits(t *transaction, next *state) protocol.Code {
	grows := next.size() - t.size()
	if grows <= 0 {
		return protocol.None
	}
	if !c.spare(grows, false) {
		return protocol.CoordinatorNotAvailable
	}
	if more := next.partitions() - t.partitions(); more > 0 && (c.owed+more)*markerCost > c.o.Memory {
		c.warn("open transactions have too many partitions: further ones wait", "partitions", c.owed,
			"limit", c.o.Memory/markerCost)
		return protocol.CoordinatorNotAvailable
	}
	if batchOverhead+recordOverhead+endRoom+len(t.id)+next.recordMax() > c.o.BatchMax() {
		return protocol.UnknownServerError
	}
	return protocol.None
}

// recordMax is an upper bound of a value's length.
func (s *state) recordMax() int {
	n := 100
	for i := range s.topics {
		n += 10 + len(s.topics[i].name) + 4*len(s.topics[i].parts)
	}
	return n
}

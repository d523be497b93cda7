package replica

import (
	"millrace/engine/peer"
	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/replication"
	"millrace/segment"
	"millrace/segment/compact"
)

// Kinds of messages.
const (
	kindWant = 1 + iota
	kindStop
	kindAck
	kindLimit
	kindAnswer
	kindRecords
	kindStart
	kindTooLarge // a want is over, for its next batch is larger than want.most
)

type want struct {
	number      uint64
	of          protocol.TopicPartition
	epoch       int32 // of the leader
	brokerEpoch int64 // of the follower
	replication.Want
	most int64 // bytes of batches that the follower takes in one message. 0: an older build, which does not say
}

func (m *want) fields(c *peer.Codec) {
	peer.Int(c, &m.number)
	c.Partition(&m.of.Topic, &m.of.Partition)
	peer.Int(c, &m.epoch)
	peer.Int(c, &m.brokerEpoch)
	peer.Int(c, &m.Next)
	peer.Int(c, &m.LastEpoch)
	peer.Int(c, &m.Committed)
	if c.More() {
		peer.Int(c, &m.most)
	}
}

type stop struct {
	number uint64
	cannot bool // it will not be back soon: its disk is full
}

func (m *stop) fields(c *peer.Codec) {
	peer.Int(c, &m.number)
	c.Bool(&m.cannot)
}

// start is where a follower's log begins.
type start struct {
	number uint64
	offset int64
}

func (m *start) fields(c *peer.Codec) {
	peer.Int(c, &m.number)
	peer.Int(c, &m.offset)
}

type answer struct {
	number uint64
	core   int32 // from 0 on: there is no verdict, that core is to be asked
	replication.Answer
}

func (m *answer) fields(c *peer.Codec) {
	peer.Int(c, &m.number)
	peer.Int(c, &m.core)
	peer.Int(c, &m.Verdict)
	peer.Int(c, &m.Epoch)
	peer.Int(c, &m.End)
}

// records has all batches between two offsets as its payload; perhaps none.
type records struct {
	number      uint64
	from, to    int64
	start, high int64
	sum         uint32
	counted     bool // by acks: it has something to store
	purge       compact.Purge
}

func (m *records) fields(c *peer.Codec) {
	peer.Int(c, &m.number)
	peer.Int(c, &m.from)
	peer.Int(c, &m.to)
	peer.Int(c, &m.start)
	peer.Int(c, &m.high)
	peer.Int(c, &m.sum)
	c.Bool(&m.counted)
	if c.More() {
		peer.Int(c, &m.purge.End)
		peer.Int(c, &m.purge.Version)
	}
}

// tell sends a message of one number.
func tell(l *peer.Link, kind uint8, n int64) {
	peer.Int(l.Begin(kind), &n)
	l.End(nil)
}

// uncovered is the part of a batch that its CRC leaves out, and that CRC.
const uncovered = 21

// seed begins the sum over those parts. With the partition in it, sound batches of another one do not pass.
func seed(l *segment.Log) uint32 { return bulk.CRC(uint32(l.TP.Partition), l.TP.Topic[:]) }

// sumUp completes a message by the batches that it is to carry, and says how many bytes those have. Their headers are
// copied to room. False: one could not be read.
func (m *records) sumUp(batches []segment.Extent, room *[batch.HeaderSize]byte) (size int, ok bool) {
	x, head := segment.ReadExtents(batches), batch.View(room[:])
	ok = arena.Guarded(func() {
		for x.Read(head) {
			n := max(int(head.WholeSize()), len(head))
			m.sum, m.to, size = bulk.CRC(m.sum, head[:uncovered]), head.NextOffset(), size+n
			x.Skip(n - len(head))
		}
	})
	return size, ok
}

// sound says whether a payload is whole batches in order, as the leader of that log has sent them, and where they
// begin.
func (m *records) sound(sum uint32, payload []byte) (first int64, ok bool) {
	first, next := m.from, int64(0)
	for len(payload) > 0 {
		v, rest, err := batch.Next(payload)
		if err != nil || !v.CheckCRC() || v.BaseOffset() < next || v.NextOffset() <= v.BaseOffset() {
			return 0, false
		}
		sum, payload = bulk.CRC(sum, v[:uncovered]), rest
		first, next = min(first, v.BaseOffset()), v.NextOffset()
	}
	return first, sum == m.sum && first >= 0 && max(next, m.from) <= m.to
}

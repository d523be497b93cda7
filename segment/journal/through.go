package journal

import "millrace/protocol/batch"

// ThroughLeast is the size from which on a batch can be written through: its header must not be in its last block.
const ThroughLeast = 2 * block

// AppendThrough is Append for a batch of so many bytes that the log, which is Storing, writes through to its segment.
// The entry, and every later one, waits until the log has Stored the batch's whole blocks, and is of kind Through then.
// If the log stops Storing before that it is an Append.
//
//hot:noalloc
func (j *Journal) AppendThrough(l *Log, e *Entry, size int, pos, end int64) Seq {
	j.staged++
	e.Total, e.Seq = uint32(size), j.staged
	j.enqueue(pending{log: l, e: *e, pos: pos, end: end, through: true})
	return e.Seq
}

// Waiting is how many bytes are not durable.
func (j *Journal) Waiting() int64 {
	n := j.unsent()
	if j.flying != nil {
		n += int64(j.padded)
	}
	return n
}

// rest is how many bytes of the batch lie behind its last whole block.
func (p *pending) rest() int { return int((int64(p.e.Pos) + int64(p.e.Total)) % block) }

// stored says that the segment has the others for good.
func (p *pending) stored() bool { return p.log.Stored >= p.pos+int64(p.e.Total)-int64(p.rest()) }

// mayStage says that there is an entry in the queue which waits for nothing but room.
func (j *Journal) mayStage() bool {
	if j.queue.Len() == 0 {
		return false
	}
	p := j.queue.Front()
	if p.through && !p.stored() {
		p.through = p.log.Storing && !p.log.dropped
		return !p.through
	}
	return true
}

// stageThrough puts the entry of a batch that is stored into the gathering commit. False: it does not fit.
func (j *Journal) stageThrough(p *pending) bool {
	g, e, size := j.gather, p.e, batch.HeaderSize+p.rest()
	if g.room-g.n < entryHeaderSize+size {
		return false
	}
	payload := g.mem[g.n+entryHeaderSize:][:size]
	copyFrom(p.log.Memory, p.pos, payload[:batch.HeaderSize])
	copyFrom(p.log.Memory, p.pos+int64(e.Total)-int64(p.rest()), payload[batch.HeaderSize:])
	j.stats.Through += uint64(e.Total) - uint64(p.rest())
	j.stats.Copied += uint64(size)
	e.Kind, e.flags, e.Total, e.length = Through, flagFirst, uint32(size), uint32(size)
	e.put(g.mem[g.n:], nil)
	g.add(size, true)
	return true
}

// SplitThrough takes the payload of such an entry apart: the header of its batch, and what lies behind the batch's last
// whole block. False: they do not fit each other.
func (e *Entry) SplitThrough(payload []byte) (header batch.View, rest []byte, ok bool) {
	if len(payload) < batch.HeaderSize {
		return nil, nil, false
	}
	header, rest = payload[:batch.HeaderSize], payload[batch.HeaderSize:]
	end := int64(e.Pos) + header.WholeSize()
	return header, rest, header.WholeSize() >= ThroughLeast && end <= maxEntry && end%block == int64(len(rest))
}

package hot

import "millrace/protocol"

// tagsAfter is how many bytes follow the last records of a flexible request: the empty tag buffers of partition, topic
// and request.
const tagsAfter = 3

// Batch says where the records of a Produce request go, and where they begin in its frame.
type Batch struct {
	Topic     ProduceTopic
	Partition int32
	At        int
}

// OnlyBatch reads the head of a frame that has size bytes in all, without its prefix. False: it is not a Produce for
// one partition that ends with its records, or the head is too short to tell.
func OnlyBatch(head []byte, size int) (b Batch, ok bool) {
	var h Header
	body, err := h.Parse(head)
	if err != nil || h.Key != protocol.Produce || !protocol.VersionsOf(protocol.Produce).Has(h.Version) {
		return b, false
	}
	r, flexible := reader{b: body}, protocol.Produce.IsFlexible(h.Version)
	r.nullableString(flexible)
	r.int16()
	r.int32()
	topics := r.count(flexible, 1)
	if h.Version >= 13 {
		b.Topic.ID = r.id()
	} else {
		b.Topic.Name = r.string(flexible)
	}
	b.Topic.Partitions = r.count(flexible, 1)
	b.Partition = r.int32()
	var rest int64
	if flexible {
		rest = int64(r.uvarint()) - 1 + tagsAfter
	} else {
		rest = int64(r.int32())
	}
	b.At = len(head) - r.left()
	return b, !r.bad && topics == 1 && b.Topic.Partitions == 1 && int64(b.At)+rest == int64(size)
}

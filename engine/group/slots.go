package group

// slots are those of one topic, by partition. Groups tend to have all partitions of a topic, so the low numbers are
// an array, which costs a commit fewer cache misses than a map. It grows with how many there are, never with a number.
type slots struct {
	topic string
	low   []*slot
	high  map[int32]*slot
	count int
}

// at is nil for a partition that has none, and of nil.
func (t *slots) at(partition int32) *slot {
	switch {
	case t == nil:
		return nil
	case t.isLow(partition):
		return t.low[partition]
	}
	return t.high[partition]
}

func (t *slots) isLow(partition int32) bool { return uint(partition) < uint(len(t.low)) }

// add makes the slot of a partition that has none.
func (t *slots) add(partition int32) *slot {
	if t.count++; t.count > len(t.low)/2 {
		low, high := t.low, t.high
		t.low, t.high = make([]*slot, 4*t.count), nil
		copy(t.low, low)
		for n, s := range high {
			t.set(n, s)
		}
	}
	s := new(slot)
	t.set(partition, s)
	return s
}

func (t *slots) set(partition int32, s *slot) {
	switch {
	case t.isLow(partition):
		t.low[partition] = s
	case t.high == nil:
		t.high = map[int32]*slot{partition: s}
	default:
		t.high[partition] = s
	}
}

func (t *slots) remove(partition int32) {
	t.count--
	if t.isLow(partition) {
		t.low[partition] = nil
	}
	delete(t.high, partition)
}

// all yields them in the order of their partitions.
func (t *slots) all(yield func(int32, *slot) bool) {
	for n, s := range t.low {
		if s != nil && !yield(int32(n), s) {
			return
		}
	}
	for _, n := range sortedKeys(t.high) {
		if !yield(n, t.high[n]) {
			return
		}
	}
}

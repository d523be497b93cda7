package producer

import (
	"hash/maphash"
	"slices"
)

// table has entries by producer id, at the indexes 0 … count−1. Unlike a map it gives memory back when they go, and
// among hundreds of partitions a search waits for memory twice, not five times.
type table struct {
	count   int32
	slots   []slot                 // a power of two of them, with linear probing
	entries []entry                // the first block, which grows: most partitions have few
	blocks  []*[blockEntries]entry // the others, which are never copied
}

type slot struct {
	hash  uint32
	entry int32 // index + 1; 0: the slot is free
}

const (
	// blockEntries about fill a size class of the allocator.
	blockEntries = 33
	leastSlots   = 4
)

// hashSeed is secret, for clients may choose their ids. Nothing is done in the order of slots.
var hashSeed = maphash.MakeSeed()

func hashOf(pid int64) uint32 { return uint32(maphash.Comparable(hashSeed, pid)) }

// at is valid until the next insert or remove.
func (t *table) at(i int32) *entry {
	if i < blockEntries {
		return &t.entries[i]
	}
	return &t.blocks[i/blockEntries-1][i%blockEntries]
}

func (t *table) wrap(k uint32) uint32 { return k & uint32(len(t.slots)-1) }

// probe is the slot of a producer, or a free one.
func (t *table) probe(pid int64) uint32 {
	h := hashOf(pid)
	for k := t.wrap(h); ; k = t.wrap(k + 1) {
		if s := t.slots[k]; s.entry == 0 || s.hash == h && t.at(s.entry-1).pid == pid {
			return k
		}
	}
}

func (t *table) find(pid int64) (i int32, known bool) {
	if t.count > 0 {
		i = t.slots[t.probe(pid)].entry
	}
	return i - 1, i > 0
}

// insert takes a producer that is not known.
func (t *table) insert(e *entry) int32 {
	i := t.count
	if i < blockEntries {
		t.entries = append(t.entries, entry{})
	} else if i%blockEntries == 0 {
		t.blocks = append(t.blocks, new([blockEntries]entry))
	}
	if t.count++; int(t.count)*4 > len(t.slots)*3 {
		t.resize(max(2*len(t.slots), leastSlots))
	}
	*t.at(i) = *e
	t.place(slot{hashOf(e.pid), i + 1})
	return i
}

func (t *table) place(s slot) {
	k := t.wrap(s.hash)
	for t.slots[k].entry != 0 {
		k = t.wrap(k + 1)
	}
	t.slots[k] = s
}

func (t *table) resize(slots int) {
	old := t.slots
	t.slots = make([]slot, slots)
	for _, s := range old {
		if s.entry != 0 {
			t.place(s)
		}
	}
}

// remove takes an entry out, and says whether the last one has moved to its index.
func (t *table) remove(i int32) (moved bool) {
	t.vacate(t.probe(t.at(i).pid))
	t.count--
	if moved = i < t.count; moved {
		*t.at(i) = *t.at(t.count)
		t.slots[t.probe(t.at(i).pid)].entry = i + 1
	}
	t.shrink()
	return moved
}

// vacate frees a slot. Those behind it move up whose search would end there (Knuth, TAOCP 6.4, algorithm R).
func (t *table) vacate(hole uint32) {
	for k := t.wrap(hole + 1); t.slots[k].entry != 0; k = t.wrap(k + 1) {
		if t.wrap(k-t.slots[k].hash) >= t.wrap(k-hole) {
			t.slots[hole], hole = t.slots[k], k
		}
	}
	t.slots[hole] = slot{}
}

// shrink gives up what was needed for one entry more.
func (t *table) shrink() {
	n := int(t.count)
	switch {
	case n == 0:
		*t = table{}
	case n < blockEntries:
		if t.entries, t.blocks = t.entries[:n], nil; n*4 < cap(t.entries) {
			t.entries = slices.Clone(t.entries)
		}
	case n%blockEntries == 0:
		t.blocks = slices.Delete(t.blocks, len(t.blocks)-1, len(t.blocks))
	}
	if n*4 < len(t.slots) {
		t.resize(len(t.slots) / 2)
	}
}

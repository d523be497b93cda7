package compact

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"millrace/internal/invariant"
	"millrace/protocol/batch"
)

// OffsetMap knows the last offset of every key it was told of. Keys are not kept: a
// hash of 16 bytes stands for each, of a kind for which nobody can find two equal ones,
// since equal hashes would lose a record.
type OffsetMap struct {
	mem    []byte
	slots  uint64
	used   int64
	most   int64
	latest int64

	some    [64]keyed // see next
	touched byte      // so that the compiler keeps its reads
}

// SlotSize is what one key takes: hash and offset + 1, 0 for an empty slot.
const SlotSize = hashSize + 8

const hashSize = 16

// NewOffsetMap uses mem, which must be zero, up to the share load of its slots.
func NewOffsetMap(mem []byte, load float64) *OffsetMap {
	slots := len(mem) / SlotSize
	invariant.Check(slots > 1)
	most := min(max(int64(float64(slots)*load), 1), int64(slots)-1) // one is empty: a search ends
	return &OffsetMap{mem: mem, slots: uint64(slots), most: most, latest: -1}
}

// keyHash stands for a key.
type keyHash [hashSize]byte

func hashOf(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:hashSize])
}

// keyed is what a round needs to know of a record.
type keyed struct {
	hash               keyHash
	offset             int64
	keyless, tombstone bool
}

// next reads the next few records; none at their end. The result is valid until the next call. Their slots are brought
// into the processor's cache together: one after the other, that wait was a third of a round.
func (m *OffsetMap) next(it *batch.Records) []keyed {
	some := m.some[:0]
	for len(some) < cap(some) && it.Next() {
		r := &it.Record
		some = append(some, keyed{hashOf(r.Key), r.Offset, r.Key == nil, r.Value == nil})
	}
	var sum byte
	for i := range some {
		at := m.home(&some[i].hash) * SlotSize
		sum += m.mem[at] + m.mem[at+SlotSize-1]
	}
	m.touched = sum
	return some
}

// home is the slot at which the search for a key begins.
func (m *OffsetMap) home(hash *keyHash) uint64 {
	i, _ := bits.Mul64(binary.LittleEndian.Uint64(hash[:]), m.slots)
	return i
}

// slot is where the key is, or the empty place where it would be.
func (m *OffsetMap) slot(hash *keyHash) []byte {
	for i := m.home(hash); ; {
		s := m.mem[i*SlotSize : (i+1)*SlotSize]
		if binary.LittleEndian.Uint64(s[hashSize:]) == 0 || keyHash(s) == *hash {
			return s
		}
		if i++; i == m.slots {
			i = 0
		}
	}
}

// put notes that a key occurs at offset. False: there is no room for another key.
func (m *OffsetMap) put(hash keyHash, offset int64) bool {
	s := m.slot(&hash)
	if binary.LittleEndian.Uint64(s[hashSize:]) == 0 {
		if m.used >= m.most {
			return false
		}
		m.used++
		copy(s, hash[:])
	}
	binary.LittleEndian.PutUint64(s[hashSize:], uint64(offset+1))
	return true
}

// get is the last offset of a key, −1 when it was not seen.
func (m *OffsetMap) get(hash keyHash) int64 {
	return int64(binary.LittleEndian.Uint64(m.slot(&hash)[hashSize:])) - 1
}

// Len is how many keys there are.
func (m *OffsetMap) Len() int64 { return m.used }

// Latest is the offset up to which all keys are known.
func (m *OffsetMap) Latest() int64 { return m.latest }

// Reached says that all keys up to offset are known.
func (m *OffsetMap) Reached(offset int64) { m.latest = max(m.latest, offset) }

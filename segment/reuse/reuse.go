package reuse

import (
	"math/bits"
	"time"

	"millrace/internal/clock"
)

// Mark is the time at which bytes were kept, in bytes that had been kept before.
type Mark int64

// Distances is what one core knows of its readers.
type Distances struct {
	// Most is how many bytes can be kept at all. Who comes later than that would find nothing in any case.
	Most int64

	kept   int64
	read   [64]int64 // bytes, by the length in bits of their distance
	halved clock.Instant
}

// halfLife is how long it takes until half of what readers did is forgotten.
const halfLife = time.Minute

// Keep counts bytes that were kept, and says when.
func (d *Distances) Keep(bytes int64) Mark {
	d.kept += bytes
	return Mark(d.kept)
}

// Read says that a reader came to bytes that were kept at a moment, whether they still are or not.
func (d *Distances) Read(at Mark, bytes int64) {
	if distance := max(d.kept-int64(at), 0); distance <= d.Most { // I3
		d.read[bits.Len64(uint64(distance))] += bytes
	}
}

// Worth is how much memory for kept data has lately been worth it, a power of two. 0: none.
func (d *Distances) Worth(now clock.Instant) int64 {
	for now >= d.halved.Add(halfLife) {
		if d.halved == 0 || now >= d.halved.Add(64*halfLife) {
			d.halved = now
			break
		}
		d.halved = d.halved.Add(halfLife)
		for i := range d.read {
			d.read[i] /= 2
		}
	}
	for i := len(d.read) - 2; i > 0; i-- {
		if d.read[i] >= 1<<i { // I2
			return 1 << i
		}
	}
	return 0
}

package beside

import (
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// denseBatches have indexes of several chunks.
const denseBatches = 40_000

// newDense has an entry in both indexes for each batch; the i-th has the time now+i.
func newDense(t *testing.T) *rig {
	r := newRig(t, 1)
	r.log.Interval = 0
	var b batch.Builder
	for i := range int64(denseBatches) {
		b.Reset(batch.Options{})
		b.Add(r.now+i, nil, nil, nil)
		v, err := b.Finish()
		r.ok(err)
		r.append(v)
	}
	r.write()
	return r
}

// A search begins less than a piece before its record, whichever chunk of the file is damaged, also of an active
// segment.
func TestTimesInChunks(t *testing.T) {
	for _, at := range []int64{-1, 7, chunkBytes - 1, chunkBytes, chunkBytes + 11, 2*chunkBytes + 6} {
		r := newDense(t)
		if at >= 0 {
			r.ok(r.disk.Flip(r.place.File(partdir.Times), at, 1))
		}
		l := r.loadFor(ForSearch)
		if (len(l.Broken) == 1) != (at >= 0) || l.Bytes() > denseBatches/10 {
			t.Errorf("damage at %d: %v, tables of %d bytes", at, l.Broken, l.Bytes())
		}
		for i := range int64(denseBatches) {
			from, ok := r.f.Time(&l.Tables, r.now+i)
			if from -= r.log.Base; !ok || from > i || r.at[i]-r.at[from] > checksum.PieceBytes {
				t.Fatalf("damage at %d: batch %d is looked for from %d on, %v", at, i, from, ok)
			}
		}
	}
}

// Only a consumer waits for the check of a large .index.
func TestLookupsLeaveTheIndex(t *testing.T) {
	r := newDense(t)
	r.ok(r.disk.Flip(r.place.File(partdir.Index), chunkBytes+3, 1))
	for p, want := range map[Purpose]int{ForConsumer: 1, ForLookup: 0, ForSearch: 0} {
		if l := r.loadFor(p); len(l.Broken) != want {
			t.Errorf("purpose %d: %v", p, l.Broken)
		}
	}
}

// Consumers go by the sums: a bad sector in .index does not fail them, and is no cause to rebuild anything.
func TestUnreadableIndex(t *testing.T) {
	r := newDense(t)
	read, bad := r.f.Reader(r.place.Dir, r.log), vfs.Rule{Calls: vfs.CallRead, Name: partdir.Index, Err: syscall.EIO}
	if l := read.Load(&r.owners, vfs.Faulty(r.disk, &bad), ForConsumer); l.Err != nil || l.Broken != nil || l.sums.Len() == 0 {
		t.Errorf("%v, %v", l.Err, l.Broken)
	}
}

package beside

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/durable"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

const (
	testRoot = "/data"
	interval = 2000
)

var endings = []string{partdir.Index, partdir.Times, partdir.Sums}

// rig is a segment that grows, with its files.
type rig struct {
	t      *testing.T
	rng    *rand.Rand
	disk   *vfs.Mem
	owners partdir.Owners
	place  partdir.Segment
	f      Files
	log    Log
	bytes  []byte
	at     []int64 // where batches begin,
	first  []int64 // and their offsets
	now    int64
}

func newRig(t *testing.T, seed uint64) *rig {
	id := checksum.ID{Topic: protocol.TopicID{7}, Partition: 3, Base: 5_000_000_000}
	r := &rig{t: t, rng: rand.New(rand.NewPCG(seed, 5)), disk: vfs.NewMem(seed), f: New(id), now: 1_700_000_000_000}
	r.log = Log{ID: id, End: id.Base, Interval: interval}
	r.place = partdir.Segment{Dir: partdir.Path(testRoot, "t", 3), Topic: id.Topic, Base: id.Base}
	r.ok(r.disk.MkdirAll(r.place.Dir))
	r.ok(r.disk.WriteFile(r.place.Dir+"/"+partdir.Metadata, []byte("version: 0\ntopic_id: "+id.Topic.String())))
	return r
}

func (r *rig) ok(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// grow appends batches, some of whose times go back.
func (r *rig) grow(batches int) {
	for range batches {
		var b batch.Builder
		b.Reset(batch.Options{})
		r.now += r.rng.Int64N(50) - 15
		for range 1 + r.rng.IntN(6) {
			b.Add(r.now, nil, make([]byte, r.rng.IntN(1500)), nil)
		}
		v, err := b.Finish()
		r.ok(err)
		r.append(v)
	}
}

func (r *rig) append(v batch.View) {
	v.Stamp(r.log.End, 1)
	r.f.Append(v, r.log.Size, r.log.Interval)
	r.at, r.first = append(r.at, r.log.Size), append(r.first, r.log.End)
	r.bytes = append(r.bytes, v...)
	r.log.Size, r.log.End = int64(len(r.bytes)), v.NextOffset()
}

// write is what a checkpoint does.
func (r *rig) write() (rec manifest.Segment) {
	r.t.Helper()
	r.ok(r.disk.WriteFile(r.place.File(partdir.Log), r.bytes))
	r.log.Written = r.log.Size
	rec.Sealed, rec.Finished = r.log.Sealed, r.log.Sealed
	w, lacking := r.f.Write(r.log, &rec)
	if lacking {
		t := durable.Task{Files: r.disk, Owners: &r.owners, Roots: []string{testRoot}, Workers: 1,
			Indexes: []durable.Change{w.Change(r.place)}}
		r.ok(t.Run())
		r.f.Written(&w)
	}
	return rec
}

// seal ends the segment.
func (r *rig) seal() {
	r.f.Seal(r.log.Size, r.log.End)
	r.log.Sealed = true
	r.write()
	r.log.Finished = true
}

// restart goes on with what a record has.
func (r *rig) restart() {
	r.t.Helper()
	var rec manifest.Segment
	r.f.Describe(&rec)
	pending := r.f.AppendPending(nil)
	r.f = Restore(r.log.ID, &rec)
	if !r.f.RestorePending(r.log, pending) {
		r.t.Fatal("what was pending is refused")
	}
}

func (r *rig) files() map[string][]byte {
	r.t.Helper()
	all := map[string][]byte{}
	for _, ending := range endings {
		b, err := r.disk.ReadFile(r.place.File(ending))
		r.ok(err)
		all[ending] = b
	}
	return all
}

func (r *rig) load() Loaded { return r.loadFor(ForConsumer) }

func (r *rig) loadFor(p Purpose) Loaded {
	r.t.Helper()
	read := r.f.Reader(r.place.Dir, r.log)
	l := read.Load(&r.owners, r.disk, p)
	r.ok(l.Err)
	return l
}

// same holds the files against those that are made of the whole log at once.
func (r *rig) same(what string) {
	r.t.Helper()
	got := r.files()
	for _, ending := range endings {
		r.ok(r.disk.Remove(r.place.File(ending)))
	}
	r.load()
	for ending, want := range r.files() {
		if !bytes.Equal(got[ending], want) {
			r.t.Fatalf("%s: %s has %d bytes, made at once %d", what, ending, len(got[ending]), len(want))
		}
	}
}

// lookups finds every batch, and its piece.
func (r *rig) lookups() {
	r.t.Helper()
	l := r.load()
	if len(l.Broken) > 0 {
		r.t.Fatal(l.Broken)
	}
	for i, at := range r.at {
		pos, exact, ok := r.f.Position(&l.Tables, r.first[i])
		if !ok || !exact || pos > at || at-pos > checksum.PieceBytes {
			r.t.Fatalf("the batch at %d is looked for at %d (%v, %v)", at, pos, exact, ok)
		}
		p, ok := r.f.Piece(&l.Tables, at, r.log.Size, r.log.End)
		if !ok || at < p.Begin || at >= p.End || checksum.Check(r.log.ID, p, r.bytes[p.Begin:p.End]) != "" {
			r.t.Fatalf("the batch at %d is in %+v, %v", at, p, ok)
		}
		if pos != p.Begin && at-pos > 3*interval+3*9500 { // its piece has to be read anyway
			r.t.Fatalf("the batch at %d of %+v is looked for at %d", at, p, pos)
		}
	}
	r.times()
}

// times looks for times: no record that is young enough lies before what is answered.
func (r *rig) times() {
	r.t.Helper()
	var tables Tables
	greatest, _ := r.f.MaxTime()
	for ts := greatest; len(r.at) > 0 && ts > 1_700_000_000_000; ts -= 1 + r.rng.Int64N(200) {
		from, ok := r.f.Time(&tables, ts)
		if !ok {
			tables = r.loadFor(ForSearch).Tables
			if from, ok = r.f.Time(&tables, ts); !ok {
				r.t.Fatalf("time %d has to be loaded again", ts)
			}
		}
		for i, at := range r.at {
			if v := batch.View(r.bytes[at:]); r.first[i]+int64(v.LastOffsetDelta()) < from && v.MaxTimestamp() >= ts {
				r.t.Fatalf("a record with time %d is at offset %d, looking begins at %d", ts, r.first[i], from)
			}
		}
	}
}

// TestPartsGiveTheWhole: however often it was written and restarted, the files are those of the log.
func TestPartsGiveTheWhole(t *testing.T) {
	for seed := range uint64(30) {
		r := newRig(t, seed)
		for range 60 {
			switch r.rng.IntN(4) {
			case 0:
				r.write()
			case 1:
				r.restart()
			default:
				r.grow(r.rng.IntN(12))
			}
		}
		r.lookups()
		r.seal()
		r.lookups()
		r.same("sealed")
		if w, lacking := r.f.Write(r.log, new(manifest.Segment)); lacking {
			t.Fatalf("they still lack %+v", w)
		}
	}
}

// TestGolden holds the rule of entries, and their form, against bytes worked out by hand.
func TestGolden(t *testing.T) {
	id := checksum.ID{Base: 100}
	f, pos := New(id), int64(0)
	for _, b := range []struct{ first, last, time, size int64 }{
		{100, 104, 50, 180},
		{105, 109, 70, 61},  // 180 bytes since the last entry: none
		{110, 110, 60, 150}, // 241 > 200: an entry
		{111, 112, 60, 70},
		{113, 113, 70, 61}, // 220 > 200: an entry, but time has not moved
		{114, 120, 80, 61},
	} {
		v := make(batch.View, b.size)
		binary.BigEndian.PutUint64(v, uint64(b.first))
		binary.BigEndian.PutUint32(v[8:], uint32(b.size-batch.LogOverhead))
		binary.BigEndian.PutUint32(v[23:], uint32(b.last-b.first))
		binary.BigEndian.PutUint64(v[35:], uint64(b.time))
		f.Append(v, pos, 200)
		pos += b.size
	}
	edits := f.Whole(id, &manifest.Segment{Size: pos, End: 121})
	offsets := []byte{0, 0, 0, 10, 0, 0, 0, 241, 0, 0, 0, 13, 0, 0, 1, 205}
	times := []byte{0, 0, 0, 0, 0, 0, 0, 70, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 80, 0, 0, 0, 20}
	if !bytes.Equal(edits[0].Data, offsets) {
		t.Errorf(".index %v", edits[0].Data)
	}
	if !bytes.Equal(edits[1].Data, times) {
		t.Errorf(".timeindex %v", edits[1].Data)
	}
}

// TestDamage: what stands beside a log is built anew, byte by byte as it was, when it is
// damaged or lost.
func TestDamage(t *testing.T) {
	for i, ending := range endings {
		for k := range 18 {
			n, p := k%6, Purpose(k/6)
			if ending == partdir.Times {
				p = ForSearch // nobody else reads it
			}
			r := newRig(t, uint64(20*i+k))
			r.grow(200)
			r.write()
			r.grow(30)
			r.seal()
			want := r.files()
			bad := bytes.Clone(want[ending])
			switch n {
			case 0:
				r.ok(r.disk.Remove(r.place.File(ending)))
			case 1:
				bad = bad[:len(bad)/2]
			default:
				bad[r.rng.IntN(len(bad)-checksum.TrailerSize*(i/2))] ^= 1 << r.rng.IntN(8)
			}
			if n > 0 {
				r.ok(r.disk.WriteFile(r.place.File(ending), bad))
			}
			l := r.loadFor(p)
			if len(l.Broken) != 1 || l.mended == nil || p == ForSearch && l.times == nil {
				t.Fatalf("%s, damage %d: %+v", ending, n, l)
			}
			for e, b := range r.files() {
				if !bytes.Equal(b, want[e]) {
					t.Fatalf("%s is not what it was", e)
				}
			}
			r.f.Mended(&l)
			r.lookups()
		}
	}
}

// TestDamagedLog: what is behind damage in the log itself is not believed.
func TestDamagedLog(t *testing.T) {
	r := newRig(t, 1)
	r.grow(300)
	r.seal()
	r.bytes[len(r.bytes)/2] ^= 8
	r.ok(r.disk.WriteFile(r.place.File(partdir.Log), r.bytes))
	r.ok(r.disk.Remove(r.place.File(partdir.Sums)))
	l := r.load()
	if l.mended != nil || len(l.Broken) != 2 || l.Broken[1].Pos > int64(len(r.bytes)/2) {
		t.Fatalf("%+v", l)
	}
	for i := range l.sums.Len() {
		p := l.sums.At(i)
		if rule := checksum.Check(r.log.ID, p, r.bytes[p.Begin:p.End]); rule != "" || p.End > l.Broken[1].Pos {
			t.Fatalf("%+v: %q, damage at %d", p, rule, l.Broken[1].Pos)
		}
	}
}

// TestCut: after a truncation the files are those of the shorter log. One time entry more may be
// there, which was made later of a batch that stays.
func TestCut(t *testing.T) {
	for seed := range uint64(60) {
		r := newRig(t, seed)
		r.grow(150)
		if seed%3 > 0 {
			r.write()
			r.grow(40)
		}
		if seed%5 == 0 {
			r.seal()
		}
		r.ok(r.disk.WriteFile(r.place.File(partdir.Log), r.bytes))
		n := r.rng.IntN(len(r.at))
		r.cut(n, seed%3 > 0 || seed%5 == 0)
		r.lookups()
		r.grow(int(seed % 50))
		r.seal()
		r.lookups()
		got := r.files()
		r.ok(r.disk.Remove(r.place.File(partdir.Index)))
		r.load()
		want := r.files()
		if more := len(got[partdir.Times]) - len(want[partdir.Times]); !bytes.Equal(got[partdir.Index], want[partdir.Index]) ||
			more < 0 || more > 12 {
			t.Fatalf("seed %d: .index has %d bytes of %d, .timeindex %d of %d", seed,
				len(got[partdir.Index]), len(want[partdir.Index]), len(got[partdir.Times]), len(want[partdir.Times]))
		}
	}
}

// cut leaves n batches.
func (r *rig) cut(n int, onDisk bool) {
	r.t.Helper()
	var rec manifest.Segment
	r.f.Describe(&rec)
	pending := r.f.AppendPending(nil)
	r.log.Sealed, r.log.Finished = false, false
	r.f = Restore(r.log.ID, &rec)
	again, err := r.f.Cut(r.disk, r.place.Dir, r.log, r.first[n], pending, onDisk)
	if err != nil {
		r.t.Fatal(err)
	}
	for i, at := range r.at[:n] {
		if at >= again.From {
			again.Append(r.bytes[at:r.at[i+1]], at, interval)
		}
	}
	r.bytes, r.log.Size, r.log.End = r.bytes[:r.at[n]], r.at[n], r.first[n]
	r.at, r.first = r.at[:n], r.first[:n]
}

// TestNoSums: a segment whose sums are unknown stays one until it is sealed, and gets them then.
func TestNoSums(t *testing.T) {
	r := newRig(t, 1)
	r.grow(10)
	rec := r.write()
	rec.Sums = -1
	r.f = Restore(r.log.ID, &rec)
	r.grow(50)
	r.restart()
	if _, ok := r.f.Piece(nil, r.at[55], r.log.Size, r.log.End); ok {
		t.Fatal("a sum from nowhere")
	}
	r.seal()
	if !r.f.Needed(true) {
		t.Fatal("nobody makes the sums")
	}
	l := r.load()
	r.f.Mended(&l)
	r.lookups()
}

// TestPendingIsChecked: what cannot be of the segment is refused, whatever it is.
func TestPendingIsChecked(t *testing.T) {
	r := newRig(t, 2)
	r.grow(60)
	pending := r.f.AppendPending(nil)
	var rec manifest.Segment
	r.f.Describe(&rec)
	for range 3000 {
		b := bytes.Clone(pending)
		b[r.rng.IntN(len(b))] ^= 1 << r.rng.IntN(8)
		f := Restore(r.log.ID, &rec)
		f.RestorePending(r.log, b[:len(b)-r.rng.IntN(2)])
	}
}

package readcache

import (
	"math/rand/v2"
	"testing"

	"millrace/internal/arena"
)

// sample: one byte of so many is looked at.
const sample = 512

// byteAt is what a file has at a position.
func byteAt(file int, pos int64) byte {
	return byte(uint64(pos+1) * uint64(file+7) * 0x9e3779b97f4a7c15 >> 56)
}

// TestReadersShare: readers that go over files at random, from anywhere, find the right bytes,
// whatever is read, given up or dropped meanwhile; and in the end no memory is held.
func TestReadersShare(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 1))
		pool := arena.New([]int64{4 << 20, 32 << 20}[seed%2])
		others := 3
		c := New(pool, func() bool { others--; return others > 0 })
		files := make([]File, 3)
		size := 1_000_000 + rng.Int64N(2_000_000)
		type read struct {
			buf  *Buf
			file int
		}
		var reads []read
		fill := func() { // one read ends
			i := rng.IntN(len(reads))
			r := reads[i]
			if c.Wants(r.buf) {
				pos, mem := r.buf.Missing(block << rng.IntN(6))
				for k := 0; k < len(mem); k += sample {
					mem[k] = byteAt(r.file, pos+int64(k))
				}
				if n := r.buf.Filled(len(mem)); n == 0 {
					t.Fatalf("seed %d: nothing came of %d bytes", seed, len(mem))
				}
				if !r.buf.Whole() {
					return
				}
			}
			reads = append(reads[:i], reads[i+1:]...)
		}
		for step := range 1000 {
			k := rng.IntN(len(files))
			f := &files[k]
			pos := rng.Int64N(size)
			need := min(size, pos+1+rng.Int64N(200_000))
			if rng.IntN(500) == 0 {
				c.Drop(f)
			}
			var pins []*Buf
			for at := pos; at < need; {
				b := f.At(at)
				if b == nil {
					b = c.Add(f, Want{Pos: at, Need: need, Wish: need + rng.Int64N(1<<20), Limit: size, Begun: at > pos,
						Ahead: rng.IntN(9) == 0 && c.MayReadAhead()})
					if b == nil {
						break // another time
					}
					reads = append(reads, read{b, k})
				}
				c.Use(b)
				pins = append(f.Pin(pins, pos, at), b.Pin())
				for !b.Has(need) {
					fill()
				}
				got, _ := b.From(at)
				for i := -at & (sample - 1); i < min(int64(len(got)), need-at); i += sample {
					if got[i] != byteAt(k, at+i) {
						t.Fatalf("seed %d step %d: file %d has another byte at %d", seed, step, k, at+i)
					}
				}
				at += int64(len(got))
			}
			Unpin(pins)
		}
		c.Close()
		for _, r := range reads {
			c.Wants(r.buf)
		}
		if pool.Held() != 0 || c.ahead != 0 {
			t.Fatalf("seed %d: %d bytes are held, %d count as read ahead", seed, pool.Held(), c.ahead)
		}
	}
}

// TestChecked: what was checked in a row is one range; elsewhere the newer one counts.
func TestChecked(t *testing.T) {
	var b Buf
	for _, c := range []struct{ pos, end, from, to int64 }{
		{100, 200, 100, 200}, {200, 300, 100, 300}, {50, 100, 50, 300}, {500, 600, 500, 600}, {0, 50, 0, 50},
	} {
		b.SetChecked(c.pos, c.end)
		if !b.Checked(c.from, c.to) || b.Checked(c.from-1, c.to) || b.Checked(c.from, c.to+1) {
			t.Fatalf("after %+v: %d to %d", c, b.from, b.to)
		}
	}
}

// However many partitions are read side by side, nearly every byte comes from the disk once.
func TestManyFilesAreReadOnce(t *testing.T) {
	const size, answer = 128 << 20, 256 << 10
	for _, n := range []int{2, 20, 100} {
		pool := arena.New(8 << 30)
		c := New(pool, func() bool { return false })
		files, read := make([]File, n), int64(0)
		for pos := int64(0); pos < size; pos += answer {
			for i := range files {
				b := files[i].At(pos)
				if b == nil {
					b = c.Add(&files[i], Want{Pos: pos, Need: pos + 1, Wish: size, Limit: size})
					read += b.Filled(size)
				}
				c.Use(b)
				c.Given(&files[i], pos, pos+answer)
			}
		}
		if times := float64(read) / float64(n*size); times > 1.05 || c.bytes > least+int64(2*n)<<20 {
			t.Errorf("%d files are read %.2f times, with %d MiB", n, times, c.bytes>>20)
		}
		pool.Abandon()
	}
}

// Passes over the same files make the cache grow if it can hold them, and else not: the oldest buffers go first, so
// that none would last until the next pass.
func TestGrowsOnlyWhereThatServes(t *testing.T) {
	const most = 256 << 20
	for name, k := range map[string]struct {
		files  int
		size   int64
		served bool
	}{
		"small files":           {200, 500 << 10, true},
		"too many small files":  {1000, 300 << 10, false},
		"large files":           {4, 25 << 20, true},
		"files that are larger": {4, 75<<20 + 300<<10, false},
	} {
		pool := arena.New(share * most)
		c := New(pool, func() bool { return false })
		files, read := make([]File, k.files), int64(0)
		for range 6 {
			read = 0
			for i := range files {
				for f, pos := &files[i], int64(0); pos < k.size; {
					c.Turn(1)
					b := f.At(pos)
					if b == nil {
						b = c.Add(f, Want{Pos: pos, Need: pos + 1, Wish: k.size, Limit: k.size})
						read += b.Filled(arena.MaxSize)
					}
					c.Use(b)
					c.Given(f, pos, b.End())
					pos = b.End()
				}
			}
		}
		if served, grown := read == 0, c.bytes > least; served != k.served || grown != k.served {
			t.Errorf("%s: the last pass read %d MiB, beside a cache of %d MiB", name, read>>20, c.bytes>>20)
		}
		pool.Abandon()
	}
}

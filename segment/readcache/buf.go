package readcache

import (
	"sort"

	"millrace/internal/arena"
	"millrace/internal/list"
	"millrace/segment/reuse"
)

// Buf is a run of a file's bytes. They come in slices, and serve readers as they come.
type Buf struct {
	file *File
	mem  *arena.Buf // nil: a window that is being filled
	pos  int64      // of the first byte in the file, a multiple of 4096
	end  int64      // of its bytes
	have int64      // bytes below are there

	// The bytes in [from, to) were checked. What a reader gets has to be held against its
	// sums once after it came from the disk, and that is all: memory does not rot as disks do, and
	// hashing costs more than all else that a cold read does (40 % of its CPU). One range is
	// enough, since readers go forward; who jumps about checks again.
	from, to int64

	given int64 // readers have got bytes up to here

	filling bool // a read of it is wanted, or in flight
	ahead   bool // nobody has asked for it yet
	gone    bool // given up
	pins    int  // of readers that wait for it, or for more of a batch that begins in it
	use     list.Elem[Buf]

	window
}

// File is what is in memory of one file: buffers by position, and what was.
type File struct {
	bufs    []*Buf // they may overlap
	longest int64  // bytes that one of them ever had
	past    []past // by pieces of pastPiece
	read    int64  // when a reader last got some of it, by Cache.loaded
}

// past is what is known of a piece that was read into memory.
type past struct {
	read int64 // when a reader last came to its end, by Cache.loaded; 0: never
	// The buffer that was last given up had [from, to) of it; no reader had come to what lay behind given.
	from, given, to int32
	windows         uint8 // that were made for it; the count stops at its end
	gone            reuse.Mark

	sought, soughtSince int64 // bytes that were read for who had jumped there; from when on, by Cache.loaded
}

const pastPiece = 1 << 20

// WasRead says whether a reader has got what lies at pos before, as far as is known.
func (f *File) WasRead(pos int64) bool {
	i := int(pos / pastPiece)
	return i < len(f.past) && f.past[i].read > 0
}

// ComesAgain says that only the page cache would serve who wants what lies at pos: since it was last read more has come
// from the disk than buffers can hold.
func (c *Cache) ComesAgain(f *File, pos int64) bool {
	return c.ReadLately(f, pos) && c.loaded-f.past[pos/pastPiece].read > c.limit()/2
}

// lately says that since then, by Cache.loaded, no more has come from the disk than the core's memory could hold. That
// stands for the page cache's room.
func (c *Cache) lately(then int64) bool { return c.loaded-then <= c.pool.Budget() }

// ReadLately says that the page cache could still have what lies at pos, had it been read through it.
func (c *Cache) ReadLately(f *File, pos int64) bool {
	return f.WasRead(pos) && c.lately(f.past[pos/pastPiece].read)
}

// Sought counts n bytes at pos that are wanted by who has jumped there. True: as many were as a window would have
// brought there, and in less time than the page cache keeps one.
func (c *Cache) Sought(f *File, pos, n int64) bool {
	f.remember(int(pos / pastPiece))
	p := &f.past[pos/pastPiece]
	if p.sought == 0 || !c.lately(p.soughtSince) {
		p.sought, p.soughtSince = 0, c.loaded
	}
	if p.sought += n; p.sought <= pastPiece {
		return false
	}
	p.sought = 0 // if the kernel does not keep it, the next has to be earned too
	return true
}

// InReach says that the page cache could still have what was last read of a file.
func (c *Cache) InReach(f *File) bool { return c.lately(f.read) }

// Given notes that a reader has got [from, to) of a file.
func (c *Cache) Given(f *File, from, to int64) {
	f.read = max(c.loaded, 1)
	f.remember(int(to / pastPiece))
	for i := from / pastPiece; i < to/pastPiece; i++ {
		f.past[i].read = f.read
	}
	for i := f.after(to-1) - 1; i >= 0 && f.bufs[i].end > from; i-- {
		b := f.bufs[i]
		b.given = max(b.given, min(to, b.end))
	}
}

// remember makes room for the past of pieces up to that one.
func (f *File) remember(piece int) {
	for len(f.past) <= piece {
		f.past = append(f.past, past{})
	}
}

// added notes that bytes are read, and what it would have been worth to have them still.
func (f *File) added(c *Cache, pos, size int64) {
	f.remember(int(pos / pastPiece))
	p, at := &f.past[pos/pastPiece], pos%pastPiece
	// Reads that follow one another share a block, or what is checked together: that is no reason to keep either.
	mostly := func(from int32) bool { return 2*(min(at+size, int64(p.to))-max(at, int64(from))) > size }
	if mostly(p.given) {
		c.lacked = min(c.lacked+size, c.limit())
	} else {
		c.lacked = max(c.lacked-size/lackedFades, 0)
	}
	if mostly(p.from) {
		c.reuse.Read(p.gone, size)
	}
}

func (f *File) dropped(c *Cache, b *Buf) {
	p, begin := &f.past[b.pos/pastPiece], b.pos-b.pos%pastPiece
	p.from, p.given, p.to = int32(b.pos-begin), int32(max(b.given, b.pos)-begin), int32(b.end-begin)
	p.gone = c.reuse.Keep(int64(len(b.mem.Mem)))
}

// after is the index of the first buffer that begins behind pos.
func (f *File) after(pos int64) int {
	return sort.Search(len(f.bufs), func(i int) bool { return f.bufs[i].pos > pos })
}

// near are the buffers that begin below to, and may reach beyond from. A file has hundreds of windows.
func (f *File) near(from, to int64) []*Buf {
	end := f.after(to - 1)
	i := end
	for i > 0 && f.bufs[i-1].pos+f.longest > from {
		i--
	}
	return f.bufs[i:end]
}

func (f *File) insert(b *Buf) {
	f.longest = max(f.longest, b.end-b.pos)
	i := f.after(b.pos)
	f.bufs = append(f.bufs, nil)
	copy(f.bufs[i+1:], f.bufs[i:])
	f.bufs[i] = b
}

func (f *File) remove(b *Buf) {
	for i, x := range f.bufs {
		if x == b {
			f.bufs = append(f.bufs[:i], f.bufs[i+1:]...)
			return
		}
	}
}

// At is the buffer for a position, though the bytes may yet have to come. nil: none.
func (f *File) At(pos int64) *Buf {
	for _, b := range f.near(pos, pos+1) {
		if pos < b.end {
			return b
		}
	}
	return nil
}

// Busy says that a buffer of the file is being filled, or waited for.
func (f *File) Busy() bool {
	for _, b := range f.bufs {
		if b.filling || b.pins > 0 {
			return true
		}
	}
	return false
}

// Pin keeps the buffers that have bytes of [from, to) until Unpin. It appends them to dst.
func (f *File) Pin(dst []*Buf, from, to int64) []*Buf {
	for _, x := range f.near(from, to) {
		if x.end > from {
			dst = append(dst, x.Pin())
		}
	}
	return dst
}

// Pin keeps it until Unpin.
func (b *Buf) Pin() *Buf {
	b.pins++
	return b
}

// Unpin ends what Pin began.
func Unpin(bufs []*Buf) {
	for _, b := range bufs {
		if b.pins--; b.pins == 0 {
			b.looks = 0
		}
	}
}

// End is where its bytes end in the file.
func (b *Buf) End() int64 { return b.end }

// From is what is there of its bytes from pos on, and the memory that they lie in.
func (b *Buf) From(pos int64) ([]byte, *arena.Buf) {
	if pos >= b.have {
		return nil, nil
	}
	return b.mem.Mem[pos-b.pos : b.have-b.pos], b.mem
}

// Has says that its bytes below pos are there, as far as they are its own, or that they never will be.
func (b *Buf) Has(pos int64) bool { return b.gone || b.have >= min(pos, b.end) }

// Missing is where the next read of it goes, at most n bytes.
func (b *Buf) Missing(n int) (pos int64, mem []byte) {
	k := min(int64(n), ceil(b.end)-b.have)
	return b.have, b.mem.Mem[b.have-b.pos:][:k]
}

// Filled takes what a read of Missing brought. n is how many bytes count: 0 when the file is
// shorter than it should be.
func (b *Buf) Filled(read int) (n int64) {
	n = int64(read)
	if b.have+n >= b.end {
		n, b.filling = b.end-b.have, false
	} else {
		n = floor(n) // O_DIRECT goes on at a whole block only
	}
	b.have += n
	return n
}

// Whole says that nothing of it is missing.
func (b *Buf) Whole() bool { return !b.filling }

// Checked says that its bytes in [pos, end) were found to be right since they were read.
func (b *Buf) Checked(pos, end int64) bool { return b.from <= pos && end <= b.to }

// SetChecked remembers that they are.
func (b *Buf) SetChecked(pos, end int64) {
	if pos <= b.to && b.from <= end {
		pos, end = min(pos, b.from), max(end, b.to)
	} // else elsewhere: the newer one will be wanted again
	b.from, b.to = pos, end
}

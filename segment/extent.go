package segment

import "millrace/internal/arena"

// Extent is a piece of memory of whole batches' bytes; several follow one another.
// A reference on Buf is held for the reader, who gives it back to the core's pool.
// Those of a Result may be borrowed from the page cache: they are read by the kernel, or within arena.Guarded.
type Extent struct {
	Buf *arena.Buf
	Mem []byte
}

// Size is how many bytes extents have.
func Size(exts []Extent) (n int) {
	for _, e := range exts {
		n += len(e.Mem)
	}
	return n
}

// Release gives the references of extents back.
func Release(pool *arena.Pool, exts []Extent) {
	for _, e := range exts {
		pool.Release(e.Buf)
	}
}

// ExtentReader goes through the bytes of extents. Each call takes fewer than it is asked for only at their end.
type ExtentReader struct {
	at   Extent // what is left of the one at hand
	more []Extent
}

// ReadExtents begins with the first.
func ReadExtents(exts []Extent) ExtentReader { return ExtentReader{more: exts} }

// piece takes up to n bytes that lie together.
func (x *ExtentReader) piece(n int) (b []byte) {
	for len(x.at.Mem) == 0 && len(x.more) > 0 {
		x.at, x.more = x.more[0], x.more[1:]
	}
	n = min(n, len(x.at.Mem))
	b, x.at.Mem = x.at.Mem[:n], x.at.Mem[n:]
	return b
}

// Skip passes n bytes without touching them.
func (x *ExtentReader) Skip(n int) {
	for b := x.piece(n); len(b) > 0; b = x.piece(n) {
		n -= len(b)
	}
}

// Read fills dst, and says whether there was so much.
func (x *ExtentReader) Read(dst []byte) bool {
	for b := x.piece(len(dst)); len(b) > 0; b = x.piece(len(dst)) {
		dst = dst[copy(dst, b):]
	}
	return len(dst) == 0
}

// Hold appends n bytes as extents, with a reference on each.
func (x *ExtentReader) Hold(dst []Extent, n int) []Extent {
	for b := x.piece(n); len(b) > 0; b = x.piece(n) {
		x.at.Buf.Hold()
		dst, n = append(dst, Extent{Buf: x.at.Buf, Mem: b}), n-len(b)
	}
	return dst
}

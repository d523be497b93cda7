package readcache

import (
	"math"
	"time"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/internal/vfs"
)

// window is a buffer in the kernel's page cache. It takes nothing of the core's memory, but the kernel
// may take it back: so somebody looks before it is used, and what was checked holds no longer if it was.
type window struct {
	is     bool
	looked clock.Instant // when it was there
	looks  int           // since it was pinned
	lost   int           // times in a row that it was taken back
	before int           // windows that its bytes had
	passed bool          // a reader has come to its end

	early list.Elem[Buf] // in windows.early,
	until clock.Instant  // at most so long

	sums   bulk.Sums // so that the check of its batches need not read it once more
	summed clock.Instant
}

// windows are those of a core.
type windows struct {
	all   list.List[Buf] // least recently used first
	early list.List[Buf] // those that are read ahead, oldest first
	count int
}

// aheadLasts is how long a window counts as read ahead. Nothing evicts one whose reader has stopped, and a few such
// would leave no room for reading ahead of any other.
const aheadLasts = 5 * time.Second

// mostWindows bounds how many a core remembers, not what the kernel keeps.
const mostWindows = 1 << 15

// AddWindow makes a window for what is wanted, of so many bytes at most, still empty.
func (c *Cache) AddWindow(f *File, size int64, w Want) *Buf {
	for b := c.windows.all.First(); b != nil && c.windows.count >= mostWindows; b = c.windows.all.First() {
		if b.filling || b.pins > 0 {
			break
		}
		c.drop(b)
	}
	at := w.Pos - w.Pos%size
	b := c.enter(Buf{file: f, pos: at, end: min(at+size, w.Limit), have: at, filling: true, ahead: w.Ahead,
		window: window{is: true, before: f.countWindow(at)}})
	c.windows.all.Push(b, &b.use)
	if c.windows.count++; b.ahead {
		b.until = c.now.Add(aheadLasts)
		c.windows.early.Push(b, &b.early)
	}
	return b
}

// countWindow notes that a window is made at pos, and says how many there were before.
func (f *File) countWindow(pos int64) int {
	f.remember(int(pos / pastPiece))
	p := &f.past[pos/pastPiece]
	before := p.windows
	p.windows = min(before, math.MaxUint8-1) + 1
	return int(before)
}

// Before is how often the bytes of a window had one that was given up.
func (b *Buf) Before() int { return b.before }

// IsWindow says that it is one, and no buffer of memory.
func (b *Buf) IsWindow() bool { return b.is }

// Window is which bytes of the file a window has.
func (b *Buf) Window() (off, n int64) { return b.pos, b.end - b.pos }

// Passed says that a reader has come to a position, and whether that is the first one to reach the end of this
// window: unless others come, nobody needs it any more.
func (b *Buf) Passed(pos int64) (mem []byte, first bool) {
	if !b.is || b.filling || b.passed || pos < b.end {
		return nil, false
	}
	b.passed, b.sums = true, nil
	return b.mem.Mem, true
}

// Retire takes the window at pos out of use until Cache.Fail, if a reader has left it and nobody has any of its bytes:
// then mem may be given to the kernel. nil: it stays.
func (f *File) Retire(pos int64) (b *Buf, mem []byte) {
	if b = f.At(pos); b == nil || !b.passed || b.filling || b.pins > 0 || b.mem.Refs() > 1 {
		return nil, nil
	}
	b.have, b.filling = b.pos, true
	return b, b.mem.Mem
}

// Rested says that the window was filled a while ago.
func (b *Buf) Rested(now clock.Instant) bool { return now > b.summed.Add(sumsLast) }

// Lost is how often in a row the kernel took the window back.
func (b *Buf) Lost() int { return b.lost }

// Mapped takes the memory of a window that was filled, and the sums that were taken of it then.
func (b *Buf) Mapped(mem *arena.Buf, sums bulk.Sums, now clock.Instant) {
	b.mem, b.sums, b.summed = mem, sums, now
	b.show(now)
}

// sumsLast is how long a window's sums stand for its bytes, which is long enough for the reader that it was filled for.
// No look finds out that a stranger wrote to a file that is still written to.
const sumsLast = 2 * time.Second

// show ends what Hide began.
func (b *Buf) show(now clock.Instant) {
	b.have, b.filling, b.looked = b.end, false, now
	if b.Rested(now) {
		b.sums = nil
	}
}

// CRC carries a CRC-32C on over some of its bytes, which lie at pos.
func (b *Buf) CRC(sum uint32, pos int64, part []byte) uint32 {
	return b.sums.CRC(sum, part, int(pos-b.pos))
}

// A look at a pinned window lasts so many times longer, and twice that after each further one: however long a reading
// waits for its turn, it comes to find all windows of its batch believed at once.
const pinnedLasts, mostDoubled = 4, 16

// Hide takes a window out of use until Looked, if the last look is too old: then mem is where to look.
func (b *Buf) Hide(now clock.Instant) (mem []byte, hidden bool) {
	lasts := vfs.LookLasts
	if b.pins > 0 {
		lasts *= pinnedLasts << min(b.looks, mostDoubled)
	}
	if !b.is || b.filling || now <= b.looked.Add(lasts) {
		return nil, false
	}
	if b.pins > 0 {
		b.looks++
	}
	b.have, b.filling = b.pos, true
	return b.mem.Mem, true
}

// Looked says whether the kernel still has what was in a hidden window. If not, it is to be filled again.
func (c *Cache) Looked(b *Buf, here bool, now clock.Instant) {
	if here {
		b.lost = 0
		b.show(now)
		return
	}
	c.pool.Release(b.mem)
	b.mem, b.from, b.to = nil, 0, 0
	b.lost++
}

func (w *windows) remove(b *Buf) {
	w.all.Remove(&b.use)
	w.count--
}

func (w *windows) close(pool *arena.Pool) {
	for b := w.all.First(); b != nil; b = b.use.Next() {
		if b.mem != nil {
			pool.Release(b.mem)
		}
	}
	*w = windows{}
}

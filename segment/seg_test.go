package segment

import (
	"testing"

	"millrace/internal/vfs"
)

// A file grows by whole windows, wherever a start found it, and is never much longer than is needed.
func TestFilesGrowByWindows(t *testing.T) {
	const size = 1<<30 + 5*vfs.BlockSize
	for _, c := range []struct{ alloc, write int64 }{{0, 4 << 10}, {0, 992 << 10}, {0, 5300 << 10}, {77_824_000, 1 << 20}} {
		g := &seg{log: &Log{}}
		g.log.cfg.SegmentBytes, g.alloc = size, c.alloc
		for steps := 0; g.alloc < size; steps++ {
			need := g.alloc + c.write
			wish := g.wish(need, firstAlloc)
			odd := wish > vfs.PageWindow && wish < size && wish%vfs.PageWindow != 0
			if odd || wish < need || wish > max(2*need, firstAlloc) || wish > max(size, need) || steps > 30 {
				t.Fatalf("%+v, step %d: from %d to %d, where %d are needed", c, steps, g.alloc, wish, need)
			}
			g.alloc = wish
		}
	}
}

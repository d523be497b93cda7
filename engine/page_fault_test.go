package engine

import (
	"testing"
	"time"

	"millrace/internal/arena/arenatest"
	"millrace/internal/vfs"
	"millrace/segment"
)

// faulting lets the cold reads that begin starts succeed, and their memory fault behind so many bytes: the kernel has
// taken the pages back, and the disk has failed.
func (r *rig) faulting(sound int, begin func()) {
	r.fs.SetPages(vfs.NoPages) // only the ring's reads can be held
	r.unread = true
	begin()
	results, held := r.cores[0].results, 0
	for id, w := range results {
		then := w.fn
		w.fn = func(c *Core, got segment.Result) {
			e := got.Extents[0]
			pages := arenatest.Faulty(r.t, e.Mem, sound)
			got.Extents[0] = segment.Extent{Buf: c.pool.Borrow(pages, func() { held-- }), Mem: pages}
			c.pool.Release(e.Buf)
			then(c, got)
		}
		results[id] = w
		held++
	}
	if r.release(); held != 0 {
		r.t.Error("the pages were not given back")
	}
}

func TestPageFaultsUnderAShareConsumer(t *testing.T) {
	r, _, _ := coldRig(t, 1)
	a := newShareClient(r, 0, "a", r.cores[0].topics.byName["t"].meta.ID)
	r.beginShares(a.topic, 1)
	r.elapse(time.Second) // nobody writes
	r.faulting(10, func() { r.write(a.fd, formatter.AppendRequest(nil, a.request(0, 0), 42)) })
	a.wants("0: 56 0", a.told(r.answer(a.fd, a.request(0))))
	a.wants("0: 0-0 1", a.fetch(0))
}

func TestPageFaultsUnderACoordinator(t *testing.T) {
	r, _, _ := coldRig(t, 1)
	failed := false
	r.faulting(1000, func() {
		r.cores[0].inbox.Post(func(c *Core) {
			local{c, c.topics.byName["t"].parts[0].part}.Read(0, 1, func(b []byte, ok bool) { failed = !ok && b == nil })
		})
		r.run()
	})
	if !failed {
		t.Error("the read did not fail")
	}
}

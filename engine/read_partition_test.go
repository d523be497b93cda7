package engine

import (
	"strings"
	"testing"
)

// A fetch that got nothing because readers held their share is served when a new one would be. Memory is not short any
// more then, so nobody is made to let go of the rest.
func TestBlockedReadsGoOn(t *testing.T) {
	r := newRig(t, 1)
	c := r.cores[0]
	r.create("t", 1)
	r.ask(r.connect(0), produceRequest("t", 0, records(1, strings.Repeat("v", 2*smallAnswer))))
	for range 2 { // the second time is too soon after the first
		c.reads.pinned = c.pinMax() // as if readers held it
		fd, req := r.connect(0), fetchRequest("t", 0, 0, 1<<30)
		if r.write(fd, formatter.AppendRequest(nil, req, 42)); len(r.ends[fd].got) > 0 {
			t.Fatal("answered beyond the readers' share")
		}
		c.reads.pinned--
		end := r.now.Mono + 2*unblockPause
		for r.run(); len(r.ends[fd].got) == 0 && r.outs[0].Next <= end; r.run() {
			r.now.Mono = r.outs[0].Next
		}
		if p := onePart(t, r.answer(fd, req)); len(p.RecordBatches) == 0 {
			t.Fatal("answered without records")
		}
	}
	c.reads.pinned = 0
}

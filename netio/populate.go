package netio

import (
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"millrace/internal/queue"
)

// populators is how many OpPopulate of a ring wait for the disk at a time: writers need it, too.
const populators = 2

// populator does OpPopulate for both engines. Mostly there is nothing to do; else memory is short, and that it
// allocates does not count beside the disk.
type populator struct {
	turns  chan struct{}
	ended  sync.WaitGroup
	closed atomic.Bool
	done   outbox[Completion]
}

// start begins an op, or says that it is done.
func (p *populator) start(m Mapped, op *Op, w *waker) (done bool) {
	vec := pieces(op.Vec)
	for len(vec) > 0 && (m == nil || m.Resident(vec[0].base)) {
		vec = vec[1:]
	}
	if len(vec) == 0 {
		return true
	}
	if p.turns == nil {
		p.turns = make(chan struct{}, populators)
	}
	tag, rest := op.Tag, slices.Clone(vec)
	p.ended.Go(func() { p.done.put(Completion{Tag: tag, Res: p.populate(m, rest)}, w) })
	return false
}

func (p *populator) populate(m Mapped, vec []iovec) (res int32) {
	p.turns <- struct{}{}
	defer func() { <-p.turns }()
	for _, v := range vec {
		if p.closed.Load() || m.Populate(v.base) != nil {
			return -int32(unix.EIO)
		}
	}
	return 0
}

// take moves the completions that there are.
func (p *populator) take(to *queue.Queue[Completion]) {
	for _, c := range p.done.take() {
		to.Push(c)
	}
}

// close waits for what has begun.
func (p *populator) close() {
	p.closed.Store(true)
	p.ended.Wait()
}

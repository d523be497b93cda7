package netio

import (
	"sync"
	"sync/atomic"
)

// outbox is where a ring's helpers leave their results. While it is empty, a look costs the ring one load.
type outbox[T any] struct {
	mu    sync.Mutex
	done  []T
	some  atomic.Bool // done is not empty
	taken []T         // the ring's side of done: both are used again and again
}

// put wakes the ring.
func (o *outbox[T]) put(result T, w *waker) {
	o.mu.Lock()
	o.done = append(o.done, result)
	o.some.Store(true)
	o.mu.Unlock()
	w.wake()
}

// take returns what is done; the slice is valid until the next call.
func (o *outbox[T]) take() []T {
	if !o.some.Load() {
		return nil
	}
	o.mu.Lock()
	o.some.Store(false)
	o.done, o.taken = o.taken[:0], o.done
	o.mu.Unlock()
	return o.taken
}

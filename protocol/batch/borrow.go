package batch

import (
	"errors"
	"runtime"
	"sync"
	"time"

	"millrace/internal/arena"
)

// What clients send is inflated into memory that is used again. Buffers that double and wait for the collector would
// take several times the limit, and the first touch of memory costs more than inflating does.

const (
	// UsualInflated is more bytes than the records of nearly all honest batches become.
	UsualInflated = 4 << 20
	// largeIdle is how long the memory for larger ones is kept.
	largeIdle = 5 * time.Second
)

var smallBuffers = sync.Pool{New: func() any { return new([UsualInflated + 1]byte) }}

// largeBuffers are few: that bounds the memory and the processors that bombs take.
var largeBuffers = sync.OnceValue(func() chan *largeBuffer {
	all := make(chan *largeBuffer, max(1, runtime.NumCPU()/4))
	for range cap(all) {
		all <- new(largeBuffer)
	}
	return all
})

// largeBuffer lies off the heap.
type largeBuffer struct {
	used  sync.Mutex
	mem   []byte
	unmap func()
	idle  *time.Timer
}

// BorrowInflated is Inflate into memory that is valid until free is called, which is due after an error, too. Beyond
// UsualInflated it waits for its turn. Of LZ4 it takes one frame as Kafka reads it, where the library would take more.
func (v View) BorrowInflated(limit int) (plain []byte, free func(), err error) {
	if v.Codec() == None {
		plain, err = v.Inflate(nil, limit)
		return plain, func() {}, err
	}
	if v.Codec() == LZ4 {
		if _, whole := frameLZ4(v.RecordBytes(), false); !whole {
			return nil, func() {}, ErrInflate
		}
	}
	small, most := smallBuffers.Get().(*[UsualInflated + 1]byte), min(limit, UsualInflated)
	if plain, err = v.Inflate(small[:0:most+1], most); !errors.Is(err, ErrTooBig) || limit == most {
		return plain, func() { smallBuffers.Put(small) }, err
	}
	smallBuffers.Put(small)
	large := <-largeBuffers()
	large.used.Lock()
	if len(large.mem) <= limit {
		large.drop()
		large.mem, large.unmap = arena.Alone(limit + 1)
	}
	plain, err = v.Inflate(large.mem[:0:limit+1], limit)
	return plain, large.free, err
}

func (b *largeBuffer) free() {
	if b.idle == nil {
		b.idle = time.AfterFunc(largeIdle, b.expire)
	}
	b.idle.Reset(largeIdle)
	b.used.Unlock()
	largeBuffers() <- b
}

func (b *largeBuffer) expire() {
	if b.used.TryLock() {
		defer b.used.Unlock()
		b.drop()
	}
}

func (b *largeBuffer) drop() {
	if b.mem != nil {
		b.unmap()
		b.mem = nil
	}
}

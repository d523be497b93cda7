package engine

import (
	"sync"
	"sync/atomic"

	"millrace/engine/conn"
	"millrace/netio"
)

// queueSlots is the size of one single-producer queue between two cores. What does not
// fit waits with the sender, whose requests in flight bound it.
const queueSlots = 512

// message is what one core tells another.
type message struct {
	kind    messageKind
	number  int32 // as its kind says
	conn    *conn.Newcomer
	call    func(c *Core)
	produce *produceSub
	read    *readSub
}

type messageKind uint8

const (
	msgCall         messageKind = iota // run call on the receiver
	msgConn                            // a new connection
	msgProduce                         // append the parts of produce that are the receiver's
	msgProduced                        // they are durable
	msgRead                            // read the partitions of read
	msgReadDeferred                    // and now those from the disk that were allotted
	msgReadDone                        // here they are
	msgReadPark                        // the task waits for that number of bytes: give the memory back
	msgReadEnd                         // the answer is out: give the memory back
	msgReadFree                        // read may be used again
	msgReadNotify                      // a watched partition moved on
	msgReadRecall                      // as msgReadEnd, and the plan waits for it
	msgWatch                           // the partitions of read are idle
	msgMovedOn                         // the one of that number is no more
	msgUnwatch                         // nor are the others
	msgUnwatched                       // read may be used again
)

// spscQueue is a ring from one core to another: one writer, one reader, no lock.
type spscQueue struct {
	head  atomic.Uint32 // next to read; written by the receiver
	_     [60]byte
	tail  atomic.Uint32 // next to write; written by the sender
	_     [60]byte
	slots [queueSlots]message
	wait  []message // the sender's own: did not fit
}

// put is the sender's.
func (q *spscQueue) put(m message) {
	if len(q.wait) > 0 || !q.push(m) {
		q.wait = append(q.wait, m)
	}
}

func (q *spscQueue) push(m message) bool {
	t := q.tail.Load()
	if t-q.head.Load() == queueSlots {
		return false
	}
	q.slots[t%queueSlots] = m
	q.tail.Store(t + 1)
	return true
}

// retry moves what waited into the ring; true when nothing waits any more.
func (q *spscQueue) retry() bool {
	n := 0
	for n < len(q.wait) && q.push(q.wait[n]) {
		n++
	}
	q.wait = append(q.wait[:0], q.wait[n:]...)
	return len(q.wait) == 0
}

// take is the receiver's: the next message, which the caller knows to be there.
func (q *spscQueue) take() message {
	h := q.head.Load()
	m := q.slots[h%queueSlots]
	q.slots[h%queueSlots] = message{} // drop references
	q.head.Store(h + 1)
	return m
}

// links are a core's queues to and from each core, nil for itself.
type links struct {
	to, from []*spscQueue
	wake     []bool // has got messages in this turn
}

// link joins the cores of one broker.
func link(cores []*Core) {
	n := len(cores)
	common := new(shared)
	for _, c := range cores {
		c.shared = common
		c.links = links{make([]*spscQueue, n), make([]*spscQueue, n), make([]bool, n)}
	}
	for i, a := range cores {
		for j, b := range cores {
			if i != j {
				q := new(spscQueue)
				a.to[j], b.from[i] = q, q
			}
		}
	}
}

// cores is how many there are.
func (l *links) cores() int { return len(l.to) }

// sendTo queues a message for another core.
func (l *links) sendTo(core int, m message) {
	l.to[core].put(m)
	l.wake[core] = true
}

// wakeOthers wakes the cores that got messages. Full: some wait for room in a queue.
func (l *links) wakeOthers(ops *[]netio.Op) (full bool) {
	for i, q := range l.to {
		if q == nil {
			continue
		}
		if len(q.wait) > 0 {
			l.wake[i], full = true, !q.retry() || full
		}
		if l.wake[i] {
			l.wake[i] = false
			*ops = append(*ops, netio.Op{Kind: netio.OpWake, Peer: int32(i)})
		}
	}
	return full
}

// Event is something from outside the cores: a new image, a job's result, a question
// of the admin server. It runs on the core.
type Event func(c *Core)

// inbox takes events from any thread. Cold: a mutex, never held for long.
type inbox struct {
	mu     sync.Mutex
	events []Event
	full   atomic.Bool
	wake   func()
}

// Post hands an event to the core and wakes it.
func (b *inbox) Post(e Event) {
	b.mu.Lock()
	b.events = append(b.events, e)
	first := len(b.events) == 1
	b.full.Store(true)
	wake := b.wake
	b.mu.Unlock()
	if first && wake != nil {
		wake()
	}
}

// drain moves all events to dst.
func (b *inbox) drain(dst []Event) []Event {
	if !b.full.Load() {
		return dst
	}
	b.mu.Lock()
	dst = append(dst, b.events...)
	clear(b.events)
	b.events = b.events[:0]
	b.full.Store(false)
	b.mu.Unlock()
	return dst
}

package coord

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/internal/spare"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/compact"
	"millrace/segment/producer"
)

// Core is what a runtime needs of the core that it is on. What it is given to call runs in a
// later turn of that core.
type Core interface {
	Now() clock.Now
	After(at clock.Instant, then func())
	Work(run func() any, then func(v any)) // on a helper
	Draining() bool                        // nothing new is stored: the broker is about to end
	Fail(err error)                        // a write failed for good: the broker must end
}

// Log is a partition of the coordinator's topic, for as long as this core has it.
type Log interface {
	Marks() Marks
	// Read gives a piece of whole batches from offset on and below end, none when there are none
	// left. Not ok: they cannot be read now.
	Read(offset, end int64, then func(batches []byte, ok bool))
	// Append stores a batch, or says why not: the first one of a transaction needs a guard. It
	// calls committed once the batch cannot be lost any more. Wait: there is no room at the moment.
	Append(v batch.View, g producer.Guard, committed func(code protocol.Code)) (code protocol.Code, wait bool)
}

// Marks are offsets of a log.
type Marks struct {
	Start      int64 // the first that is there
	Inherited  int64 // the end of what other leaders may have written
	LastStable int64 // no transaction is open below it
	High       int64 // the end of what is committed
	End        int64 // and of what may come to be
	Purge      compact.Purge
}

// outdates says that the log does not continue a snapshot that ends there.
func (m Marks) outdates(end int64) bool { return end < max(m.Inherited, m.Purge.End) }

// Options of a Runtime.
type Options struct {
	Topic         string
	AppendTimeout time.Duration // how long a batch may wait for room
	Codec         batch.Codec   // of the batches
	SnapshotEach  int64         // see snapshotDue; 0 takes the default
	// Ordered reports batches to the machine as soon as the log has them. What this core stores
	// from then on lies behind them, whatever a crash takes. Who asks from elsewhere must not hear
	// of it before it is durable: that is up to the caller of Ask.
	Ordered bool
	// Whole says that every record counts, not only the last of its key: such logs have no snapshots.
	Whole     bool
	FS        vfs.FS
	Dir       string   // data directory
	Directory [16]byte // its id
	Log       *logbuf.Buffer
}

// Runtime runs one machine on one core.
type Runtime struct {
	o       Options
	core    Core
	machine Machine
	parts   map[int32]*part // that are this core's
	out     Effects
	spare   Effects // carried out: its memory is used again
	replies map[Token]func(kmsg.Response)
	token   Token
	held    []heldAppend // wait for room; in order
	loads   []loadWaiter // wait for all partitions to be loaded
	flights spare.Structs[flight]
	builder batch.Builder
	timer   clock.Instant // when it is armed for
	snaps   snapshots
}

// part is a partition that this core has. Its fields but left are void once it has it no more.
type part struct {
	index   int32
	count   int32 // of its topic's partitions
	topic   protocol.TopicID
	log     Log
	covered int64  // its snapshot has all records below this offset
	size    int64  // of the snapshot's file, 0: there is none
	behind  int64  // bytes of log behind it
	purge   uint64 // the version under which its load began
	flying  int    // batches that are not committed yet
	ready   bool   // loaded
	open    bool   // a transaction without an end keeps it from having snapshots
	paused  bool   // it is about to be another core's
	left    bool   // it is another core's, or gone

	retryAt clock.Instant // no snapshot of it is begun before
}

// loadWaiter is called when all partitions are loaded.
type loadWaiter func()

// heldAppend is a batch for which storage has no room at the moment.
type heldAppend struct {
	Append
	until clock.Instant
}

// New returns a runtime that has no partition yet.
func New(o Options, core Core, machine Machine) *Runtime {
	if o.SnapshotEach == 0 {
		o.SnapshotEach = snapshotEach
	}
	return &Runtime{
		o: o, core: core, machine: machine, parts: make(map[int32]*part),
		replies: make(map[Token]func(kmsg.Response)), timer: clock.Never,
	}
}

// Ask makes a request of the machine, which answers token now or later; reply takes the answer.
func (r *Runtime) Ask(reply func(kmsg.Response), ask func(token Token, out *Effects)) {
	r.token++
	r.replies[r.token] = reply
	ask(r.token, &r.out)
	r.run()
}

// Do calls the machine for something that nobody waits for.
func (r *Runtime) Do(call func(out *Effects)) {
	call(&r.out)
	r.run()
}

// run carries out what the machine wants. What it calls may ask the machine again.
func (r *Runtime) run() {
	for len(r.out.Appends)+len(r.out.Replies)+len(r.out.Works) > 0 {
		out := r.out
		r.out, r.spare = r.spare, Effects{}
		for _, a := range out.Appends {
			// What is for a partition that has left does not queue: it may be back by then, loaded without it.
			if len(r.held) > 0 && r.parts[a.Partition] != nil || !r.append(&a) {
				r.held = append(r.held, heldAppend{a, r.core.Now().Mono.Add(r.o.AppendTimeout)})
			}
		}
		for _, w := range out.Works {
			r.core.Work(w.Run, func(v any) { r.Do(func(out *Effects) { w.Then(r.core.Now(), v, out) }) })
		}
		for _, a := range out.Replies {
			if reply := r.replies[a.Token]; reply != nil {
				delete(r.replies, a.Token)
				reply(a.Response)
			}
		}
		clear(out.Appends)
		clear(out.Replies)
		r.spare = Effects{Appends: out.Appends[:0], Replies: out.Replies[:0]}
	}
	r.arm()
}

// arm sets the timer for the machine's next deadline.
func (r *Runtime) arm() {
	next := r.machine.Next()
	if next >= r.timer {
		return
	}
	r.timer = next
	r.core.After(next, func() {
		if r.timer != next {
			return // armed anew for an earlier time
		}
		r.timer = clock.Never
		r.Do(func(out *Effects) { r.machine.Expire(r.core.Now(), out) })
	})
}

// append hands a batch to the log, or refuses it; false: it must wait.
func (r *Runtime) append(a *Append) bool {
	p := r.parts[a.Partition]
	switch {
	case p == nil || r.core.Draining():
		r.appended(a.Ticket, protocol.NotCoordinator)
		return true
	case p.paused && r.o.Ordered: // what waits for it may be what the partition waits for
		r.appended(a.Ticket, protocol.NotCoordinator)
		return true
	case p.paused:
		return false
	}
	r.builder.Reset(batch.Options{
		Codec: r.o.Codec, Transactional: a.Txn.Open, Idempotent: a.Txn.Open,
		ProducerID: a.Txn.Producer, ProducerEpoch: a.Txn.Epoch,
	})
	for _, rec := range a.Records {
		r.builder.Add(r.core.Now().Wall, rec.Key, rec.Value, nil)
	}
	v, err := r.builder.Finish()
	if err != nil {
		r.appended(a.Ticket, protocol.MessageTooLarge)
		return true
	}
	ticket, f := a.Ticket, r.flight()
	f.part, f.ticket = p, ticket
	code, wait := p.log.Append(v, a.Txn.Guard, f.committed)
	if wait || code != protocol.None {
		r.flights.Put(f)
	}
	switch {
	case wait:
		return false
	case code != protocol.None:
		r.appended(ticket, code)
	default:
		p.flying++
		if r.o.Ordered {
			r.appended(ticket, protocol.None)
		}
		r.grow(p, len(v))
		if r.snaps.unseen += int64(len(v)); r.snaps.unseen >= r.o.SnapshotEach/snapshotLeast {
			r.snaps.unseen = 0
			r.snapshot()
		}
	}
	return true
}

// flight is a batch that the log has, until it is committed.
type flight struct {
	part      *part
	ticket    Ticket
	committed func(code protocol.Code)
}

func (r *Runtime) flight() *flight {
	f := r.flights.Get()
	if f.committed != nil {
		return f
	}
	f.committed = func(code protocol.Code) {
		ticket := f.ticket
		f.part.flying--
		r.flights.Put(f)
		if !r.o.Ordered {
			r.appended(ticket, code)
			r.run()
		}
	}
	return f
}

func (r *Runtime) appended(t Ticket, code protocol.Code) {
	r.machine.Appended(r.core.Now(), t, code, &r.out)
}

// Retry appends what storage admits now, in order, and gives up what has waited too long. It is
// called once a turn while appends wait.
func (r *Runtime) Retry() {
	if len(r.held) == 0 {
		return
	}
	now, kept, full := r.core.Now().Mono, r.held[:0], false
	for _, h := range r.held {
		p := r.parts[h.Partition]
		paused := p != nil && p.paused // others need not wait for it
		switch {
		case !full && !paused && r.append(&h.Append):
		case h.until <= now:
			r.appended(h.Ticket, protocol.RequestTimedOut)
		default:
			full = full || !paused
			kept = append(kept, h)
		}
	}
	clear(r.held[len(kept):])
	r.held = kept
	r.run()
}

// Waits says whether appends wait for room: then Retry wants to be called soon.
func (r *Runtime) Waits() bool { return len(r.held) > 0 }

// Owed is how many requests are not answered yet.
func (r *Runtime) Owed() int { return len(r.replies) }

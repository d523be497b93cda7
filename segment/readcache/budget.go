package readcache

import (
	"sync/atomic"
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
)

// Budget says how much of old data may be read now, so that whoever writes hardly notices.
//
// Nobody else does this for us: virtio disks run without a scheduler, so priorities of I/O mean
// nothing, and a journal write waits 0.4–0.8 ms behind a read of 1 MiB. But what writers notice
// most is the core itself: a request that comes waits until the turn is over, and a turn that
// checks 1 MiB of batches takes some 100 µs. So beside writers there is a rate, and not only
// small steps: with steps alone readers took 1 GB/s and the writers' p99 was 3.5 times as high
// (docs/decisions/0008-cold-reads.md has the figures).
//
// Within the rate it matters when. Best is right after a journal write of this core has ended:
// who waited for it has yet to send the next request. So reads are few enough for those moments,
// and much credit may gather before one goes at any other. Readers that the rate holds back anyway
// lose nothing by being particular: they pass over commits that segment writes have made long (0091).
type Budget struct {
	Rate *Rate

	Reads int // that may be in flight, or smallReads times as many small ones
	Slice int // bytes of one
	Work  int // bytes that this turn may yet check
	// Held: readers wait until no journal write is on its way; Soon: only until the next turn,
	// so that first is told what has become durable.
	Held, Soon bool

	flying  Load
	beside  bool          // somebody writes
	until   clock.Instant // and counts so until then
	spent   int64         // bytes that the credit lacks to be full
	counted clock.Instant // until when time, and
	matched uint64        // up to where what was written counts in it
	sharing bool          // this core is one of Rate.cores
	others  int64         // so many were besides it when the turn began
	writing bool          // this core's journal write is on its way
	ended   clock.Instant // when the last one had
	next    clock.Instant // a read may go then
	rest    clock.Instant // between the last one and that before it
	laden   bool          // a segment write went beside it
	worked  clock.Instant // when readers last went on
}

// Rate is what the readers of all cores get beside writers. It goes in equal parts to the cores whose credit is not
// full, so what one does not use the others have (generalized processor sharing: Parekh and Gallager, 1993).
type Rate struct {
	PerSecond int64 // bytes
	cores     atomic.Int64
}

// Writers is what the journals do.
type Writers struct {
	Now   bool          // this core's has a write on its way, or about to go
	Last  clock.Instant // when some core's last had, 0: never
	Bytes uint64        // that were written, by all cores

	Segments bool // this core has a segment write on its way
}

// DefaultRate is what all cores' readers get together beside writers, in bytes a second.
const DefaultRate = 290_000_000

const (
	// While nobody writes, reads are as large as is good for the disk, and a turn checks as
	// much as one answer has.
	aloneReads, aloneSlice, aloneWork = 2, arena.MaxSize, arena.MaxSize
	besideSlice, besideWork           = 256 << 10, 64 << 10
	// Readers get besideShare times as much as is written on top of the rate, so that whoever is behind comes to
	// the end.
	besideShare = 2
	// gap is how long after a journal write reads may go without waiting for more credit.
	gap = clock.Instant(20_000)
	// Reads go at any moment once the credit of lateAfter has gathered, and lateLeast bytes. That outlasts many
	// spells in which commits follow each other without a gap, and reads would be in their way (0058).
	lateAfter, lateLeast = 45 * time.Millisecond, 16 * besideSlice
	// room is about what a read takes of a quick disk.
	room = clock.Instant(150_000)
	// patience: so long readers are held.
	patience = clock.Instant(1_000_000)
	// writersFor is how long somebody counts as writing.
	writersFor = clock.Instant(20_000_000)
)

// Turn begins a turn of the core.
func (b *Budget) Turn(now clock.Instant, w Writers) {
	ended := b.writing && !w.Now
	switch {
	case ended:
		b.ended = now
	case w.Now && !b.writing:
		b.rest, b.laden = now-b.ended, false
	}
	b.writing, b.laden = w.Now, b.laden || w.Now && w.Segments
	passed := min(now-b.counted, writersFor)
	b.spent = max(b.spent-int64(passed)*b.part()/int64(time.Second)-besideShare*int64(w.Bytes-b.matched), 0)
	b.counted, b.matched, b.until = now, w.Bytes, w.Last+writersFor
	if b.beside = w.Last > 0 && now < b.until; !b.beside {
		b.Reads, b.Slice, b.Work, b.spent, b.Held = aloneReads, aloneSlice, aloneWork, 0, false
		b.share()
		return
	}
	b.share()
	times := int(max(b.part()/DefaultRate, 1)) // a higher rate would not be reached in such small steps
	b.Slice, b.Work = min(times*besideSlice, aloneSlice), min(times*besideWork, aloneWork)
	b.Reads = min(times*besideSlice/b.Slice, aloneReads)
	b.Held = (w.Now || ended) && b.spent > 0 && now < b.worked+patience
	b.Soon = ended
	lack := b.full()
	if b.next = b.due(0); b.laden {
		lack /= 2
	}
	if soon := b.due(lack); !w.Now && soon < b.ended+gap {
		b.next = soon
	}
}

// Roomy says that writers leave time for a read between commits, also if it begins after their acknowledgements. Where
// they do not, the sooner it begins, the shorter the next commit waits for it.
func (b *Budget) Roomy() bool { return b.beside && b.rest >= room }

// share has the core take part in the rate for as long as it lacks credit.
func (b *Budget) share() {
	switch lacks := b.spent > 0; {
	case lacks && !b.sharing:
		b.Rate.cores.Add(1)
	case !lacks && b.sharing:
		b.Rate.cores.Add(-1)
	}
	if b.others, b.sharing = b.Rate.cores.Load(), b.spent > 0; b.sharing {
		b.others--
	}
}

// part is this core's of the rate.
func (b *Budget) part() int64 { return max(b.Rate.PerSecond/(b.others+1), 1) }

// full is the most credit that there can be.
func (b *Budget) full() int64 {
	return max(b.Rate.PerSecond*int64(lateAfter)/int64(time.Second), lateLeast) / (b.others + 1)
}

// due is when the credit will lack no more than so much, or the writers be gone.
func (b *Budget) due(lack int64) clock.Instant {
	if b.spent <= lack {
		return b.counted
	}
	// And a little: a turn that is a byte too early would come again and again.
	return min(b.counted.Add(time.Duration((b.spent-lack)*int64(time.Second)/b.part())+time.Microsecond), b.until)
}

// Alone says that nobody writes.
func (b *Budget) Alone() bool { return !b.beside }

// Writing says that this core does now.
func (b *Budget) Writing() bool { return b.writing }

// Worked says that readers go on in this turn.
func (b *Budget) Worked() { b.worked = b.counted }

// MayRead says whether a read may go now, if there is Room.
func (b *Budget) MayRead(now clock.Instant) bool { return !b.beside || now >= b.next }

// Load is what reads in flight count, in small ones.
type Load int

// smallReads count as one, if together they have no more than a slice: who is behind on thousands of logs wants
// little of each, and would wait for the disk's latency each time.
const smallReads = 8

// Room says that those in flight leave room for another read.
func (b *Budget) Room() bool { return int(b.flying) < b.Reads*smallReads }

// Sent takes a read of n bytes from the credit. Its load is for Done.
func (b *Budget) Sent(n int) Load {
	small, load := b.Slice/smallReads, Load(smallReads)
	if n < b.Slice/2 {
		load = Load(max(n/small, 1))
	}
	if b.beside {
		b.spent += int64(n)
		b.share()
	}
	b.flying += load
	return load
}

// Done says that a read is over.
func (b *Budget) Done(load Load) { b.flying -= load }

// Next is when a turn is wanted: for a read that waits and could not go now, or to leave the rate to other cores.
// clock.Never: for neither.
func (b *Budget) Next(now clock.Instant, waits bool) clock.Instant {
	switch {
	case waits && b.Room() && !b.MayRead(now):
		return b.next
	case !b.sharing:
		return clock.Never
	case b.others == 0: // not worth a wake after each read
		return b.until
	}
	return b.due(0)
}

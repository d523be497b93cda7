package coord

import (
	"errors"
	"io/fs"
	"time"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// Loading a partition: its snapshot, if there is one that can be believed, then the log behind
// it, a piece a turn.

const (
	// savedPiece is how much of a snapshot is taken in one turn.
	savedPiece = 256 << 10
	// awaitMost is the longest pause between two looks at a log that is not committed.
	awaitMost = 100 * time.Millisecond
	// readAgain is the pause before bytes are read once more that could not be.
	readAgain = clock.Instant(1_000_000_000)
)

// Owns says whether a partition is this core's.
func (r *Runtime) Owns(partition int32) bool { return r.parts[partition] != nil }

// Own begins to coordinate a partition of the topic, which has count of them: it is loaded.
func (r *Runtime) Own(topic protocol.TopicID, partition, count int32, log Log) {
	p := &part{index: partition, count: count, topic: topic, log: log}
	r.parts[partition] = p
	r.machine.Loading(partition, count)
	r.awaitCommitted(p, log.Marks().End, time.Millisecond)
}

// awaitCommitted begins the load when all that earlier leaders have left is committed: they may have answered for it.
func (r *Runtime) awaitCommitted(p *part, end int64, pause time.Duration) {
	switch {
	case p.left:
	case p.log.Marks().High >= end || mutant.OpenEarly:
		r.readSnapshot(p)
	default:
		r.core.After(r.core.Now().Mono.Add(pause), func() { r.awaitCommitted(p, end, min(2*pause, awaitMost)) })
	}
}

// Pause stops what the runtime does with a partition's log and snapshot, until Leave or Resume:
// batches wait. False: something is still under way, ask again.
func (r *Runtime) Pause(partition int32) bool {
	writes := r.snaps.of != nil && r.snaps.of.index == partition // also for a load that was given up since
	p := r.parts[partition]
	if p == nil {
		return !writes
	}
	p.paused = p.ready // one that loads has to come to its end
	return p.ready && p.flying == 0 && !writes
}

// Resume goes on with a partition that stays.
func (r *Runtime) Resume(partition int32) {
	if p := r.parts[partition]; p != nil {
		p.paused = false
	}
}

// Leave gives a partition up: what waits for it is refused. With its topic the snapshot goes, too;
// else it is for the core that has the partition next.
func (r *Runtime) Leave(partition int32, deleted bool) {
	p := r.parts[partition]
	if p == nil {
		return
	}
	kept := r.held[:0]
	for _, h := range r.held {
		if h.Partition != partition {
			kept = append(kept, h)
			continue
		}
		r.appended(h.Ticket, protocol.NotCoordinator)
	}
	clear(r.held[len(kept):])
	r.held = kept
	p.left = true
	delete(r.parts, partition)
	r.settleLoads()
	r.snaps.behind -= p.behind
	if deleted {
		r.forget(p, nil)
	}
	r.Do(func(out *Effects) { r.machine.Unload(r.core.Now(), partition, out) })
}

// WhenLoaded calls then as soon as all partitions that this core has are loaded.
func (r *Runtime) WhenLoaded(then func()) {
	r.loads = append(r.loads, then)
	r.settleLoads()
}

func (r *Runtime) settleLoads() {
	for _, p := range r.parts {
		if !p.ready {
			return
		}
	}
	waiting := r.loads
	r.loads = nil
	for _, then := range waiting {
		then()
	}
}

// readSnapshot reads and checks the snapshot's file.
func (r *Runtime) readSnapshot(p *part) {
	type result struct {
		saved Saved
		size  int
		err   error
	}
	files, name, dir := r.o.FS, r.file(p), r.o.Directory
	m := p.log.Marks() // before markers come that the snapshot has not seen
	p.purge = m.Purge.Version
	r.core.Work(func() any {
		b, err := files.ReadFile(name)
		if err != nil {
			return result{err: err}
		}
		s, err := ReadSnapshot(b, dir, p.topic, p.index)
		return result{s, len(b), err}
	}, func(v any) {
		if p.left {
			return // another log may be loading under this index by now
		}
		got := v.(result)
		whole := func() { r.load(p, 0) }
		switch {
		case errors.Is(got.err, fs.ErrNotExist):
			whole()
		case r.o.Whole: // of a version that made them
			r.forget(p, whole)
		case got.err != nil:
			r.o.Log.Warn("a coordinator's state is rebuilt from its log", "topic", r.o.Topic,
				"partition", p.index, "file", name, "err", got.err)
			r.forget(p, whole)
		case got.saved.End > m.LastStable:
			// A power loss took what was not durable: records, or markers of theirs. The file must go before new
			// records get the offsets that it speaks of.
			r.o.Log.Warn("a coordinator's state is ahead of its log: rebuilt", "topic", r.o.Topic,
				"partition", p.index, "state", got.saved.End, "log", m.LastStable)
			r.forget(p, whole)
		case m.outdates(got.saved.End):
			whole()
		default:
			p.covered, p.size = got.saved.End, int64(got.size)
			r.loadSaved(p, got.saved)
		}
	})
}

// loadSaved feeds a piece of the snapshot to the machine. Of records below the log's start
// nothing is known any more, as after a replay of the log.
func (r *Runtime) loadSaved(p *part, s Saved) {
	if p.left {
		return
	}
	start := p.log.Marks().Start
	for until := s.Left() - savedPiece; s.Left() > 0 && s.Left() > until; {
		e, ok := s.Next()
		if !ok {
			break
		}
		if e.Offset >= start {
			r.machine.Load(p.index, e)
		}
	}
	if s.Left() > 0 {
		r.core.After(r.core.Now().Mono, func() { r.loadSaved(p, s) })
		return
	}
	r.load(p, s.End)
}

// load replays the log from offset on.
func (r *Runtime) load(p *part, offset int64) {
	if p.left {
		return
	}
	high := p.log.Marks().High
	p.log.Read(offset, high, func(batches []byte, ok bool) {
		switch {
		case p.left:
		case p.log.Marks().Purge.Overtakes(offset, p.purge):
			r.reload(p)
		case !ok:
			r.core.After(r.core.Now().Mono+readAgain, func() { r.load(p, offset) })
		case len(batches) == 0 && p.log.Marks().High > high: // a marker came meanwhile
			r.load(p, max(offset, high))
		case len(batches) == 0:
			p.ready = true
			r.Do(func(out *Effects) { r.machine.LoadDone(r.core.Now(), p.index, out) })
			r.snapshot()
			r.settleLoads()
		default:
			r.grow(p, len(batches))
			r.load(p, eachEntry(batches, high, func(e Entry) { r.machine.Load(p.index, e) },
				func(m Marker) { r.machine.Marker(p.index, m) }))
		}
	})
}

// reload begins a load anew.
func (r *Runtime) reload(p *part) {
	r.Do(func(out *Effects) { r.machine.Unload(r.core.Now(), p.index, out) })
	r.grow(p, -int(p.behind))
	p.covered, p.size = 0, 0
	r.machine.Loading(p.index, p.count)
	r.readSnapshot(p)
}

// Marker tells the machine of a marker that was committed in a partition. One that comes in a load is
// part of what is loaded: told before, it would end the transactions in front of it, too.
func (r *Runtime) Marker(index int32, m Marker) {
	if p := r.parts[index]; p != nil && p.ready {
		r.Do(func(*Effects) { r.machine.Marker(index, m) })
	}
}

// grow notes that the log behind the snapshot has so many bytes more.
func (r *Runtime) grow(p *part, n int) {
	p.behind += int64(n)
	r.snaps.behind += int64(n)
}

package coord

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
)

// Now and then a partition gets a new snapshot, so that a start replays little of its log. It is
// made of the last one and of the log behind it, by helpers: the core only reads the log, a piece
// a turn.

const (
	// snapshotEach is how much log behind its snapshot a partition may have, beside the size of
	// the snapshot: more would be written for it than for the log. The simulator has less.
	snapshotEach = 8 << 20
	// snapshotAll times as much is what all partitions of a core may have, beside a quarter of
	// their snapshots: it is replayed in some tenths of a second.
	snapshotAll = 4
	// snapshotLeast: less than this part of it is not worth a snapshot.
	snapshotLeast = 32
	// snapshotPause follows a failure for want of space, and a log that could not be read.
	snapshotPause = clock.Instant(60_000_000_000)
)

// snapshots is what a core knows of the making of snapshots: one at a time.
type snapshots struct {
	behind  int64 // bytes of log behind them, of all partitions
	unseen  int64 // of these, appended since all partitions were last looked at
	of      *part // has one in the making
	retryAt clock.Instant
}

// snapshotJob is a snapshot in the making.
type snapshotJob struct {
	p       *part
	snap    *Snapshot // of one helper at a time
	next    int64
	end     int64
	purge   uint64 // the version under which it began
	ends    bool   // all below end is in it, and the ends of transactions are looked for that began there
	covered int64  // bytes of log that it covers
}

// snapshotDir is where they are, named after the first ones.
func snapshotDir(data string) string { return filepath.Join(data, "groups") }

// file is a partition's snapshot.
func (r *Runtime) file(p *part) string {
	return filepath.Join(snapshotDir(r.o.Dir), p.topic.String()+"-"+strconv.Itoa(int(p.index)))
}

// snapshot begins a snapshot when one is due.
func (r *Runtime) snapshot() {
	s := &r.snaps
	if r.o.Whole || s.of != nil || s.behind < r.o.SnapshotEach ||
		r.core.Draining() || r.core.Now().Mono < s.retryAt {
		return
	}
	p := r.snapshotDue()
	if p == nil {
		return
	}
	s.of = p
	r.beginSnapshot(&snapshotJob{p: p, end: p.log.Marks().LastStable})
}

// snapshotDue is the partition with the most log behind its snapshot, if that is too much.
func (r *Runtime) snapshotDue() *part {
	files, each, now := int64(0), r.o.SnapshotEach, r.core.Now().Mono
	var most *part
	for _, i := range slices.Sorted(maps.Keys(r.parts)) {
		p := r.parts[i]
		files += p.size
		may := p.ready && !p.open && !p.paused && p.log.Marks().LastStable > p.covered && now >= p.retryAt
		if may && p.behind >= each/snapshotLeast && (most == nil || p.behind > most.behind) {
			most = p
		}
	}
	if most == nil || most.behind < each+most.size && r.snaps.behind < each*snapshotAll+files/4 {
		return nil
	}
	return most
}

// beginSnapshot takes over what the present snapshot has.
func (r *Runtime) beginSnapshot(j *snapshotJob) {
	files, dir, name := r.o.FS, r.o.Directory, r.file(j.p)
	topic, index, covered := j.p.topic, j.p.index, j.p.covered
	m := j.p.log.Marks()
	j.purge = m.Purge.Version
	r.core.Work(func() any {
		snap := NewSnapshot(topic, index)
		if covered == 0 || m.outdates(covered) {
			return snap
		}
		b, err := files.ReadFile(name)
		if err != nil {
			return snap
		}
		old, err := ReadSnapshot(b, dir, topic, index)
		if err != nil || old.End != covered {
			return snap
		}
		for e, ok := old.Next(); ok; e, ok = old.Next() {
			if e.Offset >= m.Start {
				snap.Apply(e)
			}
		}
		snap.End = covered
		return snap
	}, func(v any) {
		j.snap = v.(*Snapshot)
		j.next = max(j.snap.End, m.Start)
		r.gather(j)
	})
}

// gather lets a helper take a piece of the log, then the next.
func (r *Runtime) gather(j *snapshotJob) {
	if j.p.left || j.p.paused || r.core.Draining() {
		r.snaps.of = nil
		return
	}
	end, record := j.end, j.snap.Apply
	if j.ends {
		end, record = j.p.log.Marks().High, func(Entry) {}
	}
	j.p.log.Read(j.next, end, func(batches []byte, ok bool) {
		switch {
		case !ok: // else it would be the one that is due for ever, and no other get its turn
			j.p.retryAt, r.snaps.of = r.core.Now().Mono+snapshotPause, nil
		case j.p.left || j.p.paused || r.core.Draining() || j.p.log.Marks().Purge.Overtakes(j.next, j.purge):
			r.snaps.of = nil
		case len(batches) == 0 && !j.ends && j.snap.Open():
			j.next, j.ends = j.end, true
			r.gather(j)
		case len(batches) == 0, j.ends && !j.snap.Open():
			r.writeSnapshot(j)
		default:
			if !j.ends {
				j.covered += int64(len(batches))
			}
			r.core.Work(func() any { return eachEntry(batches, end, record, j.snap.Marker) }, func(v any) {
				j.next = v.(int64)
				r.gather(j)
			})
		}
	})
}

// writeSnapshot makes the file, when all below its end is in it.
func (r *Runtime) writeSnapshot(j *snapshotJob) {
	if j.snap.Open() {
		j.p.open, r.snaps.of = true, nil
		return
	}
	files, dir, data, name := r.o.FS, r.o.Directory, r.o.Dir, r.file(j.p)
	j.snap.End = j.end
	r.core.Work(func() any {
		b := j.snap.Encode(dir)
		if err := writeFile(files, data, name, b); err != nil {
			return err
		}
		return int64(len(b))
	}, func(v any) {
		r.snaps.of = nil
		if err, failed := v.(error); failed {
			r.snapshotFailed(err)
			return
		}
		if j.p.left {
			r.forget(j.p, nil) // its topic was deleted meanwhile
			return
		}
		j.p.covered, j.p.size = j.end, v.(int64)
		r.grow(j.p, -int(min(j.covered, j.p.behind)))
		r.snapshot()
	})
}

// snapshotFailed waits where the error may pass; any other failed write is final, as in storage.
func (r *Runtime) snapshotFailed(err error) {
	if vfs.Passes(err) {
		r.snaps.retryAt = r.core.Now().Mono + snapshotPause
		r.o.Log.Warn("no snapshot of a coordinator's state was written", "topic", r.o.Topic, "err", err)
		return
	}
	r.core.Fail(fmt.Errorf("coord: snapshot of %s: %w", r.o.Topic, err))
}

func writeFile(files vfs.FS, data, name string, b []byte) error {
	if _, err := files.Stat(snapshotDir(data)); errors.Is(err, fs.ErrNotExist) {
		if err := files.MkdirAll(snapshotDir(data)); err != nil {
			return err
		}
		if err := files.SyncDir(data); err != nil {
			return err
		}
	}
	return files.WriteFile(name, b)
}

// forget removes a snapshot that speaks of another log than ours. then runs when it is gone for
// good.
func (r *Runtime) forget(p *part, then func()) {
	files, data, name := r.o.FS, r.o.Dir, r.file(p)
	if !p.left {
		r.grow(p, -int(p.behind))
	}
	p.covered, p.size = 0, 0
	r.core.Work(func() any {
		err := files.RemoveAll(name)
		if err == nil {
			err = files.SyncDir(snapshotDir(data))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}, func(v any) {
		if err, failed := v.(error); failed {
			r.snapshotFailed(err)
			if then != nil && vfs.Passes(err) {
				r.core.After(r.core.Now().Mono+readAgain, func() { r.forget(p, then) })
			}
			return
		}
		if then != nil {
			then()
		}
	})
}

// ForgetDeleted removes the snapshots of topics that are gone, before the cores run.
func ForgetDeleted(files vfs.FS, data string, known func(protocol.TopicID) bool, log *slog.Logger) error {
	names, err := files.List(snapshotDir(data))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("coord: %w", err)
	}
	for _, name := range names {
		if n := strings.LastIndexByte(name, '-'); n > 0 {
			if id, err := protocol.ParseTopicID(name[:n]); err == nil && known(id) {
				continue
			}
		}
		err := files.RemoveAll(filepath.Join(snapshotDir(data), name))
		if vfs.Passes(err) { // it is of a topic that will never be again
			log.Warn("a file that nothing needs cannot be removed", "err", err)
		} else if err != nil {
			return fmt.Errorf("coord: %w", err)
		}
	}
	return nil
}

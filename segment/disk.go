package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"millrace/internal/clock"
	"millrace/internal/parallel"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/removal"
	"millrace/segment/swap"
)

// What is on disk against what the image and the checkpoints say (Open only).

// finishLogs sets the marks of every log, checks that its files are there and
// clears away what a crash left beside them.
func (op *opening) finishLogs() error {
	behind := op.manyFiles()
	logs := 0
	for _, s := range op.shards {
		logs += len(s.list)
	}
	op.progress.Of(int64(logs))
	for _, s := range op.shards {
		s.recovering = false
		s.verify.on, s.retention.unsynced = behind, !op.dir.Clean && len(s.list) > 0
		bad := make([]error, len(s.list))
		err := parallel.Do(len(s.list), op.o.workers(8), func(i int) error {
			defer op.progress.Add(1)
			l := s.list[i]
			err := op.finishLog(l)
			if fault := op.dir.Faults[l.dirName()]; fault != nil && err == nil {
				err = fault
			}
			if k := slices.IndexFunc(l.segs, func(g *seg) bool { return g.skipped }); k >= 0 {
				return s.tooLittleMemory(l.segs[k].unwritable) // only the journal has those bytes: it must not be freed
			}
			if err != nil && manifest.Damaged(err) && !errors.Is(err, errNoJournal) {
				bad[i], err = err, nil
			}
			return err
		})
		if err != nil {
			return err
		}
		for i, l := range s.list {
			if bad[i] != nil {
				s.setAside(l, bad[i])
			}
			if l.marks.End > 0 {
				op.rep.Logs++
			}
			for _, g := range l.segs {
				if g.unwritable != nil {
					g.unwritable = nil
					s.flushTo(l, l.goalAbs)
				}
				if !op.dir.Clean && g.onDisk && !g.finished() {
					g.side.Crashed()
				}
				if g.sealed() && !g.finished() {
					s.markDirty(g) // to be trimmed by the first checkpoint
				}
			}
			if l.flushable(eagerFlush) {
				s.flushTo(l, l.goalAbs)
			}
		}
	}
	if op.rep.Logs > 0 {
		op.awaitClock()
	}
	sort.Strings(op.late)
	op.shards[0].rm.Add(op.late...)
	op.shards[0].shared.manifest.InCheckpoints(op.home, firstCheckpoint)
	return nil
}

// awaitClock leaves time to set the clock right before anything goes for its age. Compaction, which Kafka begins at
// once, waits only if no record of the last hour bears the clock out.
func (op *opening) awaitClock() {
	now, recent := op.o.Now(), false
	for _, s := range op.shards {
		recent = recent || slices.ContainsFunc(s.list, func(l *Log) bool {
			return l.active() != nil && clock.Within(now.Wall, l.active().maxTime(), time.Hour.Milliseconds())
		})
	}
	for _, s := range op.shards {
		if s.retention.from = now.Mono.Add(op.o.Grace); !recent {
			s.clean.from = s.retention.from
		}
	}
}

// home is the core of a log, and whether it is set aside there.
func (op *opening) home(tp protocol.TopicPartition) (core int, aside bool) {
	core = op.dir.CoreOf(tp)
	l := op.shards[core].logs[tp]
	return core, l != nil && l.fault != nil
}

// manyFiles says that, after a clean stop, there are too many files to look at each before
// clients are served: they are verified behind it. Without any journal file, something else
// is wrong than a missing segment.
func (op *opening) manyFiles() bool {
	n := 0
	for _, s := range op.shards {
		n += s.Stats().Segments
	}
	return op.dir.Clean && len(op.dir.Journals) > 0 && n > verifyAtOnce
}

func (op *opening) finishLog(l *Log) error {
	m := &l.marks
	l.recovered()
	s := l.host.(*Shard)
	swapped := slices.ContainsFunc(l.segs, func(g *seg) bool { return g.gen != 0 }) // perhaps set aside in the midst
	if s.verify.on && !swapped || op.neverWritten(l) {
		op.dropSegments(l)
		return nil
	}
	files := op.o.FS
	names, err := files.List(l.dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("segment: list %s: %w", l.dir(), err)
	}
	has := func(base int64, gen uint64) bool {
		g := l.segmentAt(base)
		return g != nil && g.gen == gen
	}
	if names, err = swap.Finish(files, l.dir(), names, has); err != nil {
		return err
	}
	if swapped && len(names) > 0 { // the manifest is going to forget it
		if err := files.SyncDir(l.dir()); err != nil {
			return fmt.Errorf("segment: sync %s: %w", l.dir(), err)
		}
	}
	have := make(map[string]bool, len(names))
	for _, n := range names {
		have[n] = true
		if len(op.dir.Journals) == 0 && !op.dir.Clean && strings.HasSuffix(n, partdir.Log) {
			// A segment is never older than the first journal file.
			return fmt.Errorf("%w%w", errNoJournal, manifest.Corrupt(op.o.journalDir(), 0, "missing"))
		}
	}
	op.dropSegments(l) // what a replayed start left behind, sealed by a later entry
	if g := l.active(); g != nil && g.onDisk && g.end <= m.Start && !have[partdir.FileName(g.base, partdir.Log)] {
		g.phase = phaseSealed // it was, by its age, when it was removed; no entry says so
		op.dropSegments(l)
	}
	wanted := make(map[string]bool, len(partdir.Endings)*len(l.segs))
	for _, g := range l.segs {
		if !g.onDisk {
			continue // a file of that name is of no use: nothing durable names it
		}
		for _, ending := range partdir.Endings {
			wanted[partdir.FileName(g.base, ending)] = true
		}
		if !have[partdir.FileName(g.base, partdir.Log)] {
			return manifest.Corrupt(g.path(partdir.Log), 0, "missing")
		}
		if err := checkSize(files, g); err != nil {
			return err
		}
	}
	return op.clearStale(l, names, wanted)
}

// dropSegments is the shard's, whose memory and lists take one caller at a time.
func (op *opening) dropSegments(l *Log) {
	op.mu.Lock()
	defer op.mu.Unlock()
	l.host.(*Shard).dropSegments(l)
}

// errNoJournal is about all logs, and not about the one whose files tell.
var errNoJournal = errors.New("")

// neverWritten says that a log has no directory.
func (op *opening) neverWritten(l *Log) bool {
	return len(l.segs) == 0 && op.dir.Places[l.dirName()] == ""
}

// checkSize refuses a file that is shorter than what the checkpoint relies on.
func checkSize(files vfs.FS, g *seg) error {
	return checkFile(files, g.path(partdir.Log), g.written)
}

func checkFile(files vfs.FS, name string, least int64) error {
	info, err := files.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return manifest.Corrupt(name, 0, "missing")
	case err != nil:
		return fmt.Errorf("segment: %w", err)
	case info.Size() < least:
		return manifest.Corrupt(name, info.Size(), "length")
	}
	return nil
}

// clearStale removes segment files that no record lists: they were deleted, or made
// by a turn of which nothing became durable.
func (op *opening) clearStale(l *Log, names []string, wanted map[string]bool) error {
	for _, n := range names {
		if wanted[n] || !partdir.OfSegment(n) && !strings.HasSuffix(n, partdir.Deleted) {
			continue
		}
		err := op.removeStale(filepath.Join(l.dir(), n))
		if err != nil && vfs.OfName(err) {
			op.dir.Note(fmt.Sprintf("a file that nothing needs cannot be removed: %v", err))
		} else if err != nil {
			return fmt.Errorf("segment: remove stale %s: %w", n, err)
		}
	}
	return nil
}

// removeStale removes a file; a large one goes in steps after the start.
func (op *opening) removeStale(path string) error {
	info, err := op.o.FS.Stat(path)
	if err != nil {
		return err
	}
	if info.Size() <= removal.MostBytes {
		return op.o.FS.Remove(path)
	}
	if !strings.HasSuffix(path, partdir.Deleted) {
		if err := op.o.FS.Rename(path, path+partdir.Deleted); err != nil {
			return err
		}
		path += partdir.Deleted
	}
	op.later(path)
	return nil
}

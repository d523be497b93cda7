package segment

import (
	"time"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
)

// erasure sees to it that only segments keep records for longer than Options.JournalRetention, so that what is deleted
// there is gone: a quiet shard would need neither its journal files nor a checkpoint for months. A round comes every
// half of that time, and removes the copies that were there when the one before ended.
// docs/decisions/0089-erasure.md
type erasure struct {
	next       clock.Instant // of the coming round, or of its next step
	checkpoint uint64        // the last one that was begun when the round before ended
	begun      bool          // the disks had room for it
	running    bool          // a write or a job is
}

const (
	erasePause = 2 * time.Millisecond   // between two writes: the disk is for commits
	eraseWait  = 100 * time.Millisecond // between two looks at what a round waits for
)

// eraseWakes is when eraseTurn has something to do.
func (s *Shard) eraseWakes() clock.Instant {
	if s.o.JournalRetention <= 0 || s.erasure.running || s.draining {
		return clock.Never
	}
	return s.erasure.next
}

// eraseTurn does the next step of a round: a checkpoint, zeros over the commits that it covers, the manifest.
func (s *Shard) eraseTurn(out *Effects) {
	e, w := &s.erasure, &s.checkpoint
	if s.now.Mono < s.eraseWakes() {
		return
	}
	e.next = s.now.Mono.Add(min(eraseWait, s.o.JournalRetention/2))
	switch {
	case !e.begun:
		s.lookForRoom()
	case w.oldest <= e.checkpoint && !mutant.EraseEarly:
		if w.state == checkpointIdle && w.owed == 0 {
			s.wantCheckpoint()
		}
	case s.j.Old(): // until every core has a checkpoint
	case s.j.Erased():
		e.running = true
		store := s.shared.manifest
		s.job(jobErase, nil, func() any { return store.Prune() })
	default:
		if z, ok := s.j.Erase(); ok {
			e.running = true
			id := s.newOp(op{kind: opErase})
			out.IO = append(out.IO, IO{ID: id, Kind: IOWrite, Fd: z.Fd, Off: z.Off, Mem: z.Mem})
		}
	}
}

// lookForRoom begins a round, unless a disk is nearly full. Its checkpoint would have storage wait for room, and with
// it the readers of a broker that nobody writes to.
func (s *Shard) lookForRoom() {
	s.erasure.running = true
	files, dirs, least := s.o.FS, s.o.logDirs(), s.o.reserveSize(s.cores)+s.Stats().DirtyBytes*int64(s.cores)
	s.job(jobEraseRoom, nil, func() any {
		for _, dir := range dirs {
			if disk, err := files.Space(dir); err == nil && disk.Free < least {
				return dir
			}
		}
		return ""
	})
}

// lookedForRoom takes the directory that has none, or "".
func (s *Shard) lookedForRoom(full string) {
	e := &s.erasure
	if e.running, e.begun, e.next = false, full == "", s.now.Mono; !e.begun {
		e.next = s.now.Mono.Add(s.o.JournalRetention / 2)
		s.log.Warn("a disk is nearly full: journal and checkpoints keep copies of deleted records", "core", s.core,
			"dir", full)
	}
}

// zeroed takes the result of a write.
func (s *Shard) zeroed(res int32) {
	s.erasure.running = false
	if err := s.j.Zeroed(res); err != nil {
		s.fail("journal", err)
	} else if res > 0 {
		s.erasure.next = s.now.Mono.Add(erasePause)
	}
}

// erased ends a round. A manifest that found no room is left to the next.
func (s *Shard) erased(v any) {
	if err, _ := v.(error); err != nil && !vfs.Passes(err) {
		s.fail("manifest", err)
	}
	s.erasure = erasure{next: s.now.Mono.Add(s.o.JournalRetention / 2), checkpoint: s.checkpoint.number}
	s.j.Age()
}

package segment

import (
	"millrace/internal/vfs"
)

// A log whose files cannot be read, written or taken over is set aside: it answers with an
// error, and all others go on. That is no failure of the medium, after which nothing may be
// acknowledged any more (I7), but of names, rights, or something strange in the way. Nothing
// of the log is lost by it: what is in no file yet stays in memory, and travels in the
// checkpoints until a start finds the files in order, or a replica is cut to Nothing.

// setAside ends the service of one log.
func (s *Shard) setAside(l *Log, err error) {
	if l.fault != nil && vfs.OfName(err) { // so it is not Damaged, and nobody tries to empty it again and again
		l.fault = err
	}
	if l.fault != nil || l.dropped {
		return
	}
	l.fault = err
	s.stats.Aside++
	s.shared.condition(func(c *condition) { c.countAside(l.dirName(), 1) })
	s.log.Error("a partition is set aside, all others go on: unless it is fetched anew from another replica, "+
		"bring its files in order and start again, or see \"Partitions that are set aside\" in docs/OPERATIONS.md",
		"topic", l.Topic, "partition", l.TP.Partition, "dir", l.dir(), "err", err)
	if l.awaited {
		l.awaited = false
		s.checkpoint.waiting--
	}
	if s.checkpoint.state != checkpointIdle {
		s.checkpoint.again = true // it was noted as it would be when all is written
	}
	s.announce(l)
}

// clearFault is for a log whose files do not matter any more.
func (s *Shard) clearFault(l *Log) {
	if l.fault == nil {
		return
	}
	l.fault = nil
	s.stats.Aside--
	s.shared.condition(func(c *condition) { c.countAside(l.dirName(), -1) })
}

// countAside counts by names: a topic that was made anew has those of the one that is still being deleted.
func (c *condition) countAside(name string, by int) {
	if c.aside == nil {
		c.aside = map[string]int{}
	}
	if c.aside[name] += by; c.aside[name] == 0 {
		delete(c.aside, name)
	}
}

// Damaged says that files of the log are lost, or not what was written, as a start, a truncation or compaction has
// found; reads say it in their results. A new copy would help, which it does not against missing rights.
func (l *Log) Damaged() bool {
	if l.fault != nil {
		return !vfs.OfName(l.fault)
	}
	return l.clean.corrupt
}

// announce has those who wait for the log told to look at it.
func (s *Shard) announce(l *Log) {
	if !l.advanced {
		l.advanced = true
		s.advanced = append(s.advanced, l)
	}
}

// logIn is the log whose files are in a directory, nil: it is gone.
func (s *Shard) logIn(dir string) *Log {
	for _, l := range s.list {
		if l != nil && l.dir() == dir {
			return l
		}
	}
	return nil
}

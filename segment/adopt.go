package segment

import "millrace/segment/journal"

// firstSize is how large a core's first journal file is: a small one is quickly made, and on
// a disk that is full there is something for every core, also when there are more than the
// reserve was made for.
func (op *opening) firstSize() int64 {
	size := min(op.o.JournalFile, journal.FirstFile)
	disk, err := op.o.FS.Space(op.o.journalDir())
	if each := floor(disk.Free / int64(op.cores+1)); err == nil && each < size {
		size = max(each, minJournalFile)
	}
	return size
}

// Close closes all files. Drain first for a
// clean stop; without it the next Open replays the journal. No effect may be in
// flight.
func Close(shards []*Shard) error {
	var first error
	for _, s := range shards {
		if err := s.release(); err != nil && first == nil {
			first = err
		}
	}
	return first
}

// release closes files and gives memory back to the pool.
func (s *Shard) release() error {
	var first error
	note := func(err error) {
		if err != nil && first == nil {
			first = err
		}
	}
	note(s.j.Close())
	for g := s.files.use.First(); g != nil; g = g.fd.use.Next() {
		note(g.fd.f.Close())
	}
	if s.clean.now != nil {
		s.clean.now.end()
		s.clean.now = nil
	}
	for _, l := range s.list {
		if l == nil {
			continue
		}
		for _, c := range l.tail.live() {
			s.pool.Release(c.buf)
		}
		l.tail = tail{}
	}
	s.rd.release()
	for _, b := range s.mem.reserve {
		s.pool.Release(b)
	}
	s.mem = memory{}
	s.files = openFiles{}
	return first
}

package engine

import "millrace/segment"

const (
	// journalCommits is how many commits in a second a journal of its own must be worth: one
	// gathers while the last is written, so more journals only divide what the disk can do.
	journalCommits = 500
	// smallJournalFile still lets a commit gather a megabyte.
	smallJournalFile = 4 << 20
)

// journals is how many cores own partitions and a journal: all, or as many as the disk can
// serve and has room for. The others have connections only; shares of their requests travel.
func (b *Broker) journals() int {
	cores := b.cfg.Cores
	if n := b.cfg.Journals; n > 0 || cores == 1 {
		return min(max(n, 1), cores)
	}
	n := cores
	if room := b.cfg.JournalRoom; room > 0 {
		n = int(min(max(room/(segment.JournalFiles*smallJournalFile), 1), int64(n)))
	}
	commits := segment.ProbeCommits(b.cfg.FS, b.cfg.DataDir, b.cfg.JournalDir, n)
	if commits > 0 {
		n = min(max(int(commits/journalCommits), 1), n)
	}
	if n < cores {
		b.cfg.Log.Info("the disk is the limit: fewer journals than cores", "journals", n,
			"cores", cores, "commits_per_second", int(commits), "room_bytes", b.cfg.JournalRoom)
	}
	return n
}

// journalFile is the size of files with which so many journals stay within their room.
func (c *Config) journalFile(journals int) int64 {
	size := c.JournalFile
	for c.JournalRoom > 0 && size > smallJournalFile && size*segment.JournalFiles*int64(journals) > c.JournalRoom {
		size /= 2
	}
	return size
}

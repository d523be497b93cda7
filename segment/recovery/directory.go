package recovery

import (
	"sync"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// Options say what is read.
type Options struct {
	FS       vfs.FS
	Dir      string   // has manifest and checkpoints
	Dirs     []string // with partitions' files; Dir is the first
	Journals string   // directory of the journal files
	ID       [16]byte // directory.id
	Cores    int
	Home     func(tp protocol.TopicPartition) int // the core of a log that was not moved
	Topics   []Topic                              // of the cluster's image
	Deleted  map[protocol.TopicID]bool
	Workers  func(most int) int // on how many goroutines something is done for which most suit
	Progress *Progress
}

// Topic is one of the image. Partitions are 0 … Partitions−1.
type Topic struct {
	ID         protocol.TopicID
	Name       string
	Partitions int32
}

// Directory is what was found.
type Directory struct {
	o Options

	State    *manifest.State
	Records  map[protocol.TopicPartition]*manifest.Record // the newest of each log
	Journals []*journal.File
	Chains   []journal.Chain                 // what is to be replayed of them
	Base     uint64                          // opening of the newest whole set of checkpoints
	Clean    bool                            // the last stop was: nothing is to be replayed
	LastSwap uint64                          // generation of the newest segment that compaction made
	Moved    map[protocol.TopicPartition]int // cores of logs that are not at Home

	Places map[string]string // names of partitions' directories, and the data directory of each
	Faults map[string]error  // such names that no partition can have
	Doomed []string          // what is to be deleted after the start

	Notes       []string // what an operator should know
	Removed     []string // directories of deleted topics
	Quarantined []string // directories moved to quarantine/

	journalsOpened uint64 // what journalOpenedFile says

	seen   uint64 // the last opening that left anything behind
	relied uint64 // generation of the manifest that checkpoints rely on
	replay map[journal.ID]uint64
	ids    map[protocol.TopicID]bool // topics of the image
	mu     sync.Mutex                // of Notes, while several goroutines read
}

// New is a directory of which nothing was read. The steps are called in the order of a start:
// ReadManifest, ReadCheckpoints, NewerRecords, ReadJournals, CheckJournals, CheckDirs.
func New(o Options) *Directory { return &Directory{o: o} }

// OpenEpoch is the number of the opening that begins.
func (d *Directory) OpenEpoch() uint64 { return d.seen + 1 }

// Note adds to Notes, from any goroutine.
func (d *Directory) Note(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Notes = append(d.Notes, text)
}

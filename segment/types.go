package segment

import (
	"log/slog"
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// Durability is what an acknowledgement means.
type Durability = journal.Durability

// See there.
const (
	Fsync = journal.Fsync
	Write = journal.Write
)

// CorruptError names bytes that are not what we wrote.
type CorruptError = manifest.CorruptError

// Options of Open. Sizes are in bytes and per core; 0 takes the default.
type Options struct {
	FS         vfs.FS
	Dir        string
	Also       []string      // further directories, for partitions' files only
	JournalDir string        // of the journal files; "": Dir/journal
	Directory  [16]byte      // directory.id of meta.properties; in every journal header
	Pools      []*arena.Pool // one per core
	Durability Durability

	JournalFile int64 // of a small journal file, default 32 MiB
	JournalMax  int64 // of all journal files, default 512 MiB
	CacheBytes  int64 // written chunks that stay readable in memory, default 64 MiB
	OpenFiles   int   // of all cores together, default 4096
	PageWindow  int64 // of a file in the page cache, default vfs.PageWindow
	ZeroCopyMin int   // batches from this size on reach the journal uncopied, default 64 KiB
	ThroughMin  int   // and from this size on they may be written through to their segments, default 256 KiB
	LapsFrom    int   // logs of a core from which on its checkpoints go in laps, default 512
	// Grace is for how long nothing is deleted for its age after a start on a directory with records: the wall clock
	// may yet have to be set.
	Grace time.Duration
	// RetentionCheck is log.retention.check.interval.ms: retention looks at least so often, and a segment whose
	// records all came over a minute late stays for so long. 0: it looks when it will, and none stays.
	RetentionCheck time.Duration
	// JournalRetention is for how long copies of records may stay in journal, checkpoints and manifest; 0: any time.
	JournalRetention time.Duration

	ColdRate int64 // bytes a second that all cores read of old data beside writers, default readcache.DefaultRate

	ProducerBytes int64 // of the heap, for the state of idempotent producers; no limit by default

	Log *slog.Logger
	Now func() clock.Now // for Open only

	Serial bool // Open starts no goroutines: the simulator's are deterministic
}

// Known is what the raft image says should be on disk.
type Known struct {
	Topics  []KnownTopic
	Deleted map[protocol.TopicID]bool
}

// KnownTopic is one topic of the image. Partitions are 0 … Partitions−1.
type KnownTopic struct {
	ID         protocol.TopicID
	Name       string
	Partitions int32
	Config     LogConfig
}

// Report is what Open found, for the log line and the metrics.
type Report struct {
	OpenEpoch   uint64   // number of this opening
	Clean       bool     // the last stop was clean: nothing was replayed
	Logs        int      // partitions with data
	Replayed    int64    // bytes taken from journals
	Dropped     int64    // bytes of torn or unknown entries
	Quarantined []string // directories moved to quarantine/
	Removed     []string // directories of deleted topics
	Direct      bool     // the file system has O_DIRECT
	SyncAfter   bool     // commits are written and then synced: faster here than RWF_DSYNC
	Notes       []string // what an operator should know
	// Moved are the logs that are not where CoreOf says, and their cores.
	Moved map[protocol.TopicPartition]int
}

// Seq numbers the staged entries of a shard; it only grows. Durable names the last
// one that may be acknowledged.
type Seq = journal.Seq

// Admission says whether a request may be appended now.
type Admission uint8

const (
	Admitted Admission = iota
	Wait               // memory or journal is short: stop reading producers, ask again next turn
	Full               // no space on disk: KAFKA_STORAGE_ERROR
	Dead               // Err is set
)

// Effects is what a turn wants done. The slices are reused; IDs name completions.
type Effects struct {
	IO   []IO
	Jobs []Job
}

// Reset empties both lists and keeps their memory.
func (e *Effects) Reset() { e.IO, e.Jobs = e.IO[:0], e.Jobs[:0] }

// IOKind is the kind of a file operation.
type IOKind uint8

const (
	IORead IOKind = iota
	IOWrite
	IOSync // fdatasync
)

// IO is one file operation. What Mem and Vec name stays untouched and held until
// IODone; Vec itself is reused then.
type IO struct {
	ID    uint32
	Kind  IOKind
	Dsync bool // durable at completion (RWF_DSYNC)
	Last  bool // is to begin after what the turn sends
	Fd    int32
	Off   int64
	Mem   []byte
	Vec   [][]byte // pieces of a gathered write, instead of Mem; at most 1024
}

// Size is how many bytes the operation is about.
func (io *IO) Size() int {
	n := len(io.Mem)
	for _, b := range io.Vec {
		n += len(b)
	}
	return n
}

// Job is blocking file work for a helper goroutine. What Run returns goes to
// JobDone.
type Job struct {
	ID   uint32
	Run  func() any
	Does Does
}

// Does says what a job spends its time on, and so beside which others it had better run.
type Does uint8

// What jobs do.
const (
	Blocks   Does = iota
	Short         // it does not block: the core's own thread may do it, between two turns
	Opens         // a small file for a reader, of which there may be thousands: few had better run at a time
	Inflates      // a client's batch, which may take long: what writes must not wait for that
	Computes      // for long, between its reads and writes
)

// Result answers Read, FindTime and FindMaxTime.
type Result struct {
	ID     uint32
	Code   protocol.Code // None, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR, OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER
	Offset int64         // Find*: −1 when there is none
	Time   int64         // Find*: of that record, −1
	Epoch  int32         // Find*: leader epoch of that record, −1

	// Read: whole batches from the one that holds the offset, each piece with a
	// reference for the reader. The list is valid until the next Results.
	Extents []Extent
	Aborted []Abort // transactions with batches in them, if they were asked for
}

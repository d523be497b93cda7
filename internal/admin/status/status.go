package status

import "time"

// Source is where the admin server gets its figures. Every method may be called
// from any goroutine, and returns within about a second or fails.
type Source interface {
	// Ready is nil once clients are served; its error says what is waited for.
	Ready() error
	// Aside names the partitions that are not served because of their files.
	Aside() []string
	// Healthy is nil until a failure latched; its error is the failure.
	Healthy() error
	// Snapshot copies the figures of every core, partition and group.
	Snapshot() (*Snapshot, error)
	// Cores copies what the cores count, of the APIs below a key, and costs little.
	Cores(apis int) ([]Core, error)
}

// Snapshot is one broker at one moment.
type Snapshot struct {
	Broker     Broker
	Cores      []Core
	Partitions []Partition // sorted by topic, then partition
	Groups     []Group     // sorted by name
	Shares     []Group     // share groups of other brokers: the offsets that this one keeps
	Topics     map[string]Traffic

	Transactions Transactions
	TLS          []TLS
}

// Transactions are those that this broker coordinates.
type Transactions struct {
	IDs       map[string]int    // transactional ids by Kafka's word for their state
	OpenSince int64             // wall clock in ms of the begin of the oldest open one; 0: none is open
	Markers   int               // now: not yet written
	Ended     map[string]uint64 // by how: commit, abort, timeout
}

// Add adds those of another core.
func (t *Transactions) Add(o *Transactions) {
	if t.IDs == nil {
		t.IDs, t.Ended = make(map[string]int), make(map[string]uint64)
	}
	for state, n := range o.IDs {
		t.IDs[state] += n
	}
	for how, n := range o.Ended {
		t.Ended[how] += n
	}
	if t.OpenSince == 0 || o.OpenSince != 0 && o.OpenSince < t.OpenSince {
		t.OpenSince = o.OpenSince
	}
	t.Markers += o.Markers
}

// Broker is what does not change, or changes with the metadata image.
type Broker struct {
	Version    string
	ClusterID  string
	NodeID     int32
	Started    time.Time
	IO         string // "io_uring" or "epoll"
	Durability string // "fsync" or "write"
	Listeners  []string
	DataDir    string

	Cluster     Cluster
	Controller  bool  // this node leads the metadata quorum
	Brokers     int   // registered brokers
	Topics      int   // including internal ones
	ImageIndex  int64 // raft index of the metadata image in use
	DiskFree    int64 // bytes left to this user in the filesystem of the fullest data directory
	DiskTotal   int64
	OfflineLogs int // partitions that this node should serve and cannot

	HelperFileOps uint64 // reads, writes and syncs of files that were not a core's ring's
}

// Cluster is what a broker knows of its cluster.
type Cluster struct {
	Leader                 int32  // of the metadata quorum, −1: none
	Term, Last, Committed  uint64 // of its log
	Voters, Active, Fenced int    // brokers
	ClockAhead             int64  // ms of this broker's clock beyond what most brokers' have reached

	Partitions         int
	Offline, Displaced int // partitions: without a leader; not led by the preferred one
	Short              int // under-replicated partitions
	Lacking            int // under-replicated partitions with a replica here
	// Partitions that this broker leads.
	Leads, UnderReplicated, UnderMin, AtMin, Reassigning int
}

// Replicas is what a core has done with other brokers.
type Replicas struct {
	Shrinks, Expands, Refused uint64 // changes of in-sync sets that it proposed
	Elections, Unclean        uint64 // that it won
	Truncations               uint64
	BytesIn, BytesOut         uint64
}

// API is the figures of one API key on one core.
type API struct {
	Requests uint64
	Errors   [Codes]uint64 // in answers, one for each topic or partition that has one: see Fail
	BytesIn  uint64
	BytesOut uint64
	Latency  Histogram // microseconds from the whole request read to the answer handed to the kernel
}

// Codes is how many of Kafka's error codes are told apart, −1 being the first.
const Codes = 160

// Fail counts an error in an answer. Codes that are not known share the last place.
//
//hot:noalloc
func (a *API) Fail(code int16) {
	at := int(code) + 1
	if at < 0 || at >= Codes {
		at = Codes - 1
	}
	a.Errors[at]++
}

// Core is what one core counts. All figures are since start unless they say now.
type Core struct {
	Index int

	BusyNanos   uint64 // spent in turns
	ParkedNanos uint64 // spent waiting in Reap
	CPUNanos    uint64 // of its thread, with the kernel's part
	Turns       uint64
	Ops         uint64 // ring operations submitted

	Calls      uint64 // system calls of the core, and of others for its ring
	Wakeups    uint64 // times that its thread slept and was woken
	FileOps    uint64 // reads, writes and syncs of files by its ring
	FreshBytes uint64 // off-heap memory used for the first time since the kernel gave it
	Copied     Copied
	Uncopied   uint64 // bytes that went to clients without a copy

	Connections   int // now
	Accepted      uint64
	Logins        Logins
	Refused       uint64 // closed at accept: a limit
	BadFrames     uint64 // closed for bytes that are no request
	PausedReads   int    // now: connections not read, for back-pressure
	ParkedFetches int    // now: fetches that wait for data

	APIs []API // by API key

	Throttled    [len(Throttles)]Throttle
	QuotaBuckets int // now
	// Microseconds from the timestamp of the first batch in a response from memory to that response. It is
	// as exact as the producer's clock, which counts milliseconds.
	EndToEnd    Histogram
	MessagesOut float64 // BytesOut by the mean size of each log's records
	Refusals    Refusals

	MessagesIn     uint64 // records appended by producers
	BytesIn        uint64 // bytes of their batches
	BytesOut       uint64 // bytes of batches sent to consumers
	FailedProduce  uint64 // partitions of produce requests refused
	FailedFetch    uint64
	ColdReads      uint64 // reads that went to the disk
	ColdReadBytes  uint64
	SegmentBytes   uint64    // written to partitions' files
	JournalBytes   uint64    // written to the journal, padding included
	Commits        uint64    // group commits
	TwoSteps       uint64    // of them: a write and then fdatasync, not one write with RWF_DSYNC
	ThroughBytes   uint64    // written through to segments, and so in no commit
	CommitSize     Histogram // bytes of one group commit
	CommitLatency  Histogram // microseconds of one group commit
	JournalBacklog int64     // now: bytes not yet checkpointed
	JournalLimit   int64
	CacheBytes     int64 // now: chunks kept for readers
	CacheLimit     int64
	PinnedBytes    int64 // now: memory held by sends in flight
	ArenaBytes     int64 // now: off-heap memory held in all
	ArenaLimit     int64
	GroupBytes     int64 // now: held by consumer groups, by estimate
	GroupLimit     int64
	Producers      Producers
	Partitions     int    // now: logs owned by this core
	Waits          bool   // now: its storage waits, for room as a rule
	Rebalances     uint64 // of consumer groups, begun
	Shares         Shares
	Replicas       Replicas
	Cleaner        Cleaner
}

// Shares is what share groups do with the partitions of a core.
type Shares struct {
	Sessions     int    // now: of the core's connections
	InFlight     int64  // now: records between the start and the end offsets of the groups
	Delivered    uint64 // records given to members, each time
	Redelivered  uint64 // of these, not for the first time
	Acknowledged uint64
	Archived     uint64 // given up: rejected, or delivered too often
	Expired      uint64 // locks that ended without an acknowledgement
}

// Copied is how often bytes were copied from one place in memory to another, by where they went.
type Copied struct {
	Received uint64 // from sockets
	Sent     uint64 // to sockets
	Tail     uint64 // to the newest records of logs
	Journal  uint64 // to the buffers of group commits
}

// Producers is the state that a core's partitions have of idempotent producers.
type Producers struct {
	Bytes, Limit           int64  // now, by estimate
	Evicted, EvictedActive uint64 // before they expired; those of them that were seen within 15 minutes
}

// Cleaner is the compaction of one core's logs.
type Cleaner struct {
	Runs          uint64 // cleanings of a log that ended well
	Failed        uint64
	Swaps         uint64 // new segments in place of old ones
	ReadBytes     uint64
	WrittenBytes  uint64
	RecordsIn     uint64 // looked at
	RecordsOut    uint64 // of them kept
	MaxDirtyRatio float64
	LastMillis    int64 // wall clock of the last run's end, 0: none
	Uncleanable   int   // now: logs left alone because they are damaged
	Running       bool  // now
}

// Partition is one log.
type Partition struct {
	Topic     string
	Partition int32
	Internal  bool
	Core      int
	Leader    int32
	Epoch     int32
	Replicas  int
	InSync    int
	Behind    bool // this replica is not among those: its marks may be old
	Start     int64
	Stable    int64
	High      int64
	End       int64
	Bytes     int64
	Segments  int

	// Of the slowest follower, where this broker leads.
	ReplicaLag, ReplicaLagBytes int64
	ReplicaLagTime              float64 // seconds

	MessagesIn uint64
}

// Traffic is what producers have appended to a topic on this broker, and consumers have been sent.
type Traffic struct{ MessagesIn, BytesIn, BytesOut uint64 }

// Plus is the sum of two.
func (t Traffic) Plus(o Traffic) Traffic {
	return Traffic{t.MessagesIn + o.MessagesIn, t.BytesIn + o.BytesIn, t.BytesOut + o.BytesOut}
}

// Group is one consumer group.
type Group struct {
	Name       string
	State      string // Kafka's words: Empty, PreparingRebalance, CompletingRebalance, Stable, Dead
	Type       string // classic, consumer, share or streams
	Protocol   string
	Members    int
	Rebalances uint64 // begun since this process coordinates the group
	Offsets    []GroupOffset
}

// GroupOffset is one committed offset and how far it is behind.
type GroupOffset struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Committed int64   `json:"committed"`   // of a share group: the first record that it is not done with
	Settled   int64   `json:"-"`           // records behind that with which it is
	Lag       int64   `json:"lag"`         // records up to the high watermark; -1 unknown
	LagTime   float64 `json:"lag_seconds"` // since the first record not yet read was appended; -1 unknown
	Age       float64 `json:"age_seconds"` // LagTime, estimated where that record is not in memory
}

// GroupState is what one group waits for. Times are in seconds; −1: not known, or none.
type GroupState struct {
	Type       string        `json:"type"`
	State      string        `json:"state"`
	Since      float64       `json:"state_for_seconds"`
	Ends       float64       `json:"rebalance_ends_in_seconds"` // without those that are late
	Members    int           `json:"members"`
	Rebalances uint64        `json:"rebalances"`
	Late       []GroupMember `json:"late"` // who holds the group up
	Commit     *GroupCommit  `json:"last_commit"`
	Pending    int           `json:"partitions_in_transactions"`
	Offsets    []GroupOffset `json:"offsets"`
	Behind     []GroupMember `json:"behind"`             // who reads the partition that is Furthest
	Obstacle   string        `json:"obstacle,omitempty"` // why a streams group is not ready
}

// Furthest is the partition with the most lag, nil if there are no offsets.
func (s *GroupState) Furthest() (worst *GroupOffset) {
	for i := range s.Offsets {
		if o := &s.Offsets[i]; worst == nil || o.Lag > worst.Lag {
			worst = o
		}
	}
	return worst
}

// GroupMember is a member that a group waits for. Owes says what for: to "join" again, its "first join",
// to "assign" partitions to the others, to "revoke" some, to "wait" for such that others have to give back,
// or a "heartbeat".
type GroupMember struct {
	ID         string  `json:"id"`
	Client     string  `json:"client_id"`
	Host       string  `json:"host"`
	Owes       string  `json:"owes"`
	Partitions int     `json:"partitions"` // to revoke
	Silent     float64 `json:"silent_seconds"`
	Left       float64 `json:"expires_in_seconds"`
}

// GroupCommit is the offset that was committed last.
type GroupCommit struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	At        int64   `json:"timestamp"` // milliseconds since the epoch
	Ago       float64 `json:"seconds_ago"`
}

package engine

import (
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/engine/sasl"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/tlsio/stage"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// Listener is one address that clients connect to.
type Listener struct {
	Name     string // upper case, as in listeners=NAME://…
	Bind     string // host:port; port 0 picks a free one
	Host     string // advertised; "" tells the client the address it connected to
	Port     int32  // advertised; 0 is the bound port
	Loopback bool   // bound to loopback only
	Protocol string // PLAINTEXT (or ""), SSL, SASL_PLAINTEXT or SASL_SSL

	SASL *sasl.Listener // where it Authenticates
	TLS  stage.Acceptor // of one that is encrypted
}

// Encrypted says whether its clients speak TLS.
func (l *Listener) Encrypted() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// Authenticates says whether its clients log in by SASL.
func (l *Listener) Authenticates() bool { return strings.HasPrefix(l.Protocol, "SASL") }

// endpoints are listeners as the cluster is told of them.
func endpoints(list []Listener) (eps []raftmeta.Endpoint) {
	for _, l := range list {
		eps = append(eps, raftmeta.Endpoint{Listener: l.Name, Host: l.Host, Port: l.Port})
	}
	return eps
}

// Config is what the broker is started with. Names in comments are those of Kafka's
// server properties.
type Config struct {
	NodeID     int32
	Rack       string
	DataDir    string
	AlsoDirs   []string // further ones, for partitions' files only
	Listeners  []Listener
	Cores      int
	IO         string // "auto", "uring" or "epoll"
	Durability segment.Durability
	ClusterID  string            // "": a new cluster gets a random one
	Static     map[string]string // server properties as given, for DescribeConfigs

	MemoryBytes     int64  // off-heap memory of all cores
	CacheBytes      int64  // cache.bytes: written chunks kept for readers, all cores
	ProducerBytes   int64  // producer.memory.bytes: heap for the state of idempotent producers, all cores; 0: any
	JournalFile     int64  // bytes of one journal file
	JournalDir      string // journal.dir: of the journal files; "": in DataDir
	JournalMaxBytes int64  // all cores together, but segment.JournalFiles for each
	JournalRoom     int64  // journal.max.bytes: journals are fewer and their files smaller to stay within it; 0: any
	JournalMillis   int64  // journal.retention.ms: segment.Options.JournalRetention; −1: for any time
	ThroughMin      int    // write.through.min.bytes: as in segment.Options
	ColdRate        int64  // cold.read.bytes.per.second: as in segment.Options
	GraceMillis     int64  // log.initial.task.delay.ms: segment.Options.Grace
	CheckMillis     int64  // log.retention.check.interval.ms: segment.Options.RetentionCheck
	OpenFiles       int    // segment files of all cores that may be open; 0: storage's default
	Journals        int    // journal.count: the first so many cores own partitions; 0: as the disk suits

	RequestMaxBytes     int32 // socket.request.max.bytes
	MaxConnections      int   // max.connections
	ConnectionRoom      int   // what the limit of open files allows of them; 0: any number
	MaxConnectionsPerIP int   // max.connections.per.ip; loopback is exempt
	IdleMillis          int64 // connections.max.idle.ms
	StallMillis         int64 // request.stall.ms: for so long a large request need not come on
	AutoCreate          bool  // auto.create.topics.enable
	NumPartitions       int32 // num.partitions
	DeleteTopicEnable   bool  // delete.topic.enable

	Sockets    conn.SocketLimits
	Authorizer authz.Options

	FetchMaxBytes       int32 // fetch.max.bytes
	SessionSlots        int   // max.incremental.fetch.session.cache.slots
	OffsetsPartitions   int32 // offsets.topic.num.partitions
	OffsetsSegmentBytes int64 // offsets.topic.segment.bytes
	Groups              GroupConfig
	Cluster             ClusterConfig

	MaxUnauthenticated int                   // max.connections.unauthenticated
	LoginMillis        int64                 // connections.max.unauthenticated.ms
	Bootstrap          []raftmeta.Credential // of bootstrap.user
	BootstrapLacks     error                 // why they could not be made: that ends a start which needs them

	Log      *slog.Logger
	LogLevel *slog.LevelVar // of Log
	Audit    *slog.Logger   // nil: logins and denials go to Log, which tells of administrative acts anyway
	Clock    clock.Clock
	FS       vfs.FS
	Seed     uint64 // of session and member ids; 0 takes a random one

	// ReloadTLS reads the certificates again, and may block; nil: there are none.
	ReloadTLS func() error

	// Failpoint is told each of Failpoints that a core has reached, when its turn is over; nil: nobody is.
	Failpoint func(name string)

	entropy [16]byte // of the system, see Start; nothing in a simulation

	snapshotEach int64 // coord.Options.SnapshotEach, state.Options.RewriteFrom
	alignFrom    int   // conn.Core.AlignFrom
	lapsFrom     int   // segment.Options.LapsFrom

	serial bool // storage opens without goroutines: NewSimBroker
	// Version is the program's, for logs and metrics.
	Version string
}

// chance is a core's source of it: it follows from Seed and what Start drew.
func (c *Config) chance(core int) *rand.ChaCha8 {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], c.Seed)
	binary.LittleEndian.PutUint64(seed[8:], uint64(core))
	copy(seed[16:], c.entropy[:])
	return rand.NewChaCha8(seed)
}

// dirs are all data directories, the one with journals and metadata first.
func (c *Config) dirs() []string { return append([]string{c.DataDir}, c.AlsoDirs...) }

// ClusterConfig is for a broker that has peers.
type ClusterConfig struct {
	Size      int           // brokers that it is started with, 0: it has no peers
	Heartbeat time.Duration // broker.heartbeat.interval.ms
	Session   time.Duration // broker.session.timeout.ms
	Boot      string        // names this boot of the kernel; "": not known
}

// usualReplicas is how many a partition has in a cluster where nobody says it.
const usualReplicas = 3

// GroupConfig is what the group coordinator is started with.
type GroupConfig struct {
	MemoryBytes             int64 // group.memory.bytes: what groups may hold, all cores; 0: an eighth of MemoryBytes
	InitialRebalanceDelayMs int32 // group.initial.rebalance.delay.ms
	MinSessionTimeoutMs     int32 // group.min.session.timeout.ms
	MaxSessionTimeoutMs     int32 // group.max.session.timeout.ms
	MaxSize                 int32 // group.max.size
	OffsetMetadataMaxBytes  int32 // offset.metadata.max.bytes
	CommitTimeoutMs         int32 // offsets.commit.timeout.ms
	Codec                   int32 // offsets.topic.compression.codec
	OffsetsRetentionMinutes int64 // offsets.retention.minutes
	OffsetsRetentionCheckMs int64 // offsets.retention.check.interval.ms
}

// Defaults gives Kafka's defaults, and ours where Kafka has none.
func Defaults() Config {
	return Config{
		NodeID:              1,
		DataDir:             "data",
		Cores:               1,
		IO:                  "auto",
		Durability:          segment.Fsync,
		JournalFile:         32 << 20,
		JournalMaxBytes:     512 << 20,
		JournalMillis:       3_600_000,
		RequestMaxBytes:     100 << 20,
		MaxConnections:      10_000,
		MaxConnectionsPerIP: 1_000,
		IdleMillis:          600_000,
		GraceMillis:         30_000,
		CheckMillis:         300_000,
		StallMillis:         30_000,
		MaxUnauthenticated:  1_000,
		LoginMillis:         10_000,
		AutoCreate:          true,
		NumPartitions:       1,
		DeleteTopicEnable:   true,
		FetchMaxBytes:       55 << 20,
		SessionSlots:        1000,
		OffsetsPartitions:   50,
		OffsetsSegmentBytes: 100 << 20,
		Groups: GroupConfig{
			InitialRebalanceDelayMs: 3000,
			MinSessionTimeoutMs:     6000,
			MaxSessionTimeoutMs:     1_800_000,
			MaxSize:                 1<<31 - 1,
			OffsetMetadataMaxBytes:  4096,
			CommitTimeoutMs:         5000,
			OffsetsRetentionMinutes: 10_080,
			OffsetsRetentionCheckMs: 600_000,
		},
		Cluster:  ClusterConfig{Heartbeat: 300 * time.Millisecond, Session: 3 * time.Second},
		Log:      slog.Default(),
		LogLevel: new(slog.LevelVar),
		Clock:    clock.System{},
		FS:       vfs.OS(),
	}
}

// parts is what one core is built from.
type parts struct {
	id     int
	cfg    *Config
	pool   *arena.Pool
	shard  *segment.Shard
	dir    directoryIDs
	quorum raftmeta.Quorum
	bound  []Listener // with the ports that were really bound
	addrs  func(fd int32) (local, remote string)
	placed map[protocol.TopicPartition]int
	opened *raftmeta.Image // that storage was opened by
	epoch  int64           // of the broker in its cluster
}

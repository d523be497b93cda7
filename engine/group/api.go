package group

import (
	"time"

	"millrace/engine/coord"
	"millrace/engine/group/assign"
	"millrace/engine/group/consumer"
	"millrace/internal/logbuf"
)

// What goes between the coordinator and its runtime.
type (
	Token   = coord.Token
	Ticket  = coord.Ticket
	Reply   = coord.Reply
	Record  = coord.Record
	Append  = coord.Append
	Effects = coord.Effects
	Topics  = coord.Topics
)

// Client is who sent a request.
type Client struct {
	ID   string
	Host string // as Java prints an InetAddress: "/127.0.0.1"
}

// Options of a Coordinator; the names in the comments are Kafka's.
type Options struct {
	MinSessionTimeout time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout time.Duration // group.max.session.timeout.ms
	InitialDelay      time.Duration // group.initial.rebalance.delay.ms
	MaxSize           int           // group.max.size
	OffsetMetadataMax int           // offset.metadata.max.bytes
	OffsetsRetention  time.Duration // offsets.retention.minutes
	RetentionCheck    time.Duration // offsets.retention.check.interval.ms
	CommitTimeout     time.Duration // offsets.commit.timeout.ms; 0: there is none
	BatchMax          func() int    // max.message.bytes of __consumer_offsets, as it is now
	Memory            int           // bytes that the groups may hold, by estimate
	Seed              uint64        // of the member ids
	Topics            Topics
	Consumer          ConsumerOptions
	Kinds             []Kind         // types of groups beside classic and consumer groups
	Log               *logbuf.Buffer // nil: nobody listens
}

// ConsumerOptions are those of consumer groups (KIP-848).
type ConsumerOptions struct {
	// Catalog is all topics as they are now; nil: the consumer protocol is disabled
	// (group.coordinator.rebalance.protocols).
	Catalog            func() consumer.Catalog
	MaxSize            int           // group.consumer.max.size
	Assignors          []string      // group.consumer.assignors
	SessionTimeout     Bounded       // group.consumer.session.timeout.ms
	HeartbeatInterval  Bounded       // group.consumer.heartbeat.interval.ms
	AssignmentInterval Bounded       // group.consumer.assignment.interval.ms
	RegexRefresh       time.Duration // group.consumer.regex.refresh.interval.ms
	Upgrade            bool          // group.consumer.migration.policy: upgrade, bidirectional
	Downgrade          bool          // the same: downgrade, bidirectional
	// Config is what is set for one group; nil: nothing for any.
	Config func(group string) GroupConfig
}

// Bounded is a time that may be set for each group, and what it may be (the .min. and .max. of it).
type Bounded struct{ Default, Min, Max time.Duration }

// GroupConfig are the dynamic configs of one group; nil: not set.
type GroupConfig struct {
	SessionTimeout     *time.Duration // consumer.session.timeout.ms
	HeartbeatInterval  *time.Duration // consumer.heartbeat.interval.ms
	AssignmentInterval *time.Duration // consumer.assignment.interval.ms
}

// of is what holds for a group. What is out of bounds, since these changed, is the nearest within.
func (b Bounded) of(set *time.Duration) time.Duration {
	if set == nil {
		return b.Default
	}
	return min(max(*set, b.Min), b.Max)
}

// complete gives what is not set Kafka's defaults: groups may be loaded though their protocol is
// disabled.
func (o *ConsumerOptions) complete() {
	if len(o.Assignors) == 0 {
		set := *o
		*o = Defaults().Consumer
		o.Catalog, o.Config = set.Catalog, set.Config
	}
}

// catalog is all topics; none are known where the protocol is disabled.
func (o *ConsumerOptions) catalog() consumer.Catalog {
	if o.Catalog == nil {
		return consumer.Catalog{Names: func(func(string) bool) {}}
	}
	return o.Catalog()
}

func (o *ConsumerOptions) config(group string) (set GroupConfig) {
	if o.Config != nil {
		set = o.Config(group)
	}
	return set
}

// Defaults returns Kafka's defaults. Topics is still to be set.
func Defaults() Options {
	return Options{
		MinSessionTimeout: 6 * time.Second,
		MaxSessionTimeout: 30 * time.Minute,
		InitialDelay:      3 * time.Second,
		MaxSize:           1<<31 - 1,
		OffsetMetadataMax: 4096,
		OffsetsRetention:  7 * 24 * time.Hour,
		RetentionCheck:    10 * time.Minute,
		BatchMax:          func() int { return 1048588 },
		Memory:            64 << 20,
		Consumer: ConsumerOptions{
			MaxSize:            1<<31 - 1,
			Assignors:          []string{assign.Uniform, assign.Range},
			SessionTimeout:     Bounded{45 * time.Second, 45 * time.Second, time.Minute},
			HeartbeatInterval:  Bounded{5 * time.Second, 5 * time.Second, 15 * time.Second},
			AssignmentInterval: Bounded{time.Second, 0, 15 * time.Second},
			RegexRefresh:       10 * time.Minute,
			Upgrade:            true,
			Downgrade:          true,
		},
	}
}

// expireGroups and expireRecords bound the work of one retention step in a turn, and the batches
// that it and the deletion of topics write.
const (
	expireGroups  = 200
	expireRecords = 500
)

// newMemberTimeout is how long a new member's first JoinGroup may wait: its client may
// be gone, and it cannot send heartbeats yet. Kafka has it fixed, too.
const newMemberTimeout = 5 * time.Minute

// Stats are figures for metrics.
type Stats struct {
	Groups  [stateCount]int // classic ones, by State
	Other   int             // those of other types
	Offsets int             // committed offsets held
	Pending int             // batches not yet durable
	Skipped uint64          // records of other kinds met while loading
	Bad     uint64          // records met while loading that could not be read
}

// State is a group's state.
type State uint8

// Kafka's states of a classic group. A dead group is one that is unknown.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
	stateCount
)

var stateNames = [stateCount]string{
	"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead",
}

// String is the name in ListGroups and DescribeGroups.
func (s State) String() string { return stateNames[s] }

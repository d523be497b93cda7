package admin

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/internal/logbuf"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// Topics of the broker itself, in Kafka's own schemas.
const (
	OffsetsTopic      = "__consumer_offsets"  // what groups committed
	TransactionsTopic = "__transaction_state" // transactional ids
	SharesTopic       = "__share_group_state" // what share groups have in flight
)

// InternalTopic is how one of them is created when it is first used.
type InternalTopic struct {
	Partitions   int32
	SegmentBytes int64
	Compression  string
	Replicas     int64 // as far as the cluster has brokers
	MinInSync    int64 // 0: the default
	Whole        bool  // all records count, not the last ones alone: nobody may compact it
}

// Core is what the answers need of the core that gives them.
type Core interface {
	// Image is the newest one that the core has.
	Image() *raftmeta.Image
	// Propose asks the quorum to agree on a command; then runs when the core's image has it.
	Propose(cmd raftmeta.Command, then func(o raftmeta.Outcome, err error))
	// Work has a helper run something that may take long, or block.
	Work(run func() any, then func(v any))
	// OnPartitions does what is listed, and then done.
	OnPartitions(list []PartitionWork, done func())
	// SetLogLevel is for the whole program; then runs when every core's next turn has it.
	SetLogLevel(level slog.Level, then func())
	// Controller is the broker that clients are told to send changes to.
	Controller() protocol.NodeID
	// Members and SetVoter are those of raftmeta.Peers.
	Members(then func(raftmeta.Members, error))
	SetVoter(node protocol.NodeID, directory [16]byte, votes bool, then func(raftmeta.Item))
}

// Options is what a Cluster is made with. Names in comments are those of server properties.
type Options struct {
	Node       protocol.NodeID
	Endpoints  []raftmeta.Endpoint // this broker's, by conn.Session.Listener; no host: the client's own
	Rules      *[protocol.KeyCount]conn.Rule
	Configs    *configdef.Resolver
	Chance     *rand.ChaCha8 // of topic ids
	Log        *logbuf.Buffer
	ReloadTLS  func() error // may block; nil: there is no TLS
	FS         vfs.FS
	Dirs       []string // log.dirs
	AutoCreate bool     // auto.create.topics.enable
	Authorizes bool     // there is an authorizer
	MayDelete  bool     // delete.topic.enable
	Partitions int32    // num.partitions
	Size       int      // brokers that the cluster was started with, 0: there are no peers
	Internal   map[string]InternalTopic
}

// Cluster is what a core says of the cluster, and has changed in it.
type Cluster struct {
	core Core
	Options
	logDirs []string // Dirs, as clients know them
	pids    producerIDs
	served  []kmsg.ApiVersionsResponseApiKey // what every new connection asks for
}

// New makes the Cluster of a core.
func New(core Core, o Options) *Cluster {
	o.Configs.LogLevel = func() string { return logLevel(o.Log.Level) }
	k := &Cluster{core: core, Options: o}
	for _, dir := range o.Dirs {
		k.logDirs = append(k.logDirs, LogDir(dir))
	}
	return k
}

// Endpoint is where a client finds a broker, by the listener that it came in on. False: nowhere.
func (k *Cluster) Endpoint(s *conn.Session, id protocol.NodeID) (hot.Endpoint, bool) {
	b, own := k.core.Image().Broker(id), &k.Endpoints[s.Listener]
	if b == nil {
		return hot.Endpoint{}, false
	}
	if s.Internal { // the console dials brokers by their ids
		return hot.Endpoint{ID: id, Host: "node-" + strconv.Itoa(int(id)), Port: 9092, Rack: b.Rack}, true
	}
	if id == k.Node {
		return hot.Endpoint{ID: id, Host: cmp.Or(own.Host, s.Local), Port: own.Port, Rack: b.Rack}, true
	}
	for _, e := range b.Endpoints {
		if e.Listener == own.Listener {
			return hot.Endpoint{ID: id, Host: e.Host, Port: e.Port, Rack: b.Rack}, true
		}
	}
	return hot.Endpoint{}, false
}

// Defaults are num.partitions and default.replication.factor.
func (k *Cluster) Defaults() raftmeta.Defaults {
	replicas := k.Configs.Int64(k.core.Image(), "default.replication.factor")
	return raftmeta.Defaults{Partitions: k.Partitions, Replication: int16(replicas)}
}

// FirstUse is a topic that is created because somebody uses it, or why it cannot be.
func (k *Cluster) FirstUse(name string) (raftmeta.NewTopic, raftmeta.Item) {
	s := raftmeta.TopicSpec{Name: name, Partitions: -1, Replication: -1}
	if t, internal := k.Internal[name]; internal { // as Kafka has it
		s.Partitions, s.Configs = t.Partitions, []raftmeta.Config{
			{Name: "cleanup.policy", Value: "compact"},
			{Name: "compression.type", Value: t.Compression},
			{Name: "segment.bytes", Value: strconv.FormatInt(t.SegmentBytes, 10)},
		}
		// It must not be born with fewer replicas because one broker was the first to come.
		brokers := len(k.core.Image().Brokers())
		if s.Replication = int16(max(min(t.Replicas, int64(max(k.Size, brokers))), 1)); int(s.Replication) > brokers {
			return raftmeta.NewTopic{}, raftmeta.Item{Code: protocol.LeaderNotAvailable,
				Message: fmt.Sprintf("%d brokers of %d have registered.", brokers, s.Replication)}
		}
		if t.MinInSync > 0 && s.Replication > 1 {
			s.Configs = append(s.Configs, raftmeta.Config{Name: raftmeta.MinInSync, Value: fmt.Sprint(t.MinInSync)})
		}
		if name == TransactionsTopic { // whatever the cluster's default: a lost decision would tear transactions
			s.Configs = append(s.Configs, raftmeta.Config{Name: raftmeta.UncleanElection, Value: "false"})
		}
		if t.Whole {
			s.Configs[0].Value = "delete"
			s.Configs = append(s.Configs, raftmeta.Config{Name: "retention.ms", Value: "-1"})
		}
	}
	return raftmeta.Plan(k.core.Image(), s, k.newTopicID(), k.Defaults())
}

// PlanTopic is a topic as CreateTopics would make it.
func (k *Cluster) PlanTopic(t *kmsg.CreateTopicsRequestTopic) (raftmeta.NewTopic, raftmeta.Item) {
	return k.wantedTopic(t, false)
}

// newTopicID is a random id; never zero, and without a leading dash in its text.
func (k *Cluster) newTopicID() protocol.TopicID {
	for {
		var id protocol.TopicID
		_, _ = k.Chance.Read(id[:])                        // never fails
		if dash := id[0]>>2 == 62; !dash && !id.IsZero() { // 62 is the dash of base64
			return id
		}
	}
}

// decide has the quorum decide on a command about n things, or, if it is only to be validated, says
// what it would. each gets the result of every one of them, with the image that has it; done ends the
// answer.
func (k *Cluster) decide(cmd raftmeta.Command, n int, validateOnly bool,
	each func(img *raftmeta.Image, i int, it raftmeta.Item), done func()) {
	settle := func(img *raftmeta.Image, o raftmeta.Outcome, err error) {
		for i := range n {
			if err != nil {
				each(img, i, undecided(err))
				continue
			}
			each(img, i, o.Items[i])
		}
		done()
	}
	switch {
	case n == 0:
		done()
	case validateOnly:
		img, o := raftmeta.Suppose(k.core.Image(), cmd)
		settle(img, o, nil)
	default:
		k.core.Propose(cmd, func(o raftmeta.Outcome, err error) { settle(k.core.Image(), o, err) })
	}
}

// undecided is codeOf, with words where an operator has to act.
func undecided(err error) raftmeta.Item {
	if errors.Is(err, raftmeta.ErrLevel) {
		return raftmeta.Item{Code: protocol.UnsupportedVersion, Message: err.Error()}
	}
	return raftmeta.Item{Code: codeOf(err)}
}

// codeOf is what a client is told of a proposal that the quorum did not take.
func codeOf(err error) protocol.Code {
	if errors.Is(err, raftmeta.ErrNoSpace) {
		return protocol.KafkaStorageError
	}
	return protocol.RequestTimedOut // retriable, and true: its fate may be unknown
}

// once gives each thing of a request's list once, and says whether it is there again.
func once[T any, K comparable](list []T, name func(*T) K) iter.Seq2[*T, bool] {
	return func(yield func(*T, bool) bool) {
		counts := make(map[K]int, len(list))
		for i := range list {
			counts[name(&list[i])]++
		}
		for i := range list {
			of := name(&list[i])
			n := counts[of]
			delete(counts, of)
			if n > 0 && !yield(&list[i], n > 1) {
				return
			}
		}
	}
}

// errorOf is an item as answers carry it: no text is null.
func errorOf(it raftmeta.Item) (code int16, message *string) {
	return int16(it.Code), Nullable(it.Message)
}

// Nullable is null for no text.
func Nullable(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// noOperations is what authorized-operations fields hold when they were not asked for.
const noOperations = -1 << 31

// The bits of Kafka's AclOperation that apply to a resource; engine/authz leaves those that the client has.
const (
	topicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	clusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
)

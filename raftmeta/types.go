package raftmeta

import (
	"sort"

	"millrace/protocol"
)

// Partition is the agreed state of one partition. Slices are shared and never written.
type Partition struct {
	Leader         protocol.NodeID // -1: none
	LeaderEpoch    protocol.Epoch
	PartitionEpoch int32 // grows with every change of this struct (KIP-497)
	Replicas       []protocol.NodeID
	ISR            []protocol.NodeID
	ELR            []protocol.NodeID // eligible leader replicas (KIP-966)
	LastKnownELR   []protocol.NodeID // were eligible, and may have lost records since
	Emptied        []protocol.NodeID // have lost all records, and not been in sync since
	// Adding and Removing are among Replicas while a reassignment is under way (KIP-455).
	Adding, Removing []protocol.NodeID
	// Unclean is the leader epoch of the last election that may have lost committed records; 0: there was none.
	Unclean protocol.Epoch
}

// NoLeader is Partition.Leader of a partition that is offline.
const NoLeader protocol.NodeID = -1

// Reassigning says whether replicas are being added or removed.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// UnderReplicated has Kafka's meaning: replicas that are being added do not count.
func (p *Partition) UnderReplicated() bool { return len(p.ISR) < len(p.Replicas)-len(p.Adding) }

// Topic is one topic with all its partitions; its index in Partitions is the number.
type Topic struct {
	ID         protocol.TopicID
	Name       string
	Internal   bool
	Created    uint64 // log index of its creation
	Partitions []Partition
	// Configs are the overrides of this topic, never nil.
	Configs *Configs
}

// Config is one explicitly set value.
type Config struct{ Name, Value string }

// Configs are the explicitly set values of one resource, sorted by name. Two equal pointers
// are equal sets; a changed set has a new pointer, so the pointer can key a cache.
type Configs struct {
	list  []Config
	index uint64
}

// noConfigs is what an unknown resource has.
var noConfigs = &Configs{}

// List returns the values sorted by name. Shared: do not write.
func (c *Configs) List() []Config { return c.list }

// Index is the log index of the last change, 0 if there was none.
func (c *Configs) Index() uint64 { return c.index }

// Len is the number of values.
func (c *Configs) Len() int { return len(c.list) }

// Get finds one value.
func (c *Configs) Get(name string) (string, bool) {
	i := sort.Search(len(c.list), func(i int) bool { return c.list[i].Name >= name })
	if i < len(c.list) && c.list[i].Name == name {
		return c.list[i].Value, true
	}
	return "", false
}

// Map copies the values into a map.
func (c *Configs) Map() map[string]string {
	m := make(map[string]string, len(c.list))
	for _, e := range c.list {
		m[e.Name] = e.Value
	}
	return m
}

// ResourceType is Kafka's config resource type.
type ResourceType int8

// Resource types as the wire has them.
const (
	ResourceTopic         ResourceType = 2
	ResourceBroker        ResourceType = 4
	ResourceBrokerLogger  ResourceType = 8
	ResourceClientMetrics ResourceType = 16
	ResourceGroup         ResourceType = 32
)

// Resource names what a config belongs to. A broker's name is its node id in decimal; the
// empty broker name is the cluster-wide default.
type Resource struct {
	Type ResourceType
	Name string
}

// Endpoint is one advertised listener of a broker.
type Endpoint struct {
	Listener         string // name, upper case
	Host             string
	Port             int32
	SecurityProtocol int16 // 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// Broker is a registered broker.
type Broker struct {
	ID          protocol.NodeID
	Incarnation [16]byte // new at every start of the process
	Epoch       int64    // log index of the registration
	Rack        string   // "" when none
	Fenced      bool
	Endpoints   []Endpoint

	// The rest is known of the brokers of a cluster: from level 1 of Rules on.
	Identity
	ShuttingDown bool
	Changed      uint64 // log index at which it was registered, fenced or unfenced, or began to shut down
	Journals     int32  // so many of its cores have partitions
	Supports     []FeatureRange
}

// Identity is a data directory as a member of the quorum.
type Identity struct {
	Directory [16]byte // directory.id
	Starts    uint64   // how often it has joined: a copy that says less is an old one
	Peer      string   // HOST:PORT at which other brokers reach it
}

// Active says whether a broker may lead, and be in sync. One that is not registered (nil) may not.
func (b *Broker) Active() bool { return b != nil && !b.Fenced && !b.ShuttingDown }

// Can says whether the broker's program has a level of a feature. Everybody has level 0 of one that it does not know.
func (b *Broker) Can(f Feature) bool {
	for _, r := range b.Supports {
		if r.Name == f.Name {
			return r.Min <= f.Level && f.Level <= r.Max
		}
	}
	return f.Level == 0
}

// Rules is the feature that says which commands and formats are in use. At level 0, that of a broker without
// peers, nothing about clusters is written.
const Rules = "millrace.rules"

// AccessRules is the level of Rules from which a cluster may have ACLs, SCRAM credentials and quotas. A broker
// without peers has nobody to wait for.
const AccessRules = 2

// EmptyRules is the level of Rules from which a broker says that it starts without any record (Register.Empty), and
// unclean elections put such replicas last, and those that are being added. No cancellation of a reassignment removes
// all that are in sync.
const EmptyRules = 3

// FeatureRange is the levels of a feature that a program has.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// Feature is one finalized feature level.
type Feature struct {
	Name  string
	Level int16
}

// Deleted is a topic that is gone, but whose data may still be on brokers' disks.
type Deleted struct {
	ID      protocol.TopicID
	Name    string
	Pending []protocol.NodeID // who has not said Purged yet
}

// Has says whether there is a topic (t may be nil) with a partition of this number.
func (t *Topic) Has(partition int32) bool {
	return t != nil && partition >= 0 && int(partition) < len(t.Partitions)
}

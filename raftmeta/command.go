package raftmeta

import "millrace/protocol"

// MaxCommandBytes bounds one encoded command: 10 000 partitions with three replicas and
// configs fit ten times over.
const MaxCommandBytes = 16 << 20

// Command is one change of the image. The set is closed: only this package implements it.
type Command interface {
	kind() kind
	appendBody(dst []byte) []byte
	apply(b *builder) Outcome
}

// InitCluster names the cluster and its feature levels, once. A second one with the same id
// changes nothing; with another id it gets INCONSISTENT_CLUSTER_ID.
type InitCluster struct {
	ClusterID string
	Features  []Feature
}

// SetFeatures sets finalized levels; level 0 removes the feature.
type SetFeatures struct{ Features []Feature }

// NewTopic is one topic to create: id and replicas are chosen by the proposer (see Plan).
type NewTopic struct {
	ID       protocol.TopicID
	Name     string
	Replicas [][]protocol.NodeID // per partition; the first is leader
	Configs  []Config            // validated by the proposer
}

// CreateTopics creates each topic or says why not.
type CreateTopics struct{ Topics []NewTopic }

// DeleteTopics deletes by id.
type DeleteTopics struct{ IDs []protocol.TopicID }

// MorePartitions adds Replicas' partitions to a topic that has exactly From of them.
type MorePartitions struct {
	Topic    protocol.TopicID
	From     int32
	Replicas [][]protocol.NodeID
}

// AddPartitions is CreatePartitions of the wire.
type AddPartitions struct{ Topics []MorePartitions }

// ConfigOp is the operation of IncrementalAlterConfigs, as on the wire.
type ConfigOp int8

// Operations; Append and Subtract are for lists.
const (
	OpSet      ConfigOp = 0
	OpDelete   ConfigOp = 1
	OpAppend   ConfigOp = 2
	OpSubtract ConfigOp = 3
)

// ConfigEdit is one step. Default is the list that Append and Subtract start from when the
// resource has no value of its own.
type ConfigEdit struct {
	Op      ConfigOp
	Name    string
	Value   string
	Default string
}

// ResourceEdits changes one resource, all or nothing.
type ResourceEdits struct {
	Resource Resource
	Replace  bool // forget what was set before (AlterConfigs); then the edits
	Edits    []ConfigEdit
}

// SetConfigs changes configs; values were validated by the proposer.
type SetConfigs struct{ Resources []ResourceEdits }

// AllocateProducerIDs takes the next Count producer ids.
type AllocateProducerIDs struct{ Count int32 }

// RegisterBroker adds or replaces a broker that has no peers. Those of a cluster use Register.
type RegisterBroker struct {
	ID          protocol.NodeID
	Incarnation [16]byte
	Rack        string
	Endpoints   []Endpoint
	// NewEpochs gives every partition that this broker leads a new leader epoch: for a
	// broker that did not stop cleanly, so that clients notice what it may have lost.
	NewEpochs bool
}

// Purged says that a broker holds nothing any more of these deleted topics.
type Purged struct {
	Broker protocol.NodeID
	IDs    []protocol.TopicID
}

// Register adds or replaces a broker of a cluster. It is fenced until the controller has heard from it. Refusals:
// DUPLICATE_BROKER_REGISTRATION (another directory has the id and lives), STALE_BROKER_EPOCH (a later start of this
// directory is known), UNSUPPORTED_VERSION (a finalized level that its program lacks).
type Register struct {
	Broker Broker // but for what Apply decides: epoch and state
	// Lossless says that it has all that it ever acknowledged: KIP-966's clean shutdown.
	Lossless bool
	// Empty says that it has no record at all. If it has lost any, an unclean election prefers the other replicas.
	Empty bool
}

// Member is one start of a broker (KIP-903).
type Member struct {
	ID    protocol.NodeID
	Epoch int64
}

// State is what a registered broker is to the others.
type State uint8

// A broker that shuts down is not unfenced any more.
const (
	Unfenced State = iota
	Fenced
	ShuttingDown
)

// BrokerState puts brokers into a state: they leave every in-sync set, or partitions without a leader get one. One
// item for each; STALE_BROKER_EPOCH for who has started again since.
type BrokerState struct {
	State   State
	Brokers []Member
}

// InSync is the in-sync set that a leader asks for, and the partition as it knows it.
type InSync struct {
	Of             protocol.TopicPartition
	LeaderEpoch    protocol.Epoch
	PartitionEpoch int32
	ISR            []Member // the epochs count of those who are new in it
}

// AlterPartition changes in-sync sets (KIP-497). Each item that is taken raises the partition epoch, also when the set
// stays: that voids whatever else its leader has asked for.
type AlterPartition struct {
	Leader     Member
	Partitions []InSync
}

// Resign takes a replica out of the in-sync set at its own wish, and the lead from it. Without another one in sync
// the answer is ELIGIBLE_LEADERS_NOT_AVAILABLE.
type Resign struct {
	Broker Member
	Of     protocol.TopicPartition
	Lost   bool // its copy is damaged: it is no eligible leader either
}

// ElectLeaders gives partitions their preferred leaders, or, if Unclean, any to those that have none (KIP-460).
type ElectLeaders struct {
	Unclean    bool
	Partitions []protocol.TopicPartition
}

// Target is the replicas that a partition shall have; none cancels its reassignment.
type Target struct {
	Of       protocol.TopicPartition
	Replicas []protocol.NodeID
}

// Reassign begins or cancels reassignments (KIP-455). KeepFactor refuses another number of replicas (KIP-860).
type Reassign struct {
	KeepFactor bool
	Partitions []Target
}

// Unregister forgets a broker.
type Unregister struct{ ID protocol.NodeID }

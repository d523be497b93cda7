package raftmeta

import "millrace/protocol"

// commandVersion is written into every command. A reader refuses what is newer.
const commandVersion = 1

// kind numbers are part of the log format: never reuse one.
type kind uint8

const (
	kindInitCluster kind = iota + 1
	kindSetFeatures
	kindCreateTopics
	kindDeleteTopics
	kindAddPartitions
	kindSetConfigs
	kindAllocateProducerIDs
	kindRegisterBroker
	kindPurged
	kindRegister
	kindBrokerState
	kindAlterPartition
	kindResign
	kindElectLeaders
	kindReassign
	kindUnregister
	kindCreateACLs
	kindDeleteACLs
	kindAlterScram
	kindAlterQuotas
)

func (InitCluster) kind() kind         { return kindInitCluster }
func (SetFeatures) kind() kind         { return kindSetFeatures }
func (CreateTopics) kind() kind        { return kindCreateTopics }
func (DeleteTopics) kind() kind        { return kindDeleteTopics }
func (AddPartitions) kind() kind       { return kindAddPartitions }
func (SetConfigs) kind() kind          { return kindSetConfigs }
func (AllocateProducerIDs) kind() kind { return kindAllocateProducerIDs }
func (RegisterBroker) kind() kind      { return kindRegisterBroker }
func (Purged) kind() kind              { return kindPurged }
func (Register) kind() kind            { return kindRegister }
func (BrokerState) kind() kind         { return kindBrokerState }
func (AlterPartition) kind() kind      { return kindAlterPartition }
func (Resign) kind() kind              { return kindResign }
func (ElectLeaders) kind() kind        { return kindElectLeaders }
func (Reassign) kind() kind            { return kindReassign }
func (Unregister) kind() kind          { return kindUnregister }
func (CreateACLs) kind() kind          { return kindCreateACLs }
func (DeleteACLs) kind() kind          { return kindDeleteACLs }
func (AlterScram) kind() kind          { return kindAlterScram }
func (AlterQuotas) kind() kind         { return kindAlterQuotas }

// Admits returns ErrLevel for a command that some broker of the cluster may not be able to read: in the log it would
// stop that broker (I4).
func (m *Image) Admits(c Command) error {
	if r, ok := c.(Register); ok && r.Empty && m.Feature(Rules) < EmptyRules {
		return ErrLevel
	}
	if c.kind() >= kindCreateACLs && m.Clustered() && m.Feature(Rules) < AccessRules {
		return ErrLevel
	}
	return nil
}

// Encode makes the bytes of a log entry.
func Encode(c Command) ([]byte, error) {
	b := c.appendBody([]byte{commandVersion, byte(c.kind())})
	if len(b) > MaxCommandBytes {
		return nil, formatError("command of %d bytes exceeds %d", len(b), MaxCommandBytes)
	}
	return b, nil
}

// Decode reads what Encode wrote, and refuses everything else.
func Decode(p []byte) (Command, error) {
	if len(p) < 2 || len(p) > MaxCommandBytes {
		return nil, formatError("command of %d bytes", len(p))
	}
	if p[0] != commandVersion {
		return nil, formatError("command version %d; this binary knows %d", p[0],
			commandVersion)
	}
	read := bodies[kind(p[1])]
	if read == nil {
		return nil, formatError("command kind %d unknown", p[1])
	}
	r := reader{p: p[2:]}
	c := read(&r)
	if err := r.end(); err != nil {
		return nil, err
	}
	return c, nil
}

var bodies = [256]func(*reader) Command{
	kindInitCluster: func(r *reader) Command {
		return InitCluster{ClusterID: r.str(), Features: many(r, 2, readFeature)}
	},
	kindSetFeatures: func(r *reader) Command {
		return SetFeatures{Features: many(r, 2, readFeature)}
	},
	kindCreateTopics: func(r *reader) Command {
		return CreateTopics{Topics: many(r, 19, readNewTopic)}
	},
	kindDeleteTopics: func(r *reader) Command { return DeleteTopics{IDs: readIDs(r)} },
	kindAddPartitions: func(r *reader) Command {
		return AddPartitions{Topics: many(r, 18, readMore)}
	},
	kindSetConfigs: func(r *reader) Command {
		return SetConfigs{Resources: many(r, 4, readEdits)}
	},
	kindAllocateProducerIDs: func(r *reader) Command {
		return AllocateProducerIDs{Count: r.varint32()}
	},
	kindRegisterBroker: func(r *reader) Command {
		return RegisterBroker{ID: r.varint32(), Incarnation: r.id(), Rack: r.str(),
			Endpoints: many(r, 4, readEndpoint), NewEpochs: r.boolean()}
	},
	kindPurged: func(r *reader) Command {
		return Purged{Broker: r.varint32(), IDs: readIDs(r)}
	},
	kindRegister: readRegister,
	kindBrokerState: func(r *reader) Command {
		c := BrokerState{State: State(r.u8()), Brokers: many(r, 2, readMember)}
		if c.State > ShuttingDown {
			r.fail("broker state unknown")
		}
		return c
	},
	kindAlterPartition: func(r *reader) Command {
		return AlterPartition{Leader: readMember(r), Partitions: many(r, 20, readInSync)}
	},
	kindResign: func(r *reader) Command { return Resign{Broker: readMember(r), Of: readPlace(r), Lost: r.boolean()} },
	kindElectLeaders: func(r *reader) Command {
		return ElectLeaders{Unclean: r.boolean(), Partitions: many(r, 17, readPlace)}
	},
	kindReassign: func(r *reader) Command {
		return Reassign{KeepFactor: r.boolean(), Partitions: many(r, 18, readTarget)}
	},
	kindUnregister:  func(r *reader) Command { return Unregister{ID: r.varint32()} },
	kindCreateACLs:  func(r *reader) Command { return CreateACLs{Bindings: readBindings(r)} },
	kindDeleteACLs:  func(r *reader) Command { return DeleteACLs{Filters: many(r, 10, readFilter)} },
	kindAlterScram:  readAlterScram,
	kindAlterQuotas: func(r *reader) Command { return AlterQuotas{Edits: many(r, 8, readQuotaEdit)} },
}

func (c InitCluster) appendBody(b []byte) []byte {
	return putMany(putStr(b, c.ClusterID), c.Features, putFeature)
}

func (c SetFeatures) appendBody(b []byte) []byte { return putMany(b, c.Features, putFeature) }

func (c CreateTopics) appendBody(b []byte) []byte { return putMany(b, c.Topics, putNewTopic) }

func (c DeleteTopics) appendBody(b []byte) []byte { return putMany(b, c.IDs, putID) }

func (c AddPartitions) appendBody(b []byte) []byte { return putMany(b, c.Topics, putMore) }

func (c SetConfigs) appendBody(b []byte) []byte { return putMany(b, c.Resources, putEdits) }

func (c AllocateProducerIDs) appendBody(b []byte) []byte { return putVarint(b, int64(c.Count)) }

func (c RegisterBroker) appendBody(b []byte) []byte {
	b = append(putVarint(b, int64(c.ID)), c.Incarnation[:]...)
	return putBool(putMany(putStr(b, c.Rack), c.Endpoints, putEndpoint), c.NewEpochs)
}

func (c Purged) appendBody(b []byte) []byte {
	return putMany(putVarint(b, int64(c.Broker)), c.IDs, putID)
}

// The flags of Register.
const (
	flagLossless = 1 << iota
	flagEmpty
)

func (c Register) appendBody(b []byte) []byte {
	var flags byte
	if c.Lossless {
		flags |= flagLossless
	}
	if c.Empty {
		flags |= flagEmpty
	}
	return append(putClusterBroker(b, c.Broker), flags)
}

func readRegister(r *reader) Command {
	k, flags := readClusterBroker(r), r.u8()
	if flags > flagLossless|flagEmpty {
		r.fail("flags unknown")
	}
	return Register{Broker: k, Lossless: flags&flagLossless != 0, Empty: flags&flagEmpty != 0}
}

func (c BrokerState) appendBody(b []byte) []byte {
	return putMany(append(b, byte(c.State)), c.Brokers, putMember)
}

func (c AlterPartition) appendBody(b []byte) []byte {
	return putMany(putMember(b, c.Leader), c.Partitions, putInSync)
}

func (c Resign) appendBody(b []byte) []byte {
	return putBool(putPlace(putMember(b, c.Broker), c.Of), c.Lost)
}

func (c ElectLeaders) appendBody(b []byte) []byte {
	return putMany(putBool(b, c.Unclean), c.Partitions, putPlace)
}

func (c Reassign) appendBody(b []byte) []byte {
	return putMany(putBool(b, c.KeepFactor), c.Partitions, putTarget)
}

func (c Unregister) appendBody(b []byte) []byte { return putVarint(b, int64(c.ID)) }

func readMember(r *reader) Member { return Member{ID: r.varint32(), Epoch: r.varint64()} }

func putMember(b []byte, m Member) []byte { return putVarint(putVarint(b, int64(m.ID)), m.Epoch) }

func readPlace(r *reader) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: r.id(), Partition: r.varint32()}
}

func putPlace(b []byte, tp protocol.TopicPartition) []byte {
	return putVarint(putID(b, tp.Topic), int64(tp.Partition))
}

func readInSync(r *reader) InSync {
	return InSync{Of: readPlace(r), LeaderEpoch: r.varint32(), PartitionEpoch: r.varint32(),
		ISR: many(r, 2, readMember)}
}

func putInSync(b []byte, s InSync) []byte {
	b = putVarint(putVarint(putPlace(b, s.Of), int64(s.LeaderEpoch)), int64(s.PartitionEpoch))
	return putMany(b, s.ISR, putMember)
}

func readTarget(r *reader) Target { return Target{Of: readPlace(r), Replicas: r.nodes()} }

func putTarget(b []byte, t Target) []byte { return putNodes(putPlace(b, t.Of), t.Replicas) }

func readIDs(r *reader) []protocol.TopicID {
	return many(r, 16, func(r *reader) protocol.TopicID { return r.id() })
}

func putID(b []byte, id protocol.TopicID) []byte { return append(b, id[:]...) }

func readFeature(r *reader) Feature { return Feature{Name: r.str(), Level: r.varint16()} }

func putFeature(b []byte, f Feature) []byte {
	return putVarint(putStr(b, f.Name), int64(f.Level))
}

func readConfig(r *reader) Config { return Config{Name: r.str(), Value: r.str()} }

func putConfig(b []byte, c Config) []byte { return putStr(putStr(b, c.Name), c.Value) }

func readReplicas(r *reader) [][]protocol.NodeID { return many(r, 1, (*reader).nodes) }

func readNewTopic(r *reader) NewTopic {
	return NewTopic{ID: r.id(), Name: r.str(), Replicas: readReplicas(r),
		Configs: many(r, 2, readConfig)}
}

func putNewTopic(b []byte, t NewTopic) []byte {
	b = putMany(putStr(putID(b, t.ID), t.Name), t.Replicas, putNodes)
	return putMany(b, t.Configs, putConfig)
}

func readMore(r *reader) MorePartitions {
	return MorePartitions{Topic: r.id(), From: r.varint32(), Replicas: readReplicas(r)}
}

func putMore(b []byte, m MorePartitions) []byte {
	return putMany(putVarint(putID(b, m.Topic), int64(m.From)), m.Replicas, putNodes)
}

func readEdits(r *reader) ResourceEdits {
	e := ResourceEdits{Resource: readResource(r), Replace: r.boolean()}
	e.Edits = many(r, 4, func(r *reader) ConfigEdit {
		return ConfigEdit{Op: ConfigOp(r.u8()), Name: r.str(), Value: r.str(),
			Default: r.str()}
	})
	for _, edit := range e.Edits {
		if edit.Op < OpSet || edit.Op > OpSubtract {
			r.fail("config operation unknown")
		}
	}
	return e
}

func putEdits(b []byte, e ResourceEdits) []byte {
	b = putBool(putResource(b, e.Resource), e.Replace)
	return putMany(b, e.Edits, func(b []byte, c ConfigEdit) []byte {
		return putStr(putStr(putStr(append(b, byte(c.Op)), c.Name), c.Value), c.Default)
	})
}

func readResource(r *reader) Resource {
	res := Resource{Type: ResourceType(r.u8()), Name: r.str()}
	switch res.Type {
	case ResourceTopic, ResourceBroker, ResourceBrokerLogger, ResourceClientMetrics,
		ResourceGroup:
	default:
		r.fail("resource type unknown")
	}
	return res
}

func putResource(b []byte, r Resource) []byte { return putStr(append(b, byte(r.Type)), r.Name) }

func readEndpoint(r *reader) Endpoint {
	return Endpoint{Listener: r.str(), Host: r.str(), Port: r.varint32(),
		SecurityProtocol: r.varint16()}
}

func putEndpoint(b []byte, e Endpoint) []byte {
	b = putVarint(putStr(putStr(b, e.Listener), e.Host), int64(e.Port))
	return putVarint(b, int64(e.SecurityProtocol))
}

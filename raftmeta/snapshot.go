package raftmeta

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// A snapshot is the whole image:
//
//	magic "MRIM" | version u8 | body | CRC-32C of all before, u32 big-endian
//
// Everything in the body is sorted, so equal images have equal bytes.
const (
	snapshotMagic   = "MRIM"
	snapshotVersion = 4 // 3 lacks emptied replicas; 2 also ACLs, credentials and quotas; 1 also what only a cluster has
	// minPartition is the least a partition takes in a snapshot.
	minPartition = 7
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// layout is what differs between the versions.
type layout struct {
	putBroker     func([]byte, Broker) []byte
	readBroker    func(*reader) Broker
	putPartition  func([]byte, Partition) []byte
	readPartition func(*reader) Partition
}

var layouts = [snapshotVersion + 1]layout{
	1: {putBroker, readBroker, putPartition, readPartition},
	2: {putClusterBroker, readClusterBroker, putClusterPartition, readClusterPartition},
	3: {putClusterBroker, readClusterBroker, putClusterPartition, readClusterPartition},
	4: {putClusterBroker, readClusterBroker, putEmptiedPartition, readEmptiedPartition},
}

// version is the oldest that holds m, so that older programs read what has nothing new.
func (m *Image) version() byte {
	emptied := false
	m.ids.each(func(_ protocol.TopicID, t *Topic) {
		emptied = emptied || slices.ContainsFunc(t.Partitions, func(p Partition) bool { return len(p.Emptied) > 0 })
	})
	switch {
	case emptied:
		return 4
	case m.acls.Len()+m.credentials.Len()+m.quotas.Len() > 0 || m.credentials.bootstrapped:
		return 3
	case m.Clustered():
		return 2
	}
	return 1
}

// EncodeImage makes the bytes of a snapshot.
func EncodeImage(m *Image) []byte {
	version := m.version()
	b, l := append([]byte(snapshotMagic), version), layouts[version]
	b = putUvarint(b, m.index)
	b = putStr(b, m.clusterID)
	b = putVarint(b, m.nextPID)
	b = putMany(b, m.features, putFeature)
	b = putMany(b, m.brokers, l.putBroker)
	b = putMany(b, m.Topics(), l.putTopic)
	b = putMany(b, m.DeletedTopics(), putDeleted)
	var res []Resource
	for _, t := range []ResourceType{ResourceBroker, ResourceBrokerLogger,
		ResourceClientMetrics, ResourceGroup} {
		res = append(res, resourcesOf(m.configs, t)...)
	}
	b = putMany(b, res, func(b []byte, r Resource) []byte {
		return putConfigs(putResource(b, r), m.Configs(r))
	})
	if version >= 3 {
		b = m.appendAccess(b)
	}
	return seal(b)
}

// appendAccess writes ACLs, credentials and quotas as the bodies of the commands that would make them.
func (m *Image) appendAccess(b []byte) []byte {
	b = CreateACLs{m.acls.Select(acl.Everything())}.appendBody(b)
	users := m.credentials
	b = AlterScram{Put: users.List(), Decoy: users.decoy, Bootstrap: users.bootstrapped}.appendBody(b)
	var quotas AlterQuotas
	for _, q := range m.quotas.List() {
		quotas.Edits = append(quotas.Edits, QuotaEdit{Entity: q.Entity, Set: q.Values})
	}
	return quotas.appendBody(b)
}

// seal appends the CRC.
func seal(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodeImage reads what EncodeImage wrote, and refuses everything else (ErrFormat).
func DecodeImage(p []byte) (*Image, error) {
	n := len(p) - 4
	if n < len(snapshotMagic)+1 || string(p[:4]) != snapshotMagic {
		return nil, formatError("not a snapshot of the image")
	}
	if p[4] < 1 || p[4] > snapshotVersion {
		return nil, formatError("snapshot version %d; this binary knows %d", p[4],
			snapshotVersion)
	}
	if crc32.Checksum(p[:n], castagnoli) != binary.BigEndian.Uint32(p[n:]) {
		return nil, formatError("snapshot damaged: its CRC does not match")
	}
	r, l := reader{p: p[5:n]}, layouts[p[4]]
	b := &builder{m: Empty()}
	b.m.index = r.uvarint()
	b.m.clusterID = r.str()
	b.m.nextPID = r.varint64()
	b.m.features = many(&r, 2, readFeature)
	b.m.brokers = many(&r, 21, l.readBroker)
	for _, t := range many(&r, 21, l.readTopic) {
		if b.m.Topic(t.Name) != nil || b.m.TopicByID(t.ID) != nil || len(t.Partitions) == 0 {
			r.fail("topic twice or without partitions")
			break
		}
		b.put(t)
		b.noteName(t.Name)
		b.m.partitions += len(t.Partitions)
	}
	for _, d := range many(&r, 18, readDeleted) {
		b.m.deleted = b.m.deleted.set(d.ID, d)
	}
	n = r.count(4)
	for range n {
		res := readResource(&r)
		b.m.configs = b.m.configs.set(res, readConfigs(&r))
	}
	if p[4] >= 3 {
		for _, k := range []kind{kindCreateACLs, kindAlterScram, kindAlterQuotas} {
			bodies[k](&r).apply(b)
		}
	}
	if err := r.end(); err != nil {
		return nil, err
	}
	return b.m, nil
}

func putBroker(b []byte, k Broker) []byte {
	b = append(putVarint(b, int64(k.ID)), k.Incarnation[:]...)
	b = putStr(putVarint(b, k.Epoch), k.Rack)
	return putMany(putBool(b, k.Fenced), k.Endpoints, putEndpoint)
}

func readBroker(r *reader) Broker {
	return Broker{ID: r.varint32(), Incarnation: r.id(), Epoch: r.varint64(), Rack: r.str(),
		Fenced: r.boolean(), Endpoints: many(r, 4, readEndpoint)}
}

func putClusterBroker(b []byte, k Broker) []byte {
	b = putStr(putUvarint(putID(putBroker(b, k), k.Directory), k.Starts), k.Peer)
	b = putVarint(putUvarint(putBool(b, k.ShuttingDown), k.Changed), int64(k.Journals))
	return putMany(b, k.Supports, func(b []byte, f FeatureRange) []byte {
		return putVarint(putVarint(putStr(b, f.Name), int64(f.Min)), int64(f.Max))
	})
}

func readClusterBroker(r *reader) Broker {
	k := readBroker(r)
	k.Identity = Identity{Directory: r.id(), Starts: r.uvarint(), Peer: r.str()}
	k.ShuttingDown, k.Changed, k.Journals = r.boolean(), r.uvarint(), r.varint32()
	k.Supports = many(r, 3, func(r *reader) FeatureRange {
		return FeatureRange{Name: r.str(), Min: r.varint16(), Max: r.varint16()}
	})
	return k
}

func (l layout) putTopic(b []byte, t *Topic) []byte {
	b = putUvarint(putStr(putID(b, t.ID), t.Name), t.Created)
	return putConfigs(putMany(b, t.Partitions, l.putPartition), t.Configs)
}

func (l layout) readTopic(r *reader) *Topic {
	t := &Topic{ID: r.id(), Name: r.str(), Created: r.uvarint()}
	t.Internal = InternalTopic(t.Name)
	t.Partitions = many(r, minPartition, l.readPartition)
	t.Configs = readConfigs(r)
	return t
}

func putPartition(b []byte, p Partition) []byte {
	b = putVarint(putVarint(b, int64(p.Leader)), int64(p.LeaderEpoch))
	b = putVarint(b, int64(p.PartitionEpoch))
	return putNodes(putNodes(putNodes(putNodes(b, p.Replicas), p.ISR), p.ELR), p.LastKnownELR)
}

func readPartition(r *reader) Partition {
	return Partition{Leader: r.varint32(), LeaderEpoch: r.varint32(),
		PartitionEpoch: r.varint32(), Replicas: r.nodes(), ISR: r.nodes(), ELR: r.nodes(),
		LastKnownELR: r.nodes()}
}

func putClusterPartition(b []byte, p Partition) []byte {
	return putVarint(putNodes(putNodes(putPartition(b, p), p.Adding), p.Removing), int64(p.Unclean))
}

func readClusterPartition(r *reader) Partition {
	p := readPartition(r)
	p.Adding, p.Removing, p.Unclean = r.nodes(), r.nodes(), r.varint32()
	return p
}

func putEmptiedPartition(b []byte, p Partition) []byte {
	return putNodes(putClusterPartition(b, p), p.Emptied)
}

func readEmptiedPartition(r *reader) Partition {
	p := readClusterPartition(r)
	p.Emptied = r.nodes()
	return p
}

func putConfigs(b []byte, c *Configs) []byte {
	return putMany(putUvarint(b, c.index), c.list, putConfig)
}

func readConfigs(r *reader) *Configs {
	c := &Configs{index: r.uvarint(), list: many(r, 2, readConfig)}
	for i := 1; i < len(c.list); i++ {
		if c.list[i-1].Name >= c.list[i].Name {
			r.fail("configs out of order")
		}
	}
	return c
}

func putDeleted(b []byte, d *Deleted) []byte {
	return putNodes(putStr(putID(b, d.ID), d.Name), d.Pending)
}

func readDeleted(r *reader) *Deleted {
	return &Deleted{ID: protocol.TopicID(r.id()), Name: r.str(), Pending: r.nodes()}
}

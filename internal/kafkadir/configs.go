package kafkadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/protocol/batch"
	"millrace/segment/walk"
)

// The cluster's metadata log: record batches whose values are a frame version, the kind of
// the record, its version (all unsigned varints), and fields in the flexible encoding.

// Kinds of records that say something of brokers, topics, configs or producer ids.
const (
	registerRecord    = 0
	unregisterRecord  = 1
	topicRecord       = 2
	partitionRecord   = 3
	configRecord      = 4
	removeTopicRecord = 9
	producerIDsRecord = 15

	frameVersion = 1
)

// leftOut are kinds of records that are not taken over, and are missed.
var leftOut = map[uint64]string{
	11: "SCRAM users", 14: "quotas", 18: "ACLs, without which allow.everyone.if.no.acl.found opens all",
}

// readMetadata takes configs and the next producer id from the newest snapshot of the metadata log, and from
// what follows it.
func (s *Source) readMetadata(root string) error {
	dir := filepath.Join(root, metadata+"-0")
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		s.Doubts = append(s.Doubts, root+" has no "+metadata+" (see --metadata-dir): topics get the default configs, "+
			"so that those which were compacted or kept for long lose records")
		return nil
	}
	if err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	m := newMetadataLog()
	newest := ""
	for _, e := range entries { // in order of names, which is that of offsets
		if strings.HasSuffix(e.Name(), ".checkpoint") {
			newest = e.Name()
		}
	}
	if newest != "" {
		digits, _, _ := strings.Cut(newest, "-")
		if m.from, err = strconv.ParseInt(digits, 10, 64); err != nil {
			return fmt.Errorf("kafkadir: %s: %w", newest, err)
		}
		if err := m.read(filepath.Join(dir, newest), 0); err != nil {
			return err
		}
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			if err := m.read(filepath.Join(dir, e.Name()), m.from); err != nil {
				return err
			}
		}
	}
	s.NextPID = m.nextPID
	s.Configs = m.configs
	for _, what := range slices.Sorted(maps.Keys(m.leftOut)) {
		s.Notes = append(s.Notes, "Kafka has had "+what+": they are not taken over")
	}
	if len(m.brokers) > 1 {
		s.Doubts = append(s.Doubts, fmt.Sprintf("this is one of %d brokers: unless it was in sync and stopped last, "+
			"it lacks acknowledged records, or has some that never were", len(m.brokers)))
	}
	s.Topics = slices.DeleteFunc(s.Topics, func(t Topic) bool {
		gone := !t.ID.IsZero() && m.names[string(t.ID[:])] != t.Name
		if gone {
			s.Doubts = append(s.Doubts, fmt.Sprintf("the topic %s with id %s is left out: it was deleted, or the "+
				"metadata log is stale or another cluster's", t.Name, t.ID))
		}
		return gone
	})
	return s.compare(m.counts)
}

// compare refuses a topic of which only the first partitions are here: with fewer, keys would go to others.
func (s *Source) compare(counts map[string]int) error {
	for _, t := range s.Topics {
		if len(t.Partitions) < counts[t.Name] {
			return notHere(t.Name, len(t.Partitions))
		}
		delete(counts, t.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		s.Notes = append(s.Notes, "the topic "+name+" is left out: it has no partition in this directory")
	}
	return nil
}

func notHere(topic string, partition int) error {
	return fmt.Errorf("kafkadir: %s: partition %d is not here: all partitions must be in this directory",
		topic, partition)
}

type metadataLog struct {
	from    int64             // offset behind the snapshot
	names   map[string]string // by topic id
	counts  map[string]int    // of partitions, by the topic's name
	configs map[Resource]map[string]string
	brokers map[string]bool // by the bytes of their ids
	leftOut map[string]bool
	nextPID int64
}

func newMetadataLog() *metadataLog {
	return &metadataLog{
		names: map[string]string{}, counts: map[string]int{}, leftOut: map[string]bool{},
		configs: map[Resource]map[string]string{}, brokers: map[string]bool{},
	}
}

func (m *metadataLog) read(name string, from int64) error {
	f, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	_, err = walk.Log(f, name, 0, info.Size(), func(v batch.View, pos int64) error {
		if v.IsControl() || v.NextOffset() <= from {
			return nil
		}
		plain := v.RecordBytes()
		if v.Codec() != batch.None {
			var err error
			if plain, err = v.Inflate(nil, math.MaxInt32); err != nil {
				return fmt.Errorf("kafkadir: %s at %d: %w", name, pos, err)
			}
		}
		it := v.Records(plain)
		for it.Next() {
			if it.Record.Offset < from {
				continue
			}
			if err := m.apply(it.Record.Value); err != nil {
				return fmt.Errorf("kafkadir: %s at %d: %w", name, pos, err)
			}
		}
		return it.Err()
	})
	return err
}

var errRecord = errors.New("a metadata record that is none")

// fields reads the flexible encoding; ok turns false at the first lie.
type fields struct {
	b  []byte
	ok bool
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.b)
	if n <= 0 {
		f.ok = false
		return 0
	}
	f.b = f.b[n:]
	return v
}

func (f *fields) take(n uint64) []byte {
	if n > uint64(len(f.b)) {
		f.ok = false
		return nil
	}
	out := f.b[:n]
	f.b = f.b[n:]
	return out
}

// text is a compact string; null is "" and false.
func (f *fields) text() (string, bool) {
	n := f.uvarint()
	if n == 0 {
		return "", false
	}
	return string(f.take(n - 1)), true
}

func (m *metadataLog) apply(value []byte) error {
	f := &fields{b: value, ok: true}
	frame, kind := f.uvarint(), f.uvarint()
	f.uvarint() // version: these have one, and grow by tagged fields
	if !f.ok || frame != frameVersion {
		return errRecord
	}
	switch kind {
	case registerRecord:
		m.brokers[string(f.take(4))] = true
	case unregisterRecord:
		delete(m.brokers, string(f.take(4)))
	case topicRecord:
		name, _ := f.text()
		id := string(f.take(16))
		m.names[id] = name
	case removeTopicRecord:
		id := string(f.take(16))
		delete(m.configs, Resource{TopicResource, m.names[id]})
		delete(m.counts, m.names[id])
		delete(m.names, id)
	case partitionRecord:
		if index, id := f.take(4), f.take(16); f.ok {
			name := m.names[string(id)]
			m.counts[name] = max(m.counts[name], int(binary.BigEndian.Uint32(index))+1)
		}
	case configRecord:
		kind := f.take(1)
		of, _ := f.text()
		name, _ := f.text()
		value, set := f.text()
		if !f.ok || len(kind) != 1 {
			break
		}
		resource := Resource{int8(kind[0]), of}
		if m.configs[resource] == nil {
			m.configs[resource] = map[string]string{}
		}
		if set {
			m.configs[resource][name] = value
		} else {
			delete(m.configs[resource], name)
		}
	case producerIDsRecord:
		f.take(4 + 8) // broker and its epoch
		if next := f.take(8); f.ok {
			m.nextPID = int64(binary.BigEndian.Uint64(next))
		}
	default:
		if what := leftOut[kind]; what != "" {
			m.leftOut[what] = true
		}
	}
	if !f.ok {
		return errRecord
	}
	return nil
}

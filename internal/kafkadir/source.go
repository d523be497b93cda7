package kafkadir

import (
	"bufio"
	"bytes"
	"crypto/rand"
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

	"millrace/protocol"
	"millrace/segment/partdir"
)

// Source is a Kafka's log directory.
type Source struct {
	Dir     string
	Cluster string
	Node    string // its node.id
	Topics  []Topic
	Configs map[Resource]map[string]string // that were set while it ran
	NextPID int64                          // that no producer has yet; 0: the source does not say
	Notes   []string                       // what an operator should know
	Doubts  []string                       // why records may be lost though all that is here is taken
}

// Resource is what has configs. Its type is as on the wire.
type Resource struct {
	Type int8
	Name string
}

// TopicResource is the type of topics.
const TopicResource = 2

// Topic is one topic of it.
type Topic struct {
	Name       string
	ID         protocol.TopicID
	Partitions []Partition // by number
}

// Partition is one of its directories.
type Partition struct {
	Dir     string
	Start   int64 // of log-start-offset-checkpoint
	Cleaned int64 // of cleaner-offset-checkpoint: below it offsets may be missing
	End     int64 // of recovery-point-offset-checkpoint: so far it was on the disk
}

const (
	cleanMark = ".kafka_cleanshutdown"
	metadata  = "__cluster_metadata"
)

// Open reads what a directory has, with the metadata log in another or the same. An unclean one is refused unless
// recover is set.
func Open(dir, metadataDir string, recover bool) (*Source, error) {
	s := &Source{Dir: dir}
	props, err := properties(filepath.Join(dir, "meta.properties"))
	if err != nil {
		return nil, fmt.Errorf("kafkadir: %s is no log directory of Apache Kafka: %w", dir, err)
	}
	s.Cluster, s.Node = props["cluster.id"], props["node.id"]
	if _, err := os.Stat(filepath.Join(dir, cleanMark)); err != nil && !recover {
		return nil, fmt.Errorf("kafkadir: %s was not stopped cleanly (it has no %s): start and stop Kafka on it, "+
			"or take what is whole with --recover", dir, cleanMark)
	}
	if err := s.readTopics(); err != nil {
		return nil, err
	}
	if err := s.readMetadata(metadataDir); err != nil {
		return nil, err
	}
	for i := range s.Topics {
		t := &s.Topics[i]
		if t.ID.IsZero() {
			_, _ = rand.Read(t.ID[:]) // never fails, says its documentation
		}
		configs := s.Configs[Resource{TopicResource, t.Name}]
		if strings.Contains(configs["cleanup.policy"], "compact") {
			for n := range t.Partitions {
				t.Partitions[n].Cleaned = math.MaxInt64 // the checkpoint lags, and knows nothing of a leader's cleaning
			}
		}
		if strings.EqualFold(configs["remote.storage.enable"], "true") {
			s.Doubts = append(s.Doubts, "the topic "+t.Name+" is tiered: what is only in remote storage is left behind")
		}
	}
	return s, nil
}

// readTopics finds the directories of partitions.
func (s *Source) readTopics() error {
	starts, err := offsets(filepath.Join(s.Dir, "log-start-offset-checkpoint"))
	if err != nil {
		return err
	}
	ends, _ := offsets(filepath.Join(s.Dir, "recovery-point-offset-checkpoint")) // these two only serve as checks
	cleaned, _ := offsets(filepath.Join(s.Dir, "cleaner-offset-checkpoint"))
	entries, err := os.ReadDir(s.Dir)
	if err != nil {
		return fmt.Errorf("kafkadir: %w", err)
	}
	byName := map[string]*Topic{}
	for _, e := range entries {
		name, partition, ok := partdir.ParseName(e.Name())
		if !e.IsDir() || !ok || name == metadata || strings.HasSuffix(e.Name(), "-delete") ||
			strings.HasSuffix(e.Name(), "-future") {
			continue
		}
		t := byName[name]
		if t == nil {
			t = &Topic{Name: name}
			byName[name] = t
		}
		key := fmt.Sprintf("%s %d", name, partition)
		p := Partition{Dir: filepath.Join(s.Dir, e.Name()), Start: starts[key], Cleaned: cleaned[key], End: ends[key]}
		if err := t.add(partition, p); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		t := byName[name]
		if i := slices.IndexFunc(t.Partitions, func(p Partition) bool { return p.Dir == "" }); i >= 0 {
			return notHere(name, i)
		}
		s.Topics = append(s.Topics, *t)
	}
	return nil
}

// maxPartitions bounds what a directory's name can make us allocate.
const maxPartitions = 100_000

func (t *Topic) add(partition int32, p Partition) error {
	if partition >= maxPartitions {
		return fmt.Errorf("kafkadir: %s: partition %d", p.Dir, partition)
	}
	for int(partition) >= len(t.Partitions) {
		t.Partitions = append(t.Partitions, Partition{})
	}
	t.Partitions[partition] = p
	id, err := topicID(p.Dir)
	switch {
	case err != nil || id.IsZero():
		return err
	case !t.ID.IsZero() && id != t.ID:
		return fmt.Errorf("kafkadir: %s is of another topic of that name than the partitions before it: "+
			"start and stop Kafka once more", p.Dir)
	}
	t.ID = id
	return nil
}

// topicID reads partition.metadata, which logs of before topic ids do not have.
func topicID(dir string) (id protocol.TopicID, err error) {
	b, err := os.ReadFile(filepath.Join(dir, "partition.metadata"))
	if errors.Is(err, fs.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, fmt.Errorf("kafkadir: %w", err)
	}
	for line := range strings.Lines(string(b)) {
		k, v, _ := strings.Cut(strings.TrimSpace(line), ":")
		v = strings.TrimSpace(v)
		switch {
		case k == "version" && v != "0" && v != "1":
			return id, fmt.Errorf("kafkadir: %s/partition.metadata: version %q", dir, v)
		case k == "topic_id":
			if id, err = protocol.ParseTopicID(v); err != nil {
				return id, fmt.Errorf("kafkadir: %s/partition.metadata: %w", dir, err)
			}
		}
	}
	return id, nil
}

func properties(name string) (map[string]string, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	m := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(k, "#") {
			m[k] = v
		}
	}
	return m, nil
}

// offsets reads one of Kafka's checkpoint files: version, number of lines, then
// "topic partition offset" or "epoch offset" in each. One that is missing is empty.
func offsets(name string) (map[string]int64, error) {
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("kafkadir: %w", err)
	}
	m := map[string]int64{}
	lines := bufio.NewScanner(bytes.NewReader(b))
	for n := 0; lines.Scan(); n++ {
		if n < 2 {
			if _, err := strconv.Atoi(lines.Text()); err != nil || n == 0 && lines.Text() != "0" {
				return nil, fmt.Errorf("kafkadir: %s: line %d: %q", name, n+1, lines.Text())
			}
			continue
		}
		at := strings.LastIndexByte(lines.Text(), ' ')
		if at < 0 {
			return nil, fmt.Errorf("kafkadir: %s: line %d: %q", name, n+1, lines.Text())
		}
		offset, err := strconv.ParseInt(lines.Text()[at+1:], 10, 64)
		if err != nil || offset < 0 {
			return nil, fmt.Errorf("kafkadir: %s: line %d: %q", name, n+1, lines.Text())
		}
		m[lines.Text()[:at]] = offset
	}
	return m, lines.Err()
}

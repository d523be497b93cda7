package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/framed"
	"millrace/protocol/batch"
	"millrace/segment/manifest"
	"millrace/test/checker"
	"millrace/test/traffic"
)

// state is a data directory that no broker uses, and what it serves.
type state struct {
	name    string
	dir     string
	picture *picture
}

var groups = []string{"readers", "others", "many"}

// topic is one that the load writes to.
type topic struct {
	traffic.Topic
	codec kgo.CompressionCodec
	size  int // of values, at most
	keys  int // 0: a hundred
}

func topicOf(name string, partitions int32, configs map[string]string) traffic.Topic {
	return traffic.Topic{Name: name, Partitions: partitions, Configs: configs}
}

var topics = []topic{
	{topicOf("plain", 3, map[string]string{"segment.index.bytes": "600"}), kgo.NoCompression(), 600, 0},
	{topicOf("gzip", 1, map[string]string{"segment.index.bytes": "400"}), kgo.GzipCompression(), 800, 0},
	{topicOf("snappy", 1, map[string]string{"segment.index.bytes": "400", "retention.ms": "-1"}),
		kgo.SnappyCompression(), 800, 0},
	{topicOf("lz4", 1, map[string]string{"index.interval.bytes": "512"}), kgo.Lz4Compression(), 800, 0},
	{topicOf("zstd", 2, map[string]string{"segment.index.bytes": "800"}), kgo.ZstdCompression(), 800, 0},
	{topicOf("large", 1, map[string]string{"segment.bytes": "3000000"}), kgo.NoCompression(), 200_000, 0},
	{topicOf(compacted, 1, map[string]string{"cleanup.policy": "compact", "segment.index.bytes": "200",
		"min.cleanable.dirty.ratio": "0.01"}), kgo.NoCompression(), 600, 40},
}

// compacted is the topic that is compacted while the data is made, and not afterwards.
const compacted = "compacted"

// asMade are settings of every start on made data: what is served stays as it is.
const asMade = "log.cleaner.enable=false"

// calmMetadata is long enough for the metadata log to end with a barrier, of which nothing outside tells. Damage to a
// command that is its last write cannot be told from a crash in it.
const calmMetadata = time.Second

// maker makes the directories, one life of the broker after the other.
type maker struct {
	o       *options
	scratch string
	data    string
	h       *checker.History
	rng     *rand.Rand
	deleted int64 // records of plain-0 that were deleted
	states  []*state
}

// makeStates makes a directory that was stopped, one that was killed behind that, and
// one that was killed twice.
func makeStates(ctx context.Context, o *options, scratch string) ([]*state, error) {
	m := &maker{o: o, scratch: scratch, data: filepath.Join(scratch, "data"), h: checker.New(),
		rng: rand.New(rand.NewPCG(o.seed, 1<<40))}
	for i, life := range []struct {
		name   string
		clean  bool
		bursts int
	}{{"stopped", true, 40}, {"killed", false, 40}, {"killed twice", false, 15}} {
		if err := m.live(ctx, i, life.bursts, life.clean); err != nil {
			return nil, fmt.Errorf("%s: %w", life.name, err)
		}
		s := &state{name: life.name, dir: filepath.Join(scratch, fmt.Sprintf("state-%d", i))}
		if err := os.CopyFS(s.dir, os.DirFS(m.data)); err != nil {
			return nil, err
		}
		if err := m.look(s); err != nil {
			return nil, fmt.Errorf("%s: %w", life.name, err)
		}
		m.states = append(m.states, s)
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	return m.states, m.takeOver(ctx)
}

// takeOver makes another directory of the files of the first, as `millrace import` does with
// what Apache Kafka leaves: they are its formats.
func (m *maker) takeOver(ctx context.Context) error {
	from := filepath.Join(m.scratch, "foreign")
	defer os.RemoveAll(from)
	if err := foreign(m.states[0].dir, from); err != nil {
		return err
	}
	s := &state{name: "imported", dir: filepath.Join(m.scratch, "state-imported")}
	out, err := exec.CommandContext(ctx, m.o.bin, "import", from, "--force", "--data", s.dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("import: %w\n%s", err, out)
	}
	if err := m.look(s); err != nil {
		return fmt.Errorf("imported: %w", err)
	}
	m.states = append(m.states, s)
	return nil
}

// live runs the broker under load once.
func (m *maker) live(ctx context.Context, number, bursts int, clean bool) error {
	p, err := start(m.o.bin, m.data, 2, "log.cleaner.backoff.ms=100")
	if err != nil {
		return err
	}
	defer p.Kill()
	cl := traffic.Dial(p.Addr)
	defer cl.Close()
	if number == 0 {
		all := []traffic.Topic{transacted, topicOf("gone", 2, nil)} // that one is deleted later
		for _, t := range topics {
			all = append(all, t.Topic)
		}
		if err := traffic.Create(ctx, cl, all...); err != nil {
			return err
		}
	}
	if err := m.transact(ctx, p.Addr); err != nil {
		return err
	}
	for i, t := range topics {
		if err := m.fill(ctx, p.Addr, uint32(number*len(topics)+i), &t, bursts); err != nil {
			return err
		}
	}
	if err := m.administer(ctx, kadm.NewClient(cl), number); err != nil {
		return err
	}
	if err := traffic.WaitFor(ctx, startWithin, "snapshot of a coordinator", m.snapped); err != nil {
		return err
	}
	if err := traffic.WaitFor(ctx, startWithin, "compaction", m.compacted); err != nil {
		return err
	}
	if !clean {
		time.Sleep(calmMetadata)
		p.Kill()
		return nil
	}
	if code, err := p.Stop(startWithin); err != nil || code != 0 {
		return fmt.Errorf("stop: exit code %d, %w", code, err)
	}
	return nil
}

func (m *maker) snapped() bool {
	found, _ := filepath.Glob(filepath.Join(m.data, "groups/*"))
	return len(found) > 0
}

// compacted says that the manifest knows of a log that was compacted.
func (m *maker) compacted() bool {
	b, err := os.ReadFile(manifest.Paths(m.data)[0])
	s, rule := manifest.Parse(b, framed.DirectoryID(b))
	return err == nil && rule == "" && len(s.Logs) > 0
}

// fill writes bursts of records of one topic, each burst a few batches.
func (m *maker) fill(ctx context.Context, addr string, producer uint32, t *topic, bursts int) error {
	cl := traffic.Dial(addr, kgo.ProducerBatchCompression(t.codec), kgo.ProducerBatchMaxBytes(900_000))
	defer cl.Close()
	for range bursts {
		var list []*kgo.Record
		for bytes := 0; bytes < 12_000 || len(list) < 4; {
			at := checker.Place{Topic: t.Name, Partition: int32(m.rng.IntN(int(t.Partitions)))}
			o := m.h.Intend(at, producer, checker.ExactOnce)
			rec := &kgo.Record{
				Topic: t.Name, Partition: at.Partition, Key: []byte(fmt.Sprint(m.rng.IntN(cmp.Or(t.keys, 100)))),
				Value:   checker.Payload(o, 40+m.rng.IntN(t.size)),
				Headers: []kgo.RecordHeader{{Key: "n", Value: []byte(fmt.Sprint(len(list)))}},
			}
			bytes += len(rec.Value)
			list = append(list, rec)
		}
		for _, res := range cl.ProduceSync(ctx, list...) { // in the order of their ends, not of the records
			o, err := checker.ParsePayload(res.Record.Value)
			if err := errors.Join(res.Err, err); err != nil {
				return err
			}
			m.h.Ack(o, res.Record.Offset)
		}
	}
	return nil
}

// look makes the picture of a state, from a copy that is left as it is.
func (m *maker) look(s *state) error {
	dir := s.dir + "-look"
	defer os.RemoveAll(dir)
	if err := os.CopyFS(dir, os.DirFS(s.dir)); err != nil {
		return err
	}
	p, err := start(m.o.bin, dir, 2, asMade)
	if err != nil {
		return err
	}
	defer p.Kill()
	if s.picture, err = read(p.Addr, groups, nil); err != nil {
		return err
	}
	if len(s.picture.errors) > 0 {
		return fmt.Errorf("an unharmed directory: %v", s.picture.errors)
	}
	again, err := read(p.Addr, groups, s.picture)
	if err != nil {
		return err
	}
	if d := compare(s.picture, again); !d.none {
		return fmt.Errorf("two readings differ: %+v %v", d, again.errors)
	}
	if word := said.FindString(p.Log()); word != "" {
		return fmt.Errorf("an unharmed directory: %s", word)
	}
	return nil
}

// check holds the last picture against what was sent: the pictures are right.
func (m *maker) check() error {
	last := m.states[len(m.states)-1].picture
	for _, t := range topics {
		for p := range t.Partitions {
			if t.Name == compacted {
				continue
			}
			l := last.logs[place{t.Name, p}]
			if l == nil {
				return fmt.Errorf("%s-%d was not read", t.Name, p)
			}
			if err := m.replay(checker.Place{Topic: t.Name, Partition: p}, l); err != nil {
				return err
			}
		}
	}
	for _, a := range m.h.Check() {
		if a.Kind == checker.Lost && a.Place == (checker.Place{Topic: "plain"}) && m.deleted > 0 {
			continue // its first records were deleted
		}
		if a.Place.Topic == compacted {
			continue
		}
		return fmt.Errorf("without any damage: %s", a)
	}
	if got := len(last.groups); got != len(groups) || last.groups["others"][place{"large", 0}] != "21/-1/life 2" {
		return fmt.Errorf("without any damage: groups are %v", last.groups)
	}
	return checkAborted(last.logs[place{transacted.Name, 0}])
}

func (m *maker) replay(at checker.Place, l *logPicture) error {
	for base := l.start; base < l.end; {
		v := batch.View(l.batches[base])
		if v == nil {
			base++ // the start may lie within a batch
			for k, b := range l.batches {
				if k < base && batch.View(b).NextOffset() > base-1 {
					v = batch.View(b)
				}
			}
			if v == nil {
				return fmt.Errorf("%v: no batch at %d", at, base-1)
			}
		}
		plain, err := v.Inflate(nil, 64<<20)
		if v.Codec() == batch.None {
			plain, err = v.RecordBytes(), nil
		}
		if err != nil {
			return fmt.Errorf("%v: %w", at, err)
		}
		it := v.Records(plain)
		for it.Next() {
			if it.Record.Offset >= l.start {
				m.h.Read("check", at, it.Record.Offset, it.Record.Value)
			}
		}
		if it.Err() != nil {
			return fmt.Errorf("%v: %w", at, it.Err())
		}
		base = v.NextOffset()
	}
	m.h.Close(at, l.start, l.end)
	return nil
}

package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/test/checker"
	"millrace/test/traffic"
)

// jars are Apache Kafka's where they were resolved before (make kafka-jars, make diff-kafka);
// nil elsewhere.
func jars(t *testing.T) *kafka.Jars {
	for _, cache := range []string{".cache", ".cache/compat"} {
		cache = filepath.Join("..", "..", cache)
		if _, err := os.Stat(filepath.Join(cache, "kafka-"+kafka.Version, "libs")); err == nil {
			j, err := kafka.Fetch(t.Context(), cache)
			must(t, err)
			return j
		}
	}
	t.Log("no Apache Kafka here: nothing is held against it")
	return nil
}

// cluster is what both brokers are asked.
type cluster struct {
	t  *testing.T
	cl *kgo.Client
}

func newCluster(t *testing.T, addr string, opts ...kgo.Opt) *cluster {
	return &cluster{t, dialled(t, addr, append([]kgo.Opt{kgo.RetryTimeout(time.Minute), kgo.MaxVersions(kversion.V3_7_0()),
		kgo.RecordPartitioner(kgo.ManualPartitioner())}, opts...)...)}
}

// commit commits an offset of every partition of plain.
func (c *cluster) commit(group string, at int64) {
	all := kadm.Offsets{}
	for p := range int32(3) {
		all.Add(kadm.Offset{Topic: "plain", Partition: p, At: at + int64(p), Metadata: "of " + group})
	}
	must(c.t, kadm.NewClient(c.cl).CommitAllOffsets(within(c.t, time.Minute), group, all))
}

// served is what a broker's clients know.
type served struct {
	Bounds map[string][2]int64 // start and end by partition
	Lines  []string            // every record
	Table  map[string]string   // of a compacted topic: last values
	Groups []string            // committed offsets
}

func servedBy(t *testing.T, addr string, topics map[string]int32) served {
	t.Helper()
	var places []checker.Place
	for name, n := range topics {
		places = append(places, traffic.Places(traffic.Topic{Name: name, Partitions: n})...)
	}
	s := served{Bounds: map[string][2]int64{}}
	bounds, err := traffic.Read(within(t, time.Minute), addr, places, traffic.AtStart, func(p checker.Place, r *kgo.Record) {
		s.Lines = append(s.Lines, fmt.Sprintf("%s-%d %d %d %q %x %v %d/%d %v", p.Topic, p.Partition, r.Offset,
			r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers, r.ProducerID, r.ProducerEpoch, r.Attrs.IsControl()))
	})
	must(t, err)
	slices.Sort(s.Lines)
	for p, b := range bounds {
		s.Bounds[fmt.Sprint(p.Topic, "-", p.Partition)] = [2]int64{b.Start, b.End}
	}
	for _, group := range []string{"one", "two"} {
		all, err := kadm.NewClient(newCluster(t, addr).cl).FetchOffsets(within(t, time.Minute), group)
		must(t, err)
		for _, o := range all.Sorted() {
			s.Groups = append(s.Groups, fmt.Sprintf("%s-%d %d %d %s", o.Topic, o.Partition, o.At, o.LeaderEpoch, o.Metadata))
		}
	}
	return s
}

// same: it is what was served before.
func (s served) same(t *testing.T, want served, when string) {
	t.Helper()
	if !maps.Equal(s.Bounds, want.Bounds) || !slices.Equal(s.Groups, want.Groups) {
		t.Errorf("%s: %v, %v; was %v, %v", when, s.Bounds, s.Groups, want.Bounds, want.Groups)
	}
	if !slices.Equal(s.Lines, want.Lines) || !maps.Equal(s.Table, want.Table) {
		t.Errorf("%s: %d records and %d keys, was %d and %d, or they differ", when, len(s.Lines), len(s.Table),
			len(want.Lines), len(want.Table))
	}
}

func (c *cluster) produce(topic string, partition int32, n, size int) {
	c.t.Helper()
	var list []*kgo.Record
	for i := range n {
		list = append(list, &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, "k", i%17),
			Value:   bytes.Repeat([]byte{byte('a' + i%26)}, i%size),
			Headers: []kgo.RecordHeader{{Key: "i", Value: fmt.Append(nil, i)}}})
	}
	must(c.t, c.cl.ProduceSync(context.Background(), list...).FirstErr())
}

var emptyConfigs = map[string]string{"max.message.bytes": "123456", "retention.ms": "1000000"}

// fill is the first life of the Kafka.
func fill(t *testing.T, addr string) {
	c := newCluster(t, addr)
	createTopic(t, c.cl, "plain", 3, map[string]string{"segment.bytes": "1048576", "retention.ms": "-1"})
	createTopic(t, c.cl, "txn", 1, nil)
	createTopic(t, c.cl, "open", 1, nil)
	createTopic(t, c.cl, "empty", 2, emptyConfigs)
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(),
		kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		p := newCluster(t, addr, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(50_000))
		for part := range int32(3) {
			p.produce("plain", part, 400*(5-i), 1500)
		}
	}
	for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		tx := newCluster(t, addr, kgo.TransactionalID("tx"))
		must(t, tx.cl.BeginTransaction())
		tx.produce("txn", 0, 20+i, 100)
		must(t, tx.cl.EndTransaction(context.Background(), end))
	}
	c.commit("one", 10)
	c.commit("two", 20)
	c.commit("one", 100)
	c.deleteRecords("plain", 1, 777)
	abortCommit(t, addr)
	p := &Process{Broker: &process.Broker{Addr: addr}}
	p.prints(t, "config set broker default log.retention.ms=-1", 0, "")
	p.prints(t, "config set broker 1 log.segment.bytes=5000000", 0, "")
	p.prints(t, "quota set --default user producer_byte_rate=1000000000", 0, "")
}

// abortCommit leaves an aborted transaction in __consumer_offsets, whose batches have no sequence.
func abortCommit(t *testing.T, addr string) {
	cl, ctx := newCluster(t, addr, kgo.TransactionalID("offsets")).cl, within(t, time.Minute)
	id, epoch, err := cl.ProducerID(ctx)
	must(t, err)
	for _, req := range []kmsg.Request{
		&kmsg.AddOffsetsToTxnRequest{TransactionalID: "offsets", ProducerID: id, ProducerEpoch: epoch, Group: "one"},
		&kmsg.TxnOffsetCommitRequest{TransactionalID: "offsets", ProducerID: id, ProducerEpoch: epoch, Group: "one", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "plain", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}}}}},
		&kmsg.EndTxnRequest{TransactionalID: "offsets", ProducerID: id, ProducerEpoch: epoch},
	} {
		_, err := cl.Request(ctx, req)
		must(t, err)
	}
}

// takeAborts are the .txnindex files of a directory's partitions, which are removed if that is wanted.
func takeAborts(t *testing.T, dir string, remove bool) map[string]string {
	names, err := filepath.Glob(filepath.Join(dir, "*", "*.txnindex"))
	must(t, err)
	all := map[string]string{}
	for _, name := range names {
		b, err := os.ReadFile(name)
		if must(t, err); len(b) > 0 {
			all[strings.TrimPrefix(name, dir)] = fmt.Sprintf("%x", b)
		}
		if remove {
			must(t, os.Remove(name))
		}
	}
	return all
}

func (c *cluster) deleteRecords(topic string, partition int32, to int64) {
	before := kadm.Offsets{}
	before.AddOffset(topic, partition, to, -1)
	all, err := kadm.NewClient(c.cl).DeleteRecords(within(c.t, time.Minute), before)
	must(c.t, errors.Join(err, all.Error()))
}

// tree is every file of a directory with its size and time.
func tree(t *testing.T, dir string) string {
	var b strings.Builder
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			fmt.Fprintln(&b, path, info.Size(), info.ModTime())
		}
		return err
	})
	must(t, err)
	return b.String()
}

func imported(t *testing.T, args ...string) (string, int) { return program(t, "import", args...) }

// TestImport takes over what a real Apache Kafka left after two lives.
func TestImport(t *testing.T) {
	j := jars(t)
	if j == nil {
		t.Skip("needs Apache Kafka: make kafka-jars")
	}
	o := kafka.Options{Dir: t.TempDir(), Heap: "512m"}
	source := filepath.Join(o.Dir, "data")
	k, err := j.Start(t.Context(), o)
	must(t, err)
	t.Cleanup(k.Kill)
	fill(t, k.Addr)
	if out, code := imported(t, source, "--data", filepath.Join(t.TempDir(), "x")); code != 1 || !strings.Contains(out, "stop Kafka first") {
		t.Fatalf("a running Kafka: exit code %d: %s", code, out)
	}
	must(t, k.Stop())
	k2, err := j.Start(t.Context(), o) // its leader epochs are others
	must(t, err)
	t.Cleanup(k2.Kill)
	topics := map[string]int32{"plain": 3, "txn": 1, "empty": 2}
	newCluster(t, k2.Addr).produce("plain", 0, 50, 300)
	transact(t, k2.Addr)
	open := newCluster(t, k2.Addr, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	must(t, open.cl.BeginTransaction())
	open.produce("open", 0, 5, 100)
	want := servedBy(t, k2.Addr, topics)
	must(t, k2.Stop())
	if len(want.Lines) < 10_000 || want.Bounds["plain-1"][0] != 777 || len(want.Groups) != 6 {
		t.Fatalf("Kafka has %d records, %v, %v", len(want.Lines), want.Bounds, want.Groups)
	}
	refusals(t, source)
	elsewhere(t, source)
	aborts := takeAborts(t, source, true) // as after a power loss
	must(t, os.WriteFile(filepath.Join(source, "empty-0", "leader-epoch-checkpoint"), []byte("0\n1\n40 0\n"), 0o600))
	before, dir := tree(t, source), filepath.Join(t.TempDir(), "data")
	out, code := imported(t, source, "--data", dir)
	if code != 0 || !strings.Contains(out, "had quotas") {
		t.Fatalf("exit code %d: %s", code, out)
	}
	t.Log(out)
	if made := takeAborts(t, filepath.Join(dir, "log"), false); len(aborts) != 2 || !maps.Equal(made, aborts) {
		t.Errorf("aborted transactions are %v, in Kafka %v", made, aborts)
	}
	if after := tree(t, source); after != before {
		t.Fatal("the source is not what it was")
	}
	if out, code := imported(t, source, "--data", dir); code != 1 || !strings.Contains(out, "not empty") {
		t.Fatalf("again: exit code %d: %s", code, out)
	}
	takenOver(t, dir, topics, want)
}

// takenOver compares what a broker serves from dir with what Kafka served.
func takenOver(t *testing.T, dir string, topics map[string]int32, want served) {
	verified(t, dir)
	for topic, want := range map[string]int{"plane": 1, "empty": 0} {
		if out, code := dumped(t, "--verify", "--topic", topic, dir); code != want {
			t.Errorf("dump of %s: %s", topic, out)
		}
	}
	p := Start(t, dir, "--cores", "2")
	servedBy(t, p.Addr, topics).same(t, want, "taken over")
	finished(t, p.Addr)
	c := newCluster(t, p.Addr)
	configs, err := kadm.NewClient(c.cl).DescribeTopicConfigs(within(t, time.Minute), "empty")
	must(t, err)
	for _, x := range configs[0].Configs {
		if want := emptyConfigs[x.Key]; want != "" && *x.Value != want {
			t.Errorf("%s is %s", x.Key, *x.Value)
		}
	}
	p.prints(t, "topic describe txn -c", 0, `retention.ms +-1 .*segment.bytes +5000000`)
	if m, err := kadm.NewClient(c.cl).Metadata(t.Context(), "empty"); err != nil || m.Topics["empty"].Partitions[0].LeaderEpoch <= 40 {
		t.Errorf("the leader epoch goes back: %+v, %v", m.Topics, err)
	}
	c.produce("plain", 0, 10, 100)
	c.commit("one", 200)
	now := servedBy(t, p.Addr, topics)
	if now.Bounds["plain-0"][1] != want.Bounds["plain-0"][1]+10 || len(now.Lines) != len(want.Lines)+10 {
		t.Errorf("10 records more, and there are %d, were %d: %v", len(now.Lines), len(want.Lines), now.Bounds)
	}
	p.Stop(t)
	verified(t, dir)
	p = Start(t, dir, "--cores", "1")
	servedBy(t, p.Addr, topics).same(t, now, "after a life here")
	transact(t, p.Addr) // its marker must not be of an earlier coordinator than Kafka's
}

// transact commits one more transaction of the id tx, and waits until it can be read.
func transact(t *testing.T, addr string) {
	c, ctx := newCluster(t, addr, kgo.TransactionalID("tx")), within(t, time.Minute)
	must(t, c.cl.BeginTransaction())
	r, err := c.cl.ProduceSync(ctx, &kgo.Record{Topic: "txn"}).First()
	must(t, errors.Join(err, c.cl.EndTransaction(ctx, kgo.TryCommit)))
	for stable := int64(0); stable <= r.Offset; {
		all, err := kadm.NewClient(c.cl).ListCommittedOffsets(ctx, "txn")
		must(t, errors.Join(err, all.Error()))
		o, _ := all.Lookup("txn", 0)
		stable = o.Offset
	}
}

// finished: a transaction that was open in Kafka is still open, and ends as one that was begun here.
func finished(t *testing.T, addr string) {
	c := newCluster(t, addr, kgo.TransactionalID("open"))
	decided := func() int64 {
		all, err := kadm.NewClient(c.cl).ListCommittedOffsets(within(t, time.Minute), "open")
		must(t, errors.Join(err, all.Error()))
		o, _ := all.Lookup("open", 0)
		return o.Offset
	}
	if at := decided(); at != 0 {
		t.Errorf("a transaction is open from offset 0 on, and readers of committed records get up to %d", at)
	}
	must(t, c.cl.BeginTransaction()) // the first one is aborted by it
	c.produce("open", 0, 3, 100)
	must(t, c.cl.EndTransaction(context.Background(), kgo.TryCommit))
	const all = 5 + 1 + 3 + 1 // with two markers
	for at := decided(); at != all; at = decided() {
		if t.Context().Err() != nil || at > all {
			t.Fatalf("readers of committed records get up to %d of %d", at, all)
		}
	}
}

// refusals: what cannot be taken over is refused by name, and nothing is made.
func refusals(t *testing.T, source string) {
	copyOf := func() string {
		dir := filepath.Join(t.TempDir(), "copy")
		must(t, os.CopyFS(dir, os.DirFS(source)))
		return dir
	}
	to := t.TempDir() // a mount point, on which one try follows the other
	must(t, os.Mkdir(filepath.Join(to, "lost+found"), 0o700))
	for _, x := range []struct {
		words string
		harm  func(dir string) error
	}{
		{"not stopped cleanly", func(dir string) error { return os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")) }},
		{"message format v1", func(dir string) error { return patch(filepath.Join(dir, "txn-0"), 16, 1) }},
		{"corrupt at 0: crc", func(dir string) error { return patch(filepath.Join(dir, "txn-0"), 60, 0xff) }},
		{"partition 1 is not here", func(dir string) error { return os.RemoveAll(filepath.Join(dir, "plain-1")) }},
		{"partition 2 is not here", func(dir string) error { return os.RemoveAll(filepath.Join(dir, "plain-2")) }},
		{"has no __cluster_metadata", func(dir string) error { return os.RemoveAll(filepath.Join(dir, "__cluster_metadata-0")) }},
		{"ends at offset 0", func(dir string) error { return os.Truncate(filepath.Join(dir, "txn-0", "00000000000000000000.log"), 0) }},
		{"another topic of that name", func(dir string) error { return reidentify(filepath.Join(dir, "plain-1")) }},
		{"no log directory", func(dir string) error { return os.Remove(filepath.Join(dir, "meta.properties")) }},
	} {
		dir := copyOf()
		must(t, x.harm(dir))
		if out, code := imported(t, dir, "--data", to); code != 1 || !strings.Contains(out, x.words) {
			t.Errorf("%s: exit code %d: %s", x.words, code, out)
		}
		if _, err := os.Stat(filepath.Join(to, "meta.properties")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: a data directory was made", x.words)
		}
	}
}

func reidentify(dir string) error {
	return os.WriteFile(filepath.Join(dir, "partition.metadata"), []byte("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAABQ"), 0o600)
}

// elsewhere: the metadata log has a directory of its own, and does not know one topic any more.
func elsewhere(t *testing.T, source string) {
	dir, metadata := filepath.Join(t.TempDir(), "copy"), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(source)))
	must(t, os.Rename(filepath.Join(dir, "__cluster_metadata-0"), filepath.Join(metadata, "__cluster_metadata-0")))
	must(t, reidentify(filepath.Join(dir, "open-0")))
	out, code := imported(t, dir, "--force", "--metadata-dir", metadata, "--data", filepath.Join(t.TempDir(), "data"))
	if code != 0 || !strings.Contains(out, "open with id AAAAAAAAAAAAAAAAAAAABQ is left out") {
		t.Errorf("exit code %d: %s", code, out)
	}
	first := filepath.Join(dir, "plain-0", "00000000000000000000.log")
	must(t, os.Truncate(first, 2<<20)) // zeros
	if out, code := dumped(t, "--verify", filepath.Dir(first)); code != 1 {
		t.Errorf("a closed segment ends in zeros: exit code %d: %s", code, out)
	}
	before := tree(t, dir)
	out, code = program(t, "serve", "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none")
	if code != 1 || !strings.Contains(out, "see millrace import") || tree(t, dir) != before {
		t.Errorf("a broker on Kafka's directory: exit code %d: %s", code, out)
	}
}

func patch(dir string, at int64, b byte) error {
	f, err := os.OpenFile(filepath.Join(dir, "00000000000000000000.log"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt([]byte{b}, at)
	return err
}

package broker

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// noise is the value of a record: it follows from its place.
func noise(partition int32, offset int64, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(partition), byte(partition >> 8), byte(offset), byte(offset >> 8)}).Read(b)
	return b
}

// Checkpoints go in laps, and large batches stay in their receive buffers. After a kill all of it is there.
func TestKillBetweenLaps(t *testing.T) {
	const partitions, small, large = 2100, 3000, 400_000
	args := []string{"--cores", "1", "--set", "journal.max.bytes=100663296"}
	p := Start(t, "", args...)
	c := client(t, p, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	createTopic(t, c, "laps", partitions, nil)
	var ends [partitions]int64
	record := func(partition int32, size int) *kgo.Record {
		ends[partition]++
		return &kgo.Record{Topic: "laps", Partition: partition, Value: noise(partition, ends[partition]-1, size)}
	}
	sent, ctx := 0, within(t, 3*time.Minute)
	sendLarge := func() {
		for i := range int32(20) {
			must(t, c.ProduceSync(ctx, record(i%3, large+int(i))).FirstErr())
			sent++
		}
	}
	sendLarge()
	if n := p.metric(t, "millrace_core_copied_bytes_total", `to="tail"`); n < large || n > 2*large {
		t.Errorf("%.0f bytes were copied to tails: the first batch should be, and no other", n)
	}
	for laps := []string(nil); len(laps) < 8; laps, _ = filepath.Glob(filepath.Join(p.Dir, "checkpoint", "*-*-?")) {
		var all []*kgo.Record
		for i := range int32(partitions) {
			all = append(all, record(i, small))
		}
		must(t, c.ProduceSync(ctx, all...).FirstErr())
		sent += partitions
		sendLarge()
	}
	killAndRead(ctx, t, p, args, "laps", sent, func(size int) bool { return size >= small })
}

// However many cores there are, their journals keep to journal.max.bytes; a batch may still be larger than their files.
func TestJournalsOfManyCoresKeepTheirBound(t *testing.T) {
	const partitions, size, huge, bound = 16, 100_000, 20 << 20, 64 << 20
	args := []string{"--cores", "8", "--set", fmt.Sprint("journal.max.bytes=", bound), "--set", "memory.bytes=2147483648",
		"--set", fmt.Sprint("message.max.bytes=", 2*huge), "--set", fmt.Sprint("write.through.min.bytes=", 2*huge)}
	p := Start(t, "", args...)
	c := client(t, p, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(2*huge))
	createTopic(t, c, "many", partitions, nil)
	sent, ctx := 0, within(t, 3*time.Minute)
	next := func(size int) *kgo.Record {
		partition, offset := int32(sent%partitions), int64(sent/partitions)
		sent++
		return &kgo.Record{Topic: "many", Partition: partition, Value: noise(partition, offset, size)}
	}
	for sent*size < 2*bound {
		must(t, c.ProduceSync(ctx, next(size), next(size), next(size), next(size)).FirstErr())
	}
	files, _ := filepath.Glob(filepath.Join(p.Dir, "journal", "*.journal"))
	total := int64(0)
	for _, name := range files {
		if info, err := os.Stat(name); err == nil {
			total += info.Size()
		}
	}
	if total == 0 || total > bound {
		t.Errorf("the journals have %d bytes in %d files", total, len(files))
	}
	must(t, c.ProduceSync(ctx, next(huge)).FirstErr())
	killAndRead(ctx, t, p, args, "many", sent, func(n int) bool { return n >= size })
}

// killAndRead kills a broker, starts it again and reads so many records of a topic: each is noise, of a size that fits.
// The files are verified after the kill, and after a clean stop.
func killAndRead(ctx context.Context, t *testing.T, p *Process, args []string, topic string, sent int, fits func(size int) bool) {
	t.Helper()
	p.Kill()
	verified(t, p.Dir)
	p = Start(t, p.Dir, args...)
	for r := reader(t, p, topic); sent > 0; {
		f := r.PollFetches(ctx)
		must(t, f.Err())
		for _, got := range f.Records() {
			if n := len(got.Value); !fits(n) || !bytes.Equal(got.Value, noise(got.Partition, got.Offset, n)) {
				t.Fatalf("partition %d has something else at %d", got.Partition, got.Offset)
			}
			sent--
		}
	}
	p.Stop(t)
	verified(t, p.Dir)
}

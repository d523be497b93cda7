package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Large batches that queue are in their segments only. After a kill all of them are there.
func TestKillAfterWriteThrough(t *testing.T) {
	const partitions, size = 6, 400_000
	onEngines(t, func(t *testing.T, io string) {
		args := []string{"--cores", "1", "--io", io}
		p := Start(t, "", args...)
		c := client(t, p, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		createTopic(t, c, "large", partitions, nil)
		sent, ctx := 0, within(t, 2*time.Minute)
		for p.metric(t, "millrace_write_through_bytes_total", `core="0"`) < 50*size {
			var all []*kgo.Record
			for range 4 * partitions {
				partition, offset := int32(sent%partitions), int64(sent/partitions)
				all = append(all, &kgo.Record{Topic: "large", Partition: partition, Value: noise(partition, offset, size)})
				sent++
			}
			must(t, c.ProduceSync(ctx, all...).FirstErr())
		}
		killAndRead(ctx, t, p, args, "large", sent, func(n int) bool { return n == size })
	})
}

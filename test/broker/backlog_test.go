package broker

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol/batch"
)

// backlog is a topic that only the disk has, and how it is read.
type backlog struct {
	name         string
	partitions   int32
	sizes        []int // of each partition's records, one in a batch
	from         int64
	most, each   int32 // bytes of an answer, and of a partition in it
	memory       string
	leastAnswer  int     // bytes in the mean
	mostFromDisk float64 // as a share of what is read
}

// Who is behind on many partitions gets full answers, whatever the sizes and limits.
func TestBacklogOfManyPartitions(t *testing.T) {
	const mib, plenty, little = 1 << 20, "1073741824", "25165824"
	const fromDisk = "millrace_process_disk_read_bytes_total"
	skewed := append(slices.Repeat([]int{10}, 200), 400_000)
	for _, b := range []backlog{
		{"little of each", 700, slices.Repeat([]int{900}, 8), 0, mib, mib, plenty, 700_000, 1.1},
		{"more than are read at a time", 700, []int{5000, 100}, 0, 50 * mib, mib, plenty, mib, 1.1},
		// All fit into the least read cache. Of more, the order in which reads end decides how many are read again.
		{"batches beyond the limit", 30, []int{300_000}, 0, 50 * mib, 100, plenty, 300_000, 1.1},
		{"more than expected and than fits into memory", 60, skewed, 200, 50 * mib, mib, little, 400_000, 12},
	} {
		t.Run(b.name, func(t *testing.T) {
			onEnginesAtOnce(t, func(t *testing.T, io string) {
				args := []string{"--cores", "1", "--io", io}
				p := Start(t, "", args...)
				b.write(t, p)
				p = p.Again(t, false, append(args, "--set", "memory.bytes="+b.memory)...)
				before := p.metric(t, fromDisk)
				answers, size := b.read(t, p)
				disk := p.metric(t, fromDisk) - before
				t.Logf("%d bytes in %d answers, %.0f from the disk", size, answers, disk)
				if size/answers < b.leastAnswer || disk > b.mostFromDisk*float64(size) {
					t.Fail()
				}
			})
		})
	}
}

func (b *backlog) write(t *testing.T, p *Process) {
	c := client(t, p, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(int(b.partitions)))
	createTopic(t, c, "t", b.partitions, nil)
	for offset, size := range b.sizes {
		all := kgo.AbortingFirstErrPromise(c)
		for i := range b.partitions {
			c.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: i, Value: noise(i, int64(offset), size)},
				all.Promise())
		}
		must(t, c.Flush(within(t, time.Minute)))
		must(t, all.Err())
	}
}

// read fetches all of it without a session. A partition that had records goes to the end, as in Kafka's consumer.
func (b *backlog) read(t *testing.T, p *Process) (answers, size int) {
	var wanted []kmsg.FetchRequestTopicPartition
	for i := range b.partitions {
		w := kmsg.NewFetchRequestTopicPartition()
		w.Partition, w.FetchOffset, w.PartitionMaxBytes = i, b.from, b.each
		wanted = append(wanted, w)
	}
	for c := p.Dial(t); len(wanted) > 0; answers++ {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes, req.MinBytes, req.MaxWaitMillis = 12, b.most, 1, 600_000
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: wanted}}
		var unserved, served []kmsg.FetchRequestTopicPartition
		for i, got := range exchange(t, c, req).(*kmsg.FetchResponse).Topics[0].Partitions {
			w := wanted[i]
			if got.ErrorCode != 0 || got.Partition != w.Partition {
				t.Fatalf("partition %d for %d, code %d", got.Partition, w.Partition, got.ErrorCode)
			}
			for rest := got.RecordBatches; len(rest) > 0; w.FetchOffset++ {
				v, after, err := batch.Next(rest)
				if must(t, err); !bytes.Contains(v, noise(w.Partition, w.FetchOffset, b.sizes[w.FetchOffset])) {
					t.Fatalf("partition %d has something else at %d", w.Partition, w.FetchOffset)
				}
				rest = after
			}
			if size += len(got.RecordBatches); len(got.RecordBatches) == 0 {
				unserved = append(unserved, w)
			} else if w.FetchOffset < int64(len(b.sizes)) {
				served = append(served, w)
			}
		}
		wanted = append(unserved, served...)
	}
	return answers, size
}

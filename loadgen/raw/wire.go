package raw

import (
	"errors"
	"slices"
	"time"

	"millrace/loadgen/workload"
	"millrace/protocol"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions that are spoken: every broker since 2019 has them. They name topics by their names, and
// their lengths have a fixed size, so that requests are patched where they lie.
const (
	produceVersion = 7
	fetchVersion   = 11
	clientID       = "loadgen"

	produceTimeout = 30_000 // ms, for a broker that waits for others
)

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))

// errShort is an answer that ends before its fields do.
var errShort = errors.New("raw: an answer is too short")

// produceHead is a request for one partition up to its batch. The batch's length is in the last four
// bytes, the frame's in the first four.
func produceHead(topic string, partition int32, acks int16) []byte {
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition = partition
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.Partitions = topic, append(t.Partitions, p)
	q := kmsg.NewPtrProduceRequest()
	q.Version, q.Acks, q.TimeoutMillis, q.Topics = produceVersion, acks, produceTimeout, append(q.Topics, t)
	return formatter.AppendRequest(nil, q, 0)
}

// produceErrorAt is where the error code of a one-partition answer lies behind the correlation id;
// the base offset follows it.
func produceErrorAt(topic string) int {
	return 4 + 2 + len(topic) + 4 + 4 // topics, name, partitions, index
}

// newFetch is what is equal in all fetch requests of a load.
func newFetch(w *workload.Workload) kmsg.FetchRequest {
	q := kmsg.NewFetchRequest()
	q.Version, q.MinBytes = fetchVersion, int32(w.FetchMinBytes)
	q.MaxWaitMillis, q.MaxBytes = int32(w.FetchWait.Milliseconds()), int32(w.FetchBytes)
	if w.ReadCommitted {
		q.IsolationLevel = 1
	}
	return q
}

// want adds a partition to a request, whose memory is used again.
func want(q *kmsg.FetchRequest, topic string, partition int32, offset int64, most int) {
	n := len(q.Topics)
	if n == 0 || q.Topics[n-1].Topic != topic {
		q.Topics = slices.Grow(q.Topics, 1)[:n+1]
		q.Topics[n].Topic, q.Topics[n].Partitions = topic, q.Topics[n].Partitions[:0]
		n++
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, int32(most)
	q.Topics[n-1].Partitions = append(q.Topics[n-1].Partitions, p)
}

// fetched is what is wanted of one partition of an answer.
type fetched struct {
	topic     string // valid as long as the answer
	partition int32
	code      protocol.Code
	high      int64
	records   []byte
}

// throttleOf is for how long such an answer has its client wait.
func throttleOf(body []byte) time.Duration {
	b := kbin.Reader{Src: body}
	return time.Duration(b.Int32()) * time.Millisecond
}

// fetchAnswer walks an answer from behind its correlation id and calls f with each partition. The
// code is the answer's own.
func fetchAnswer(body []byte, f func(fetched) error) (protocol.Code, error) {
	b := kbin.Reader{Src: body}
	b.Int32() // throttle
	code := protocol.Code(b.Int16())
	b.Int32() // session id
	for topics := b.ArrayLen(); topics > 0 && b.Ok(); topics-- {
		name := b.UnsafeString()
		for parts := b.ArrayLen(); parts > 0 && b.Ok(); parts-- {
			p := fetched{topic: name, partition: b.Int32(), code: protocol.Code(b.Int16()), high: b.Int64()}
			b.Span(8 + 8)                          // last stable offset, log start offset
			b.Span(16 * int(max(0, b.ArrayLen()))) // aborted transactions
			b.Int32()                              // preferred replica
			p.records = b.NullableBytes()
			if !b.Ok() {
				break
			}
			if err := f(p); err != nil {
				return code, err
			}
		}
	}
	if !b.Ok() {
		return code, errShort
	}
	return code, nil
}

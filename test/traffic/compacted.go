package traffic

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/checker"
)

const (
	compactKeys   = 300 // of a partition
	seqHeader     = "seq"
	keyHeader     = "key"
	compactRecord = 3000
)

// Compacted writes to a compacted topic, in every codec, and judges what is left of it.
type Compacted struct {
	*Writers
	Checker *checker.Compacted
	topic   Topic
	reading sync.Mutex // nothing is sent meanwhile
}

// codecs are those of the producers; each key has one of them.
var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
	kgo.Lz4Compression(), kgo.ZstdCompression()}

// StartCompacted begins at once; the seed says what is written.
func StartCompacted(addr string, topic Topic, seed uint64) *Compacted {
	c := &Compacted{Writers: NewWriters(), Checker: checker.NewCompacted(), topic: topic}
	for _, codec := range codecs {
		c.client(addr, kgo.StopProducerOnDataLossDetected(), kgo.ProducerBatchCompression(codec))
	}
	r := rand.New(rand.NewPCG(seed, 77))
	c.bursts(func() {
		c.reading.Lock()
		defer c.reading.Unlock()
		for range r.IntN(15) {
			c.send(r.Int32N(topic.Partitions), uint32(r.IntN(compactKeys)), r.IntN(8) == 0, r.IntN(compactRecord))
		}
	})
	return c
}

func (c *Compacted) send(partition int32, key uint32, dead bool, size int) {
	place := checker.Place{Topic: c.topic.Name, Partition: partition}
	o := c.Checker.Intend(place, key, dead)
	rec := &kgo.Record{Topic: place.Topic, Partition: place.Partition, Key: []byte(checker.KeyName(key)),
		Headers: []kgo.RecordHeader{
			{Key: keyHeader, Value: binary.BigEndian.AppendUint32(nil, key)},
			{Key: seqHeader, Value: binary.BigEndian.AppendUint64(nil, o.Seq)},
		}}
	if !dead {
		rec.Value = checker.Payload(o, size)
	}
	c.produce(c.clients[int(key)%len(codecs)], rec, func(offset int64) { c.Checker.Ack(o, offset) })
}

// Finish waits until every record is answered.
func (c *Compacted) Finish(within time.Duration) error {
	if err := c.Writers.Finish(within); err != nil { // else there may never be room for more
		return err
	}
	for i := range c.topic.Partitions {
		c.send(i, compactKeys, false, 100) // a last record that stays: who reads waits for it
	}
	return c.Writers.Finish(within)
}

// Check reads the topic from its start to its end as of now. Writers rest meanwhile: a record behind that end
// would let the cleaner take one that the reading has yet to find.
func (c *Compacted) Check(ctx context.Context, addr string) error {
	c.reading.Lock()
	defer c.reading.Unlock()
	for _, cl := range c.clients {
		if err := cl.Flush(ctx); err != nil {
			return err
		}
	}
	places := Places(c.topic)
	passes := map[checker.Place]*checker.Pass{}
	for _, p := range places {
		passes[p] = c.Checker.Begin(p)
	}
	_, err := Read(ctx, addr, places, AtStart, func(p checker.Place, r *kgo.Record) {
		passes[p].Read(r.Offset, string(r.Key), originOf(p, r), r.Value)
	})
	if err != nil {
		return err
	}
	for _, p := range passes {
		p.End()
	}
	return nil
}

// originOf is what a record's headers say.
func originOf(p checker.Place, r *kgo.Record) checker.Origin {
	o := checker.Origin{Place: p, Producer: ^uint32(0)}
	for _, h := range r.Headers {
		switch {
		case h.Key == keyHeader && len(h.Value) == 4:
			o.Producer = binary.BigEndian.Uint32(h.Value)
		case h.Key == seqHeader && len(h.Value) == 8:
			o.Seq = binary.BigEndian.Uint64(h.Value)
		}
	}
	return o
}

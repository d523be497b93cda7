package traffic

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/checker"
)

// producerKind is what a producer asks of the broker and promises its user.
type producerKind struct {
	promise checker.Promise
	codec   kgo.CompressionCodec // no option: a client writes into that one's list
	opts    []kgo.Opt
}

// kinds: the idempotent ones keep five requests in flight. The plain one keeps one, or its
// retries would reorder.
var kinds = []producerKind{
	{checker.ExactOnce, kgo.NoCompression(), []kgo.Opt{kgo.StopProducerOnDataLossDetected()}},
	{checker.ExactOnce, kgo.Lz4Compression(), []kgo.Opt{kgo.StopProducerOnDataLossDetected()}},
	{checker.AtLeast, kgo.NoCompression(), []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.MaxProduceRequestsInflightPerBroker(1)}},
}

// Dial makes a client that is quick to come back after a kill.
func Dial(addr string, more ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addr),
		kgo.RetryBackoffFn(func(n int) time.Duration {
			return time.Duration(min(20*max(n, 1), 120)) * time.Millisecond
		}),
		kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.MetadataMaxAge(2 * time.Second),
		kgo.DialTimeout(time.Second),
		kgo.RequestRetries(10000),
		kgo.RetryTimeout(90 * time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
	}, more...)...)
	if err != nil {
		panic(err) // options that contradict one another
	}
	return cl
}

// Writers send bursts of records until they are told to stop.
type Writers struct {
	clients []*kgo.Client
	ctx     context.Context
	cancel  context.CancelFunc
	wait    sync.WaitGroup
	flying  atomic.Int64          // records sent, not answered
	failed  atomic.Pointer[error] // the first: there should be none, since producers retry for ever
}

// NewWriters has none yet.
func NewWriters() *Writers {
	w := &Writers{}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// client makes one that Finish waits for.
func (w *Writers) client(addr string, opts ...kgo.Opt) *kgo.Client {
	cl := Dial(addr, append(opts, kgo.MaxBufferedRecords(1500))...)
	w.clients = append(w.clients, cl)
	return cl
}

// produce sends a record. A broker may die before its first answer: then the library asks no more, and the
// record is there or not.
func (w *Writers) produce(cl *kgo.Client, r *kgo.Record, acked func(offset int64)) {
	w.flying.Add(1)
	cl.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		w.flying.Add(-1)
		var early *kgo.ErrFirstReadEOF
		switch {
		case err == nil:
			acked(r.Offset)
		case !errors.As(err, &early):
			err = fmt.Errorf("traffic: record for %s/%d, key %q: %w", r.Topic, r.Partition, r.Key, err)
			w.failed.CompareAndSwap(nil, &err)
		}
	})
}

// InFlight is how many records were sent and not answered.
func (w *Writers) InFlight() int64 { return w.flying.Load() }

// Go does something until it is told to stop.
func (w *Writers) Go(do func(context.Context) error) {
	w.wait.Go(func() {
		if err := do(w.ctx); err != nil && w.ctx.Err() == nil {
			w.failed.CompareAndSwap(nil, &err)
		}
	})
}

// bursts calls send again and again.
func (w *Writers) bursts(send func()) {
	w.Go(func(ctx context.Context) error {
		return Every(ctx, 10*time.Millisecond, func() error { send(); return nil })
	})
}

// Errors is the first one.
func (w *Writers) Errors() error {
	if err := w.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// quit ends the sending. A producer may wait for room while the broker is down.
func (w *Writers) quit() {
	w.cancel()
	stopped := make(chan struct{})
	go func() { w.wait.Wait(); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(time.Minute):
	}
}

// Finish stops sending and waits until every record is answered.
func (w *Writers) Finish(within time.Duration) error {
	w.quit()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	for i, cl := range w.clients {
		if err := cl.Flush(ctx); err != nil {
			return errors.Join(w.Errors(), fmt.Errorf("traffic: producer %d: %d records not answered within %s: %w",
				i, cl.BufferedProduceRecords(), within, err))
		}
	}
	return w.Errors()
}

// Close drops what is left.
func (w *Writers) Close() {
	w.cancel()
	for _, cl := range w.clients {
		cl.Close()
	}
	w.wait.Wait()
}

// Every calls f again and again until ctx is over.
func Every(ctx context.Context, pause time.Duration, f func() error) error {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if err := f(); err != nil {
			return err
		}
	}
}

// Load is a producer of each kind, which write to places and note it in a history.
type Load struct{ *Writers }

// StartLoad begins at once; the seed says what goes where.
func StartLoad(h *checker.History, addr string, places []checker.Place, seed uint64) *Load {
	l := &Load{Writers: NewWriters()}
	for i, k := range kinds {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		cl := l.client(addr, append(k.opts, kgo.ProducerBatchCompression(k.codec),
			kgo.ProducerBatchMaxBytes(1000000))...)
		l.bursts(func() {
			for range 1 + r.IntN(30) {
				l.send(h, cl, places[r.IntN(len(places))], uint32(i), recordSize(r))
			}
		})
	}
	return l
}

func (l *Load) send(h *checker.History, cl *kgo.Client, p checker.Place, producer uint32, size int) {
	o := h.Intend(p, producer, kinds[producer].promise)
	l.produce(cl, &kgo.Record{Topic: p.Topic, Partition: p.Partition, Value: checker.Payload(o, size)},
		func(offset int64) { h.Ack(o, offset) })
}

// recordSize: mostly small, some of a few KiB, a few that fill many blocks.
func recordSize(r *rand.Rand) int {
	switch n := r.IntN(1000); {
	case n == 0:
		return 100_000 + r.IntN(400_000)
	case n < 300:
		return 1000 + r.IntN(4000)
	default:
		return 80 + r.IntN(500)
	}
}

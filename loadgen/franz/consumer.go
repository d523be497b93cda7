package franz

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"millrace/loadgen/cluster"
	"millrace/loadgen/ledger"
	"millrace/loadgen/measure"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// caughtUp is how few messages behind the producers counts as not behind.
const caughtUp = 1000

// group is consumers that together read all partitions: a consumer group, a share group, or partitions dealt out here.
type group struct {
	l         *load
	name      string
	fresh     bool // nobody has committed offsets under this name
	reading   *ledger.Reading
	consumers []*consumer
	next      []atomic.Int64 // by place: the offset that is read next; −1: not known yet
	high      []atomic.Int64 // by place: the end as the broker told it last
	owned     atomic.Int64   // partitions that have a consumer
	shared    *deliveries    // nil: it is no share group

	received, bytes atomic.Int64 // within the measurement
	total           atomic.Int64 // messages, of all the run
	own             atomic.Int64 // those with its stamp

	mu        sync.Mutex
	endToEnd  *hdrhistogram.Histogram
	caughtUp  int64 // when everything written so far had been read for the first time
	beganWith int64 // when the first consumer began
}

// consumer is one member.
type consumer struct {
	g     *group
	cl    *kgo.Client
	rec   *measure.Shared
	wire  wire
	marks bool // it commits what it has counted: a poll may bring more than it is to read
}

func newGroup(ctx context.Context, l *load, n int) (*group, error) {
	w := l.w
	places := l.places.Len()
	g := &group{l: l, next: make([]atomic.Int64, places), high: make([]atomic.Int64, places),
		endToEnd: result.NewHistogram()}
	for i := range g.next {
		g.next[i].Store(-1)
	}
	if w.Group == "" {
		g.name, g.fresh = fmt.Sprintf("loadgen-%08x-%d", l.id, n), true
	} else if g.name = w.Group; w.Groups > 1 {
		g.name = fmt.Sprintf("%s-%d", w.Group, n)
	}
	switch {
	case l.book != nil:
		g.reading = l.book.Reading()
	case w.Mode == workload.Verify:
		g.reading = ledger.NewReading(places, w.From == workload.FromStart, l.places.Name)
	}
	if w.Assign == workload.AssignShare {
		g.shared = &deliveries{ahead: map[delivery]bool{}}
		if err := g.setStarts(ctx); err != nil {
			return nil, err
		}
	}
	for i := range w.Consumers {
		c, err := newConsumer(g, i)
		if err != nil {
			return nil, err
		}
		g.consumers = append(g.consumers, c)
	}
	return g, nil
}

func newConsumer(g *group, n int) (*consumer, error) {
	w := g.l.w
	c := &consumer{g: g, rec: g.l.m.Shared(measure.EndToEnd), wire: wire{l: g.l}}
	opts := append(fetchOptions(w), kgo.WithHooks(&c.wire))
	switch {
	case w.Direct():
		opts = append(opts, kgo.ConsumePartitions(g.dealt(n)))
	case g.shared != nil:
		opts = append(opts, kgo.ShareGroup(g.name), kgo.ConsumeTopics(g.l.places.Topics...),
			kgo.ShareAckCallback(c.accepted))
	default:
		gone := func(_ context.Context, _ *kgo.Client, p map[string][]int32) { g.owned.Add(-countOf(p)) }
		opts = append(opts, kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.l.places.Topics...),
			kgo.AdjustFetchOffsetsFn(g.begin),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, p map[string][]int32) {
				g.owned.Add(countOf(p))
			}),
			kgo.OnPartitionsRevoked(gone), kgo.OnPartitionsLost(gone))
		if w.Commit > 0 {
			opts = append(opts, kgo.AutoCommitInterval(w.Commit))
		} else {
			opts = append(opts, kgo.DisableAutoCommit())
		}
		if c.marks = w.Commit > 0 && w.To > 0; c.marks {
			opts = append(opts, kgo.AutoCommitMarks())
		}
	}
	var err error
	if c.cl, err = cluster.NewClient(w, opts...); err == nil && !w.Produces() {
		c.cl.PauseFetchTopics(g.l.places.Topics...) // what came before the clock would be read in no time
	}
	return c, err
}

// fetchOptions are those of every client that reads.
func fetchOptions(w *workload.Workload) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.FetchMaxBytes(int32(w.FetchBytes)), kgo.FetchMaxPartitionBytes(int32(w.PartitionMax())),
		kgo.FetchMaxWait(max(w.FetchWait, 10*time.Millisecond)), kgo.FetchMinBytes(int32(w.FetchMinBytes)),
		kgo.BrokerMaxReadBytes(int32(min(1<<31-1, max(100<<20, 2*int64(w.FetchBytes))))),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.KeepRetryableFetchErrors(),
		kgo.KeepControlRecords(), // their offsets are how far a reader is
	}
	if w.ReadCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return opts
}

func countOf(p map[string][]int32) (n int64) {
	for _, list := range p {
		n += int64(len(list))
	}
	return n
}

// dealt is every consumer's part where loadgen deals partitions out: every so many-th one.
func (g *group) dealt(n int) map[string]map[int32]kgo.Offset {
	l, out := g.l, map[string]map[int32]kgo.Offset{}
	for place := n; place < len(g.next); place += l.w.Consumers {
		name, p := l.places.At(place)
		if out[name] == nil {
			out[name] = map[int32]kgo.Offset{}
		}
		out[name][p] = kgo.NewOffset().At(l.starts[place])
		g.owned.Add(1)
	}
	return out
}

// begin says where a member reads a partition that it was given: where this group was before, else
// where nothing was committed from the load's starts.
func (g *group) begin(_ context.Context, given map[string]map[int32]kgo.Offset) (
	map[string]map[int32]kgo.Offset, error) {
	for topic, parts := range given {
		for p, o := range parts {
			place := g.l.places.Of(topic, p)
			if place < 0 {
				continue // more partitions than the load knows of
			}
			if at := g.next[place].Load(); at >= 0 {
				parts[p] = kgo.NewOffset().At(at)
				continue
			}
			at := o.EpochOffset().Offset
			if g.fresh || at < 0 {
				at = g.l.starts[place]
				parts[p] = kgo.NewOffset().At(at)
			}
			g.next[place].CompareAndSwap(-1, at) // there may be nothing to read from there on
		}
	}
	return given, nil
}

func (g *group) start(ctx context.Context, running *sync.WaitGroup) {
	for _, c := range g.consumers {
		running.Go(func() { c.run(ctx) })
	}
}

func (g *group) complete(ctx context.Context) bool {
	if g.shared != nil && pause(ctx, askAgain) {
		g.owned.Store(g.assigned(ctx))
	}
	return g.missing() <= 0
}

func (g *group) missing() int64 { return int64(len(g.next)) - g.owned.Load() }

// notFormed says why the group has not come about, as far as its consumers know.
func (g *group) notFormed() error {
	err := fmt.Errorf("loadgen: group %s has no consumer for %d of its partitions after %v",
		g.name, g.missing(), assignLimit)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, c := range g.consumers {
		var faults faults
		if why := faults.of(c.cl.PollFetches(ctx), 0); why != nil {
			return fmt.Errorf("%w: %w", err, why)
		}
	}
	return err
}

// run reads until ctx ends.
func (c *consumer) run(ctx context.Context) {
	l := c.g.l
	select {
	case <-ctx.Done():
		return
	case <-l.begun:
	}
	var faults faults
	for {
		fetches := c.cl.PollFetches(ctx)
		if ctx.Err() != nil || fetches.IsClientClosed() {
			return
		}
		now := l.m.Now()
		if err := faults.of(fetches, now); err != nil {
			c.fail(err)
			if fatal(err) {
				l.stop(fmt.Errorf("loadgen: fetch: %w", err))
				return
			}
			pause(ctx, 100*time.Millisecond)
		}
		c.take(fetches, now)
	}
}

func (c *consumer) fail(err error) {
	code, name := errorName(err)
	c.rec.Do(func(r *measure.Recorder) { r.Fail(code, name, err.Error()) })
}

// faults tells errors that count from those that the library deals with by itself.
type faults struct{ unknownSince int64 }

func (s *faults) of(f kgo.Fetches, now int64) (err error) {
	lost := false
	f.EachError(func(topic string, p int32, e error) {
		var k *kerr.Error
		switch {
		case err != nil || errors.Is(e, context.Canceled):
		case topic == "": // of the group
			err = e
		case unknown(e):
			lost = true
			if s.unknownSince == 0 {
				s.unknownSince = now
			}
			if now-s.unknownSince > int64(unknownLimit) {
				err = fmt.Errorf("%s-%d: %w (was the topic deleted?)", topic, p, e)
			}
		case errors.As(e, &k) && k.Retriable:
		default:
			err = fmt.Errorf("%s-%d: %w", topic, p, e)
		}
	})
	if !lost && f.NumRecords() > 0 {
		s.unknownSince = 0
	}
	return err
}

// take notes what a poll has brought.
func (c *consumer) take(f kgo.Fetches, now int64) {
	g, l := c.g, c.g.l
	each := c.wire.each()
	var count, own, bytes, payload int64
	var over []int // places that are to be read again
	c.rec.Do(func(r *measure.Recorder) {
		r.Turn(now)
		r.Requests += requestsOf(l, &c.wire)
		f.EachPartition(func(p kgo.FetchTopicPartition) {
			place := l.places.Of(p.Topic, p.Partition)
			if place < 0 {
				return
			}
			var last *kgo.Record
			for _, rec := range p.Records {
				if l.w.To > 0 && rec.Offset >= l.w.To {
					g.next[place].Store(rec.Offset)
					break
				}
				last = rec
				if !g.advance(place, rec.Offset) || rec.Attrs.IsControl() {
					continue
				}
				count++
				payload += int64(len(rec.Key) + len(rec.Value))
				if g.message(r, place, rec, now) {
					own++
				}
			}
			if c.marks && last != nil {
				c.cl.MarkCommitRecords(last)
			}
			if l.w.Again && g.next[place].Load() >= g.until(place) {
				over = append(over, place)
			}
			if p.HighWatermark > 0 {
				g.high[place].Store(p.HighWatermark)
			}
		})
		bytes = int64(each*float64(count) + 0.5)
		if g.shared != nil { // the library tells nothing of their batches
			bytes = payload
		}
		r.Received += count
		r.ReceivedBytes += bytes
		g.own.Add(own)
	})
	if g.total.Add(count); f.NumRecords() > 0 {
		l.lastRead.Store(now)
	}
	if l.measuring(now) {
		g.received.Add(count)
		g.bytes.Add(bytes)
	}
	g.noteCaughtUp(now)
	if count > 0 && l.readToEnd() {
		l.m.Finish(now)
	}
	for _, place := range over {
		c.again(place)
	}
}

// advance notes that a record was read. False: a share group has had it before.
func (g *group) advance(place int, offset int64) bool {
	if g.shared != nil {
		return g.shared.first(&g.next[place], delivery{place, offset})
	}
	g.next[place].Store(offset + 1)
	return true
}

// again goes back to where reading began.
func (c *consumer) again(place int) {
	g, l := c.g, c.g.l
	name, p := l.places.At(place)
	at := l.starts[place]
	g.next[place].Store(at)
	if !l.w.Direct() {
		c.cl.SetOffsets(map[string]map[int32]kgo.EpochOffset{name: {p: {Epoch: -1, Offset: at}}})
		return
	}
	c.cl.RemoveConsumePartitions(map[string][]int32{name: {p}})
	c.cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: {p: kgo.NewOffset().At(at)}})
}

// until is where reading a partition ends, of a load that only reads.
func (g *group) until(place int) int64 {
	end := g.l.ends[place]
	if g.l.w.To > 0 && (g.l.w.To < end || g.l.w.From == workload.FromEnd) {
		return g.l.w.To
	}
	return end
}

// requestsOf counts fetches only where there are no produce requests to be counted.
func requestsOf(l *load, w *wire) int64 {
	n := w.requests.Swap(0)
	if l.w.Produces() {
		return 0
	}
	return n
}

// message notes one: its place in the ledger, and how long it took from its intended send. False: this run has not
// written it.
func (g *group) message(r *measure.Recorder, place int, rec *kgo.Record, now int64) bool {
	var s workload.Stamp
	ok := false
	if g.reading != nil {
		s, ok = g.reading.Take(place, rec.Offset, rec.Value)
	} else {
		s, ok = workload.Stamped(rec.Value)
	}
	if !ok || s.Run != g.l.id || !g.l.w.Produces() {
		return false
	}
	r.Record(measure.EndToEnd, s.Due, now)
	if len(g.l.groups) > 1 && g.l.measuring(s.Due) {
		g.mu.Lock()
		_ = g.endToEnd.RecordValue(min(max(now-s.Due, result.Lowest), result.Highest))
		g.mu.Unlock()
	}
	return true
}

// lag is how many messages are between what was read and the end, as the broker has told it to reader or writers.
func (g *group) lag() (n int64) {
	for i := range g.next {
		at := g.next[i].Load()
		if at < 0 {
			at = g.l.starts[i]
		}
		n += max(max(g.high[i].Load(), g.l.written[i].Load())-at, 0)
	}
	return n
}

// tellLag gives that to the recorders. It is not left to polls: it grows while none returns.
func (g *group) tellLag(now int64) {
	each := g.lag() / int64(len(g.consumers))
	for _, c := range g.consumers {
		c.rec.Do(func(r *measure.Recorder) {
			r.Turn(now)
			r.Lag = each
		})
	}
}

// lacks is how many acknowledged messages it has not got, where no ledger says more: the broker has lost them, or
// retention was quicker. Those with keys may be compacted.
func (g *group) lacks() int64 {
	if w := g.l.w; g.l.book != nil || !w.Stamp || w.To > 0 || w.Keys.Kind != workload.KeysNone {
		return 0
	}
	for _, c := range g.consumers {
		c.rec.Do(func(*measure.Recorder) {}) // a poll that has moved next has then counted, too
	}
	return g.l.acked.Load() - g.own.Load()
}

func (g *group) noteCaughtUp(now int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.caughtUp == 0 && g.l.w.Backlog > 0 && g.l.acked.Load()-g.total.Load() <= caughtUp {
		g.caughtUp = now
	}
}

// done says that every partition has been read to where it shall end.
func (g *group) done() bool {
	for i := range g.next {
		if max(g.next[i].Load(), g.l.starts[i]) < g.until(i) {
			return false
		}
	}
	return true
}

// catchUpTo waits until everything before ends has been read, for so long nothing more came, or the load is
// given up; it returns how many messages are left.
func (g *group) catchUpTo(ends []int64, patience time.Duration) int64 {
	last, since := int64(-1), time.Now()
	for {
		behind := int64(0)
		for i, end := range ends {
			behind += max(0, end-max(g.next[i].Load(), g.l.starts[i]))
		}
		if behind == 0 {
			return 0
		}
		if behind != last {
			last, since = behind, time.Now()
		}
		if time.Since(since) > patience || !pause(g.l.sending, 5*time.Millisecond) {
			return behind
		}
	}
}

// close says good-bye. A group that commits goes on the next time behind what it has read now: the
// library by itself leaves out what it handed over last.
func (c *consumer) close() {
	if w := c.g.l.w; w.Commit > 0 && !w.Direct() {
		within, cancel := context.WithTimeout(context.Background(), closeLimit/2)
		defer cancel()
		commit := c.cl.CommitUncommittedOffsets
		if c.marks {
			commit = c.cl.CommitMarkedOffsets
		}
		_ = commit(within) // the next run reads a little twice otherwise
	}
	c.cl.CloseAllowingRebalance()
}

func (g *group) closeRecorders() {
	for _, c := range g.consumers {
		c.rec.Close()
	}
}

func (g *group) result() result.Reader {
	r := result.Reader{Name: g.name, Consumers: len(g.consumers), Received: g.received.Load(),
		Bytes: g.bytes.Load(), Lag: g.lag()}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.caughtUp > 0 {
		r.Behind = float64(g.caughtUp-g.beganWith) / 1e9
	}
	if g.endToEnd.TotalCount() > 0 {
		s := result.Summarize(g.endToEnd)
		r.EndToEnd = &s
	}
	return r
}

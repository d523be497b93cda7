package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/loadgen/result"
	"millrace/test/wire"
)

const (
	crowdSize     = 10_000 // members of one group, each with a partition
	crowdWorkers  = 64
	crowdInterval = 5 * time.Second // between a member's heartbeats
	crowdFor      = 20 * time.Second
)

func (b *brokers) groupLoads() []*record.Load {
	return []*record.Load{
		alone(0, "crowd", "10 000 members of one group (KIP-848)", "", both, b.withCrowd((*crowd).heartbeats),
			most(record.Joining, 10), most(record.Heartbeats, 0.05)),
		b.commitLoad("commits", committing{crowdWorkers, 1}), b.commitLoad("commits-async", committing{4, 16}),
	}
}

// withCrowd measures on a broker of its own, so that no load pays for what another one left, as sessions that expire.
func (b *brokers) withCrowd(measure func(*crowd, context.Context, *procctl.Node, time.Duration) (figures, error)) func(
	context.Context, *record.Experiment, *record.Load, *record.Variant, int) (*record.Sample, error) {
	return b.onNewNode(func(ctx context.Context, n *procctl.Node, warm time.Duration) (figures, error) {
		c, err := newCrowd(ctx, n.Addr)
		if err != nil {
			return nil, err
		}
		defer c.close()
		return measure(c, ctx, n, warm)
	})
}

// onNewNode measures a broker that is started for it, and says for how long to warm it.
func (b *brokers) onNewNode(measure func(context.Context, *procctl.Node, time.Duration) (figures, error)) func(
	context.Context, *record.Experiment, *record.Load, *record.Variant, int) (*record.Sample, error) {
	return func(ctx context.Context, x *record.Experiment, l *record.Load, v *record.Variant, round int) (
		*record.Sample, error) {
		n := b.node(v, fmt.Sprintf("%s-%d", l.Name, round))
		defer discard(n)
		if _, err := n.Start(ctx, procctl.Answers); err != nil {
			return nil, err
		}
		warm := crowdFor // memory is used for the first time
		if v.JVM {
			warm = max(warm, x.WarmJVM)
		}
		found, err := measure(ctx, n, warm)
		return &record.Sample{Figures: found}, err
	}
}

type figures = map[string]float64

// heartbeats has members join until each has its partition, and then only say that they are there.
func (c *crowd) heartbeats(ctx context.Context, n *procctl.Node, warm time.Duration) (figures, error) {
	for i := range crowdSize / perTopic {
		if err := n.CreateTopic(ctx, fmt.Sprintf("crowd-%d", i), perTopic); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	for c.settled.Load() < crowdSize {
		if err := c.each(ctx, c.heartbeat); err != nil {
			return nil, err
		}
	}
	joined := time.Since(began)
	if err := c.beatFor(ctx, warm/3, 0); err != nil {
		return nil, err
	}
	cost, err := during(ctx, n, func() error { return c.beatFor(ctx, crowdFor, crowdInterval) })
	if err != nil {
		return nil, err
	}
	return figures{record.Joining: joined.Seconds(), record.Heartbeats: cost.CPUSeconds / cost.Seconds}, nil
}

// beatFor has each member send a heartbeat once in an interval, spread evenly over it.
func (c *crowd) beatFor(ctx context.Context, length, interval time.Duration) (err error) {
	for end := time.Now().Add(length - interval/2); err == nil && time.Now().Before(end); {
		began := time.Now()
		err = c.each(ctx, func(ctx context.Context, i int) error {
			if err := wait(ctx, time.Until(began.Add(interval*time.Duration(i+1)/crowdSize))); err != nil {
				return err
			}
			return c.heartbeat(ctx, i)
		})
	}
	return err
}

// during is what the broker used while something was done.
func during(ctx context.Context, n *procctl.Node, do func() error) (c *result.Cost, err error) {
	source, err := result.NewCostSource(n.Pid(), "")
	if err != nil {
		return c, err
	}
	before, err := source.Read(ctx)
	if err != nil {
		return c, err
	}
	if err := do(); err != nil {
		return c, err
	}
	after, err := source.Read(ctx)
	if err != nil {
		return c, err
	}
	return after.Since(before), nil
}

// crowd is the members of one group, without consumers behind them. They share connections, but none waits
// for another: on a connection the next request is served when the one before is answered. The connections are
// bare ones: a whole client for each would take more of the shared processors than the broker does.
type crowd struct {
	conns [crowdWorkers]struct {
		sync.Mutex
		*wire.Conn
	}
	members [crowdSize]struct {
		epoch  int32
		has    []kmsg.ConsumerGroupHeartbeatRequestTopic
		untold []kmsg.ConsumerGroupHeartbeatRequestTopic // has, when it has changed: clients say it only then
	}
	settled atomic.Int64 // members that have a partition
}

func newCrowd(ctx context.Context, addr string) (*crowd, error) {
	c := &crowd{}
	for i := range c.conns {
		cl, err := wire.Dial(addr, time.Minute)
		if err != nil {
			return nil, err
		}
		c.conns[i].Conn = cl
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorKeys = 4, []string{"crowd"} // makes __consumer_offsets
	for {
		resp, err := ask[*kmsg.FindCoordinatorResponse](ctx, c, 0, find)
		if err == nil && len(resp.Coordinators) == 1 && resp.Coordinators[0].ErrorCode == 0 {
			return c, nil
		}
		if err := errors.Join(err, wait(ctx, 100*time.Millisecond)); err != nil {
			return nil, err
		}
	}
}

// ask sends a request of a member.
func ask[R kmsg.Response](ctx context.Context, c *crowd, member int, req kmsg.Request) (resp R, err error) {
	conn := &c.conns[member%crowdWorkers]
	conn.Lock()
	defer conn.Unlock()
	got, err := conn.Ask(req)
	resp, _ = got.(R)
	return resp, cmp.Or(ctx.Err(), err)
}

func (c *crowd) close() {
	for i := range c.conns {
		_ = c.conns[i].Close()
	}
}

// each does something for every member, some at a time and in their order.
func (c *crowd) each(ctx context.Context, do func(ctx context.Context, i int) error) error {
	var next atomic.Int64
	var all sync.WaitGroup
	failed := make([]error, crowdWorkers)
	for w := range crowdWorkers {
		all.Go(func() {
			for i := next.Add(1) - 1; i < crowdSize && failed[w] == nil; i = next.Add(1) - 1 {
				failed[w] = do(ctx, int(i))
			}
		})
	}
	all.Wait()
	return errors.Join(failed...)
}

func (c *crowd) heartbeat(ctx context.Context, i int) error {
	m := &c.members[i]
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version = 1
	req.Group, req.MemberID, req.MemberEpoch, req.Topics = "crowd", fmt.Sprintf("member-%05d", i), m.epoch, m.untold
	m.untold = nil
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis = 60_000
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for i := range crowdSize / perTopic {
			req.SubscribedTopicNames = append(req.SubscribedTopicNames, fmt.Sprintf("crowd-%d", i))
		}
	}
	resp, err := ask[*kmsg.ConsumerGroupHeartbeatResponse](ctx, c, i, req)
	if err != nil {
		return err
	}
	if notLoaded(resp.ErrorCode) {
		return wait(ctx, 10*time.Millisecond)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return fmt.Errorf("bench: member %d at %d: %w", i, m.epoch, err)
	}
	m.epoch = resp.MemberEpoch
	if resp.Assignment == nil {
		return nil
	}
	had := len(m.has) > 0
	m.has = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range resp.Assignment.Topics {
		m.has = append(m.has, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
	}
	m.untold = m.has
	switch has := len(m.has) > 0; {
	case has && !had:
		c.settled.Add(1)
	case had && !has:
		c.settled.Add(-1)
	}
	return nil
}

func notLoaded(code int16) bool {
	return code == kerr.NotCoordinator.Code || code == kerr.CoordinatorLoadInProgress.Code
}

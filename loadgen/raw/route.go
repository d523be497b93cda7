package raw

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// broker is where to find one.
type broker struct {
	id   int32
	addr string
}

// routing says who leads what. It never changes: a newer one takes its place.
type routing struct {
	brokers []broker
	leaders []int32 // by place: index into brokers; -1: nobody
	shares  []share // by producing connection
}

// askTimeout bounds what is asked beside the load.
const askTimeout = 10 * time.Second

// goneError is a topic that brokers do not know.
type goneError struct{ topic string }

func (e *goneError) Error() string {
	return fmt.Sprintf("topic %s is gone: the brokers do not know it (any more)", e.topic)
}

// route asks who leads what.
func (r *run) route(ctx context.Context) (*routing, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	m, err := kadm.NewClient(r.admin).Metadata(ctx, r.places.Topics...)
	if err != nil {
		return nil, fmt.Errorf("raw: the brokers cannot be reached: %w", err)
	}
	to := &routing{leaders: slices.Repeat([]int32{-1}, r.places.Len())}
	index := map[int32]int32{}
	for i, b := range m.Brokers {
		index[b.NodeID] = int32(i)
		to.brokers = append(to.brokers, broker{b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))})
	}
	for _, name := range r.places.Topics {
		t := m.Topics[name]
		switch {
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
			return nil, &goneError{name}
		case t.Err != nil && !kerr.IsRetriable(t.Err):
			return nil, fmt.Errorf("raw: topic %s: %w", name, t.Err)
		case t.Err == nil && len(t.Partitions) < r.w.Partitions:
			return nil, fmt.Errorf("raw: topic %s has %d partitions, fewer than the %d that the load "+
				"is for", name, len(t.Partitions), r.w.Partitions)
		}
		for _, p := range t.Partitions {
			leader, ok := index[p.Leader]
			if place := r.places.Of(name, p.Partition); ok && place >= 0 {
				to.leaders[place] = leader
			}
		}
	}
	return to, nil
}

// leaderPatience is how long a topic may take to have leaders that every broker knows.
const leaderPatience = 30 * time.Second

// firstRoute is one in which every partition has a leader.
func (r *run) firstRoute(ctx context.Context) (*routing, error) {
	for deadline := time.Now().Add(leaderPatience); ; {
		to, err := r.route(ctx)
		if err == nil && !to.whole() {
			err = fmt.Errorf("raw: partition %s has no leader", r.places.Name(slices.Index(to.leaders, -1)))
		} else if _, ok := errors.AsType[*goneError](err); !ok {
			return to, err
		}
		if time.Now().After(deadline) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// whole says whether every partition has a leader.
func (r *routing) whole() bool { return !slices.Contains(r.leaders, -1) }

// share is what one producing connection has of the load.
type share struct {
	broker broker
	places []int   // partitions in the order in which they get batches
	least  int     // slots
	weight float64 // of its part of the rate, where 1 is that of all connections alike
}

// leading are the brokers that lead anything, by index.
func (r *routing) leading() []int {
	leads := make([]bool, len(r.brokers))
	for _, l := range r.leaders {
		if l >= 0 {
			leads[l] = true
		}
	}
	var out []int
	for i, yes := range leads {
		if yes {
			out = append(out, i)
		}
	}
	return out
}

// deal spreads the producing connections over the brokers that lead something, and each broker's
// partitions over its connections: so that all partitions get batches however few requests are in
// flight, and all connections have as many partitions as requests in flight where there are that
// many.
func (r *run) deal(to *routing) {
	to.shares = make([]share, r.lanes)
	leading := to.leading()
	if len(leading) == 0 {
		return
	}
	places := make([][]int, len(to.brokers))
	for p, l := range to.leaders {
		if l >= 0 {
			places[l] = append(places[l], p)
		}
	}
	for i := range to.shares {
		which := i % len(leading)
		b := leading[which]
		lanes := (r.lanes-which-1)/len(leading) + 1 // of this broker
		mine := places[b]
		each := max(r.w.InFlight, (len(mine)+lanes-1)/lanes)
		s := &to.shares[i]
		s.broker, s.least = to.brokers[b], each
		s.weight = float64(len(mine)) / float64(len(to.leaders)) * float64(r.lanes) / float64(lanes)
		for k := range min(each, len(mine)) {
			s.places = append(s.places, mine[(i/len(leading)*each+k)%len(mine)])
		}
	}
}

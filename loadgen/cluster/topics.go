package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/loadgen/workload"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topicsAtOnce = 500 // in one request
	// partitionsAtOnce stays below what Kafka takes in one request: 10 000 records, topics' among them.
	partitionsAtOnce = 9000
	leaderWait       = 60 * time.Second
	topicsWait       = 60_000 // ms that a broker may take to make or remove them
)

func admin(cl *kgo.Client) *kadm.Client {
	adm := kadm.NewClient(cl)
	adm.SetTimeoutMillis(topicsWait)
	return adm
}

// create makes the topics that are not there, and tells their names, beside an error, too.
func create(ctx context.Context, cl *kgo.Client, w *workload.Workload) (made []string, err error) {
	configs := map[string]*string{}
	for k, v := range w.TopicConfig {
		configs[k] = &v
	}
	most := max(1, min(topicsAtOnce, partitionsAtOnce/w.Partitions))
	for names := range slices.Chunk(w.TopicNames(), most) {
		all, err := admin(cl).CreateTopics(ctx, int32(w.Partitions), int16(w.Replication), configs, names...)
		if err != nil {
			return made, fmt.Errorf("loadgen: create topics: %w", err)
		}
		for _, t := range all.Sorted() {
			switch {
			case t.Err == nil:
				made = append(made, t.Topic)
			case !errors.Is(t.Err, kerr.TopicAlreadyExists):
				err = errors.Join(err, notMade(w, &t))
			}
		}
		if err != nil {
			return made, err
		}
	}
	return made, nil
}

func notMade(w *workload.Workload, t *kadm.CreateTopicResponse) error {
	why := ""
	if t.ErrMessage != "" {
		why = ": " + t.ErrMessage
	}
	if errors.Is(t.Err, kerr.PolicyViolation) && w.Partitions > partitionsAtOnce {
		why += "; Apache Kafka makes fewer than 10 000 partitions in one request: take more --topics"
	}
	return fmt.Errorf("loadgen: create topic %s: %w%s", t.Topic, t.Err, why)
}

// Offsets asks every partition for its start (−2) or its end (−1), by place.
func Offsets(ctx context.Context, cl *kgo.Client, w *workload.Workload, at int64) ([]int64, error) {
	list := admin(cl).ListEndOffsets
	if at == -2 {
		list = admin(cl).ListStartOffsets
	}
	places := w.Places()
	got, err := list(ctx, places.Topics...)
	if err != nil {
		return nil, fmt.Errorf("loadgen: list offsets: %w", err)
	}
	out := make([]int64, places.Len())
	for name, partitions := range got {
		for _, p := range partitions { // −1 is a topic that is not there
			if p.Err != nil {
				return nil, fmt.Errorf("loadgen: offsets of %s-%d: %w", name, p.Partition, p.Err)
			}
			if place := places.Of(name, p.Partition); place >= 0 {
				out[place] = p.Offset
			}
		}
	}
	return out, nil
}

// Positions are offsets, by place.
type Positions struct {
	Firsts, Ends []int64 // of the logs
	Begins       []int64 // where the load's readers begin, between those
}

// Locate asks for them, before the load has written anything.
func Locate(ctx context.Context, cl *kgo.Client, w *workload.Workload) (at Positions, err error) {
	const first, end = -2, -1
	if at.Firsts, err = Offsets(ctx, cl, w, first); err != nil {
		return at, err
	}
	if at.Ends, err = Offsets(ctx, cl, w, end); err != nil {
		return at, err
	}
	from := w.Offset()
	if w.Backlog > 0 || from == first && w.Produces() && w.Mode == workload.Verify {
		from = end // all that this run writes, and nothing else
	}
	at.Begins = slices.Clone(at.Ends)
	for p := 0; p < len(at.Begins) && from != end; p++ {
		at.Begins[p] = min(max(from, at.Firsts[p]), at.Ends[p])
	}
	return at, nil
}

// Remove deletes topics of a load.
func Remove(ctx context.Context, w *workload.Workload, names []string) error {
	cl, err := NewClient(w)
	if err != nil {
		return err
	}
	defer cl.Close()
	for some := range slices.Chunk(names, topicsAtOnce) {
		all, err := admin(cl).DeleteTopics(ctx, some...)
		if err != nil {
			return fmt.Errorf("loadgen: delete topics: %w", err)
		}
		for _, t := range all {
			if t.Err != nil {
				return fmt.Errorf("loadgen: delete topic %s: %w", t.Topic, t.Err)
			}
		}
	}
	return nil
}

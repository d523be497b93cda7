package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/workload"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Prepared is what a load found, and what was made for it.
type Prepared struct {
	Target result.Target
	Made   []string // topics that were not there before
}

// Prepare reaches the cluster, makes the topics that are not there if it shall, waits until every
// partition has a leader that serves, and says what the target is. A topic that is there is taken
// as it is: w has its partitions then, and a note where that is not what was asked for. Topics that
// were made are told beside an error, too.
func Prepare(ctx context.Context, w *workload.Workload) (p Prepared, err error) {
	p.Target.Addr = w.Brokers[0]
	cl, err := NewClient(w)
	if err != nil {
		return p, err
	}
	defer cl.Close()
	if err := reach(ctx, cl, w); err != nil {
		return p, err
	}
	if w.Mode == workload.Txn { // before there is a topic for nothing
		if err := supportsTransactions(ctx, cl); err != nil {
			return p, err
		}
	}
	if err := describe(ctx, cl, &p.Target); err != nil {
		return p, err
	}
	if w.Create {
		if p.Made, err = create(ctx, cl, w); err != nil {
			return p, err
		}
	}
	if err := waitForLeaders(ctx, cl, w, len(p.Made)); err != nil {
		return p, err
	}
	p.Target.Topics, p.Target.Partitions = w.TopicNames(), w.Topics*w.Partitions
	if len(p.Target.Topics) > 20 {
		p.Target.Topics = append(p.Target.Topics[:19:19], fmt.Sprintf("… %d in all", w.Topics))
	}
	w.Known = true
	return p, w.Check() // by the partitions that there are
}

var exact = regexp.MustCompile(`^v[0-9.]+$`)

// describe fills in who the target is.
func describe(ctx context.Context, cl *kgo.Client, t *result.Target) error {
	m, err := admin(cl).BrokerMetadata(ctx)
	if err != nil {
		return fmt.Errorf("loadgen: metadata: %w", err)
	}
	t.Brokers, t.ClusterID = len(m.Brokers), m.Cluster
	versions, err := apiVersions(ctx, cl)
	if err != nil {
		return err
	}
	// The guess is an exact version, or words for what lies between some.
	if g := kversion.FromApiVersionsResponse(versions).VersionGuess(); exact.MatchString(g) {
		t.Software = "APIs of Kafka " + g
	}
	return nil
}

func apiVersions(ctx context.Context, cl *kgo.Client) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "loadgen", "1"
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("loadgen: api versions: %w", err)
	}
	return resp, nil
}

// waitForLeaders asks every partition for its end until all answer: metadata names a leader
// somewhat before it serves. A topic that is not there is told at once unless it has just been made.
func waitForLeaders(ctx context.Context, cl *kgo.Client, w *workload.Workload, made int) error {
	until, adopted := time.Now().Add(leaderWait), made == w.Topics
	for {
		least, most, err := partitions(ctx, cl, w)
		if err == nil {
			if !adopted {
				adopt(w, made, least, most)
				adopted = true
			}
			_, err = Offsets(ctx, cl, w, -1)
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !w.Create && errors.Is(err, kerr.UnknownTopicOrPartition):
			return fmt.Errorf("%w; --create makes it", err)
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return err
		case time.Now().After(until):
			return fmt.Errorf("loadgen: not all partitions have a leader: %w", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// topicError is what a broker says of a topic.
type topicError struct {
	name string
	err  error
}

func (e *topicError) Error() string {
	if errors.Is(e.err, kerr.UnknownTopicOrPartition) {
		return "loadgen: there is no topic " + e.name
	}
	return fmt.Sprintf("loadgen: topic %s: %v", e.name, e.err)
}

func (e *topicError) Unwrap() error { return e.err }

// adopt takes topics as they are: a load over some of their partitions would measure, or verify, a
// part of them without a word.
func adopt(w *workload.Workload, made, least, most int) {
	asked := w.Partitions
	w.Partitions = least
	what := "topic " + w.Topic
	if w.Topics > 1 {
		what = fmt.Sprintf("%d of %d topics", w.Topics-made, w.Topics)
	}
	switch {
	case w.Create:
		text := fmt.Sprintf("%s: there already, taken as it is: %s", what, partitionCount(least))
		if w.Known && asked != least {
			text += fmt.Sprintf(", not %d", asked)
		}
		if len(w.TopicConfig) > 0 {
			text += "; its configuration is its own"
		}
		if w.Delete {
			text += "; it is not deleted afterwards"
		}
		w.Notes = append(w.Notes, text)
	case w.Known && asked != least:
		w.Notes = append(w.Notes, fmt.Sprintf("%s: %s, not the %d asked for", what, partitionCount(least), asked))
	}
	if least != most {
		w.Notes = append(w.Notes, fmt.Sprintf("topics have %d to %d partitions: the first %d of each are used",
			least, most, least))
	}
}

func partitionCount(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", n)
}

// partitions is how many each topic has: the least and the most of them.
func partitions(ctx context.Context, cl *kgo.Client, w *workload.Workload) (least, most int, err error) {
	all, err := admin(cl).ListTopicsWithInternal(ctx, w.TopicNames()...)
	if err != nil {
		return 0, 0, fmt.Errorf("loadgen: metadata: %w", err)
	}
	least = math.MaxInt
	for _, t := range all.Sorted() {
		if t.Err != nil {
			return 0, 0, &topicError{t.Topic, t.Err}
		}
		least, most = min(least, len(t.Partitions)), max(most, len(t.Partitions))
	}
	return least, most, nil
}

// needed are the requests without which there are no transactions.
var needed = []kmsg.Key{kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.EndTxn,
	kmsg.FindCoordinator}

// supportsTransactions asks the broker, so that one without them is told before the load.
func supportsTransactions(ctx context.Context, cl *kgo.Client) error {
	versions, err := apiVersions(ctx, cl)
	if err != nil {
		return err
	}
	has := kversion.FromApiVersionsResponse(versions)
	var missing []string
	for _, k := range needed {
		if !has.HasKey(int16(k)) {
			missing = append(missing, k.Name())
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("loadgen: this broker has no transactions: its ApiVersions answer does not "+
			"offer %s", strings.Join(missing, ", "))
	}
	return nil
}

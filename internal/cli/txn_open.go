package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// openTxn is a transaction that is open in a partition: readers of what is committed wait there.
type openTxn struct {
	Topic            string  `json:"topic"`
	Partition        int32   `json:"partition"`
	Start            int64   `json:"start_offset"`
	Stable           int64   `json:"last_stable_offset"`
	High             int64   `json:"high_watermark"`
	Behind           int64   `json:"held_up"` // offsets from its first one to the high watermark
	ProducerID       int64   `json:"producer_id"`
	ProducerEpoch    int16   `json:"producer_epoch"`
	CoordinatorEpoch int32   `json:"coordinator_epoch"`
	LastWrite        int64   `json:"last_timestamp_ms"`
	ID               *string `json:"transactional_id"`   // null: no coordinator has it open in this partition
	State            string  `json:"state,omitempty"`    // there
	Started          *int64  `json:"start_timestamp_ms"` // there

	txn *txnRow
}

// belongs notes what the coordinator has of it.
func (o *openTxn) belongs(r *txnRow) {
	o.txn, o.ID, o.State, o.Started = r, &r.ID, r.State, r.Started
}

// idle is the time since the transaction's last batch here.
func (o *openTxn) idle(now time.Time) time.Duration { return now.Sub(time.UnixMilli(o.LastWrite)) }

// never is when a transaction ends that no coordinator has.
const never = "never"

func openTable(rows []openTxn, now time.Time) *Table {
	t := NewTable("", "TOPIC", "PARTITION", "START-OFFSET", "HIGH-WATERMARK", "HELD-UP", "PRODUCER-ID",
		"TRANSACTIONAL-ID", "OPEN-FOR", "IDLE-FOR", "ENDS")
	hangs, waits := false, false
	for i := range rows {
		o := &rows[i]
		id, age, ends := "-", "-", never
		if o.txn != nil {
			id, age, ends = o.txn.ID, o.txn.age(now), o.txn.ends(now)
		}
		hangs, waits = hangs || o.txn == nil, waits || o.txn != nil && o.txn.State == ongoing
		t.Row(o.Topic, o.Partition, o.Start, o.High, o.Behind, o.ProducerID, id, age, span(o.idle(now)), ends)
	}
	if waits {
		t.notes = append(t.notes, "Readers of committed records wait until the producer ends the transaction, at most "+
			"until its timeout.", "To abort it now, and shut its producer out: millrace txn abort TRANSACTIONAL-ID")
	}
	if hangs {
		t.notes = append(t.notes, "No coordinator has what never ends. To abort it: "+
			"millrace txn abort --topic TOPIC:PARTITION --start-offset N")
	}
	return t
}

func txnBlocking(a *App) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use:   "blocking",
		Short: "Show where readers of committed records wait, and for which transaction",
		Long: "Show every partition whose last stable offset is behind its high watermark: the transactions that\n" +
			"are open there, since when, when they end by themselves, and how many offsets readers of committed\n" +
			"records are held up.",
	}
	topicFlag(cmd, &topics)
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		rows, failed, err := a.blocking(ctx, topics)
		if err != nil {
			return err
		}
		return a.showOpen(rows, failed)
	})
}

// showOpen fails if some partitions did not tell: "nothing" would be no true answer.
func (a *App) showOpen(rows []openTxn, failed error) error {
	if len(rows) == 0 && failed != nil {
		return failed
	}
	return cmp.Or(a.Show(rows, openTable(rows, time.Now())), failed)
}

func topicFlag(cmd *cobra.Command, topics *[]string) {
	cmd.Flags().StringArrayVar(topics, "topic", nil, "TOPIC or TOPIC:PARTITION,... (repeatable; default: all)")
}

func txnHanging(a *App) *cobra.Command {
	var topics []string
	var idle time.Duration
	cmd := &cobra.Command{
		Use: "hanging", Aliases: []string{"find-hanging"}, Short: "Find open transactions that nobody will end",
		Long: "Find transactions that are open in a partition and that no coordinator has: nobody will end them,\n" +
			"and readers of committed records wait for ever. They were idle for longer than any transaction may last.",
	}
	topicFlag(cmd, &topics)
	cmd.Flags().DurationVar(&idle, "idle", -1,
		"only those idle for longer (default transaction.max.timeout.ms and 5 minutes)")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		rows, failed, err := a.blocking(ctx, topics)
		if err != nil {
			return err
		}
		if idle < 0 {
			idle = a.longestTxn(ctx) + hangingMargin
		}
		now := time.Now()
		rows = slices.DeleteFunc(rows, func(o openTxn) bool { return o.txn != nil || o.idle(now) <= idle })
		return a.showOpen(rows, failed)
	})
}

const (
	hangingMargin  = 5 * time.Minute  // as Kafka's tool has it
	usualLongest   = 15 * time.Minute // transaction.max.timeout.ms of a broker that does not say
	longestSetting = "transaction.max.timeout.ms"
)

// longestTxn is how long a transaction may be open.
func (a *App) longestTxn(ctx context.Context) time.Duration {
	m, err := a.metadata(ctx, nil, false)
	if err != nil || len(m.Brokers) == 0 {
		return usualLongest
	}
	name := strconv.Itoa(int(m.Brokers[0].NodeID))
	rows, err := a.describeConfigs(ctx, kmsg.ConfigResourceTypeBroker, name, []string{longestSetting})
	if err != nil || len(rows) != 1 {
		return usualLongest
	}
	n, err := strconv.ParseInt(rows[0].Value, 10, 32)
	if err != nil {
		return usualLongest
	}
	return time.Duration(n) * time.Millisecond
}

// blocking are the transactions open in the partitions that were asked for, with what their coordinators know.
func (a *App) blocking(ctx context.Context, topics []string) (rows []openTxn, failed, err error) {
	places, err := parsePlaces(topics)
	if err == nil && len(places) > 0 {
		places, err = a.places(ctx, places)
	} else if err == nil {
		places, err = a.everyPlace(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	rows, failed, err = a.openTxns(ctx, places)
	if err != nil || len(rows) == 0 {
		return rows, failed, err
	}
	return rows, failed, a.attribute(ctx, rows)
}

func (a *App) everyPlace(ctx context.Context) (map[string][]int32, error) {
	topics, err := a.topics(ctx, nil)
	if err != nil {
		return nil, err
	}
	places := make(map[string][]int32)
	for i := range topics {
		for _, p := range topics[i].Partitions {
			places[deref(topics[i].Topic)] = append(places[deref(topics[i].Topic)], p.Partition)
		}
	}
	return places, nil
}

// attribute finds the transactional ids of open transactions. One that its coordinator does not have open in
// this partition is none's: coordinators note partitions before the first batch, and forget them after the
// marker.
func (a *App) attribute(ctx context.Context, rows []openTxn) error {
	var producers []int64
	for i := range rows {
		if !slices.Contains(producers, rows[i].ProducerID) {
			producers = append(producers, rows[i].ProducerID)
		}
	}
	known, err := a.transactions(ctx, nil, producers)
	if err != nil {
		return err
	}
	for i := range rows {
		o := &rows[i]
		for j := range known {
			if r := &known[j]; r.ProducerID == o.ProducerID && r.open() && r.places[place{o.Topic, o.Partition}] {
				o.belongs(r)
			}
		}
	}
	return nil
}

// openTxns are the transactions that are open in some of these partitions, the one that holds up most first.
// failed is of one of the partitions that did not tell.
func (a *App) openTxns(ctx context.Context, places map[string][]int32) (rows []openTxn, failed, err error) {
	high, err := a.offsets(ctx, places, latest)
	if err != nil {
		return nil, nil, err
	}
	stable, err := a.listOffsets(ctx, places, latest, true)
	if err != nil {
		return nil, nil, err
	}
	waiting := make(map[string][]int32)
	for at, s := range stable {
		name := fmt.Sprint(at.topic, "/", at.partition)
		if err := Refused(name, cmp.Or(s.code, high[at].code), s.message); err != nil {
			failed = err
		} else if s.offset < high[at].offset {
			waiting[at.topic] = append(waiting[at.topic], at.partition)
		}
	}
	rows = []openTxn{}
	if len(waiting) == 0 {
		return rows, failed, nil
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, parts := range waiting {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: parts})
	}
	resp, err := Ask[*kmsg.DescribeProducersResponse](ctx, a, req)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			what := fmt.Sprintf("producers of %s/%d", t.Topic, p.Partition)
			failed = cmp.Or(failed, Refused(what, p.ErrorCode, p.ErrorMessage))
			at := place{t.Topic, p.Partition}
			rows = append(rows, openIn(at, p.ActiveProducers, stable[at].offset, high[at].offset)...)
		}
	}
	sort.Slice(rows, func(i, j int) bool {
		x, y := &rows[i], &rows[j]
		switch {
		case x.Behind != y.Behind:
			return x.Behind > y.Behind
		case x.Topic != y.Topic:
			return x.Topic < y.Topic
		}
		return x.Partition < y.Partition
	})
	return rows, failed, nil
}

func openIn(at place, producers []kmsg.DescribeProducersResponseTopicPartitionActiveProducer, stable, high int64) (
	rows []openTxn) {
	for _, p := range producers {
		if start := p.CurrentTxnStartOffset; start >= 0 {
			rows = append(rows, openTxn{
				Topic: at.topic, Partition: at.partition, Start: start, Stable: stable, High: high,
				Behind: max(0, high-start), ProducerID: p.ProducerID, ProducerEpoch: int16(p.ProducerEpoch),
				CoordinatorEpoch: max(p.CoordinatorEpoch, 0), LastWrite: p.LastTimestamp,
			})
		}
	}
	return rows
}

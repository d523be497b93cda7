package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func txnCommand(a *App) *cobra.Command {
	return Noun("txn", "Show transactions, find what holds up readers, abort",
		txnList(a), txnDescribe(a), txnBlocking(a), txnHanging(a), txnAbort(a))
}

// States of a transactional id, in Kafka's words.
const (
	ongoing       = "Ongoing"
	prepareCommit = "PrepareCommit"
	prepareAbort  = "PrepareAbort"
)

var txnStates = []string{empty, ongoing, prepareCommit, prepareAbort, "CompleteCommit", "CompleteAbort",
	"PrepareEpochFence"}

// txnRow is a transactional id and its transaction, if one is open.
type txnRow struct {
	ID            string `json:"transactional_id"`
	Coordinator   int32  `json:"coordinator"`
	ProducerID    int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	State         string `json:"state"`
	TimeoutMillis int32  `json:"timeout_ms"`
	Started       *int64 `json:"start_timestamp_ms"` // null: none is open
	Partitions    int    `json:"partitions"`         // that it has written to

	places map[place]bool
}

// open says whether the coordinator has still something to do for the transaction.
func (r *txnRow) open() bool { return r.State == ongoing || strings.HasPrefix(r.State, "Prepare") }

// age is how long the transaction has been open.
func (r *txnRow) age(now time.Time) string {
	if r.Started == nil {
		return "-"
	}
	return span(now.Sub(time.UnixMilli(*r.Started)))
}

// ends is when the coordinator ends the transaction if its client does not.
func (r *txnRow) ends(now time.Time) string {
	switch {
	case r.Started == nil:
		return "-"
	case r.State != ongoing: // that has been decided, and goes on by itself
		return "now"
	}
	left := time.UnixMilli(*r.Started).Add(time.Duration(r.TimeoutMillis) * time.Millisecond).Sub(now)
	return "in " + span(max(left, 0))
}

// span is a duration for people: to the second, and from an hour on to the minute.
func span(d time.Duration) string {
	if d >= time.Hour {
		return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
	}
	return d.Truncate(time.Second).String()
}

func txnList(a *App) *cobra.Command {
	var states []string
	var longer time.Duration
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List transactional ids, open transactions first",
		Example: "  millrace txn list --states Ongoing --longer-than 1m",
	}
	cmd.Flags().StringSliceVar(&states, "states", nil, "only ids in these states (Ongoing, CompleteCommit, ...)")
	cmd.Flags().DurationVar(&longer, "longer-than", 0, "only transactions that have been open for longer")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		for i, s := range states {
			at := slices.IndexFunc(txnStates, func(known string) bool { return strings.EqualFold(s, known) })
			if at < 0 {
				return Usage("--states %q: want %s", s, strings.Join(txnStates, ", "))
			}
			states[i] = txnStates[at]
		}
		rows, err := a.transactions(ctx, states, nil)
		if err != nil {
			return err
		}
		now := time.Now()
		if longer > 0 {
			rows = slices.DeleteFunc(rows, func(r txnRow) bool {
				return r.Started == nil || now.Sub(time.UnixMilli(*r.Started)) <= longer
			})
		}
		return a.Show(rows, txnTable(rows, now))
	})
}

func txnTable(rows []txnRow, now time.Time) *Table {
	t := NewTable("", "TRANSACTIONAL-ID", "COORDINATOR", "PRODUCER-ID", "EPOCH", "STATE",
		"OPEN-FOR", "ENDS", "PARTITIONS")
	for i := range rows {
		r := &rows[i]
		t.Row(r.ID, r.Coordinator, r.ProducerID, r.ProducerEpoch, r.State, r.age(now), r.ends(now), r.Partitions)
	}
	return t
}

// transactions are the transactional ids of all coordinators, or those in some states or of some producers;
// the transaction that has been open for longest comes first.
func (a *App) transactions(ctx context.Context, states []string, producers []int64) ([]txnRow, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters, req.ProducerIDFilters = states, producers
	shards, err := a.sharded(ctx, req)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, s := range shards {
		if s.Err != nil {
			return nil, Failed("%w", brokerFailed(s))
		}
		resp := s.Resp.(*kmsg.ListTransactionsResponse)
		if err := Refused(fmt.Sprintf("transactions of broker %d", s.Meta.NodeID), resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, t := range resp.TransactionStates {
			ids = append(ids, t.TransactionalID)
		}
	}
	rows, failed := a.describeTxns(ctx, ids)
	for _, err := range failed {
		if !errors.Is(err, errNoSuchTxn) { // it has expired in between
			return nil, err
		}
	}
	if len(states) > 0 { // it has gone on in between
		rows = slices.DeleteFunc(rows, func(r txnRow) bool { return !slices.Contains(states, r.State) })
	}
	sort.Slice(rows, func(i, j int) bool {
		x, y := &rows[i], &rows[j]
		switch {
		case x.Started != nil && y.Started != nil && *x.Started != *y.Started:
			return *x.Started < *y.Started
		case (x.Started == nil) != (y.Started == nil):
			return x.Started != nil
		}
		return x.ID < y.ID
	})
	return rows, nil
}

var errNoSuchTxn = errors.New("there is no such transactional id, or it has expired")

// describeTxns asks the coordinators of transactional ids. What failed is told for each.
func (a *App) describeTxns(ctx context.Context, ids []string) (rows []txnRow, failed []error) {
	rows = []txnRow{}
	if len(ids) == 0 {
		return rows, nil
	}
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = ids
	shards, err := a.sharded(ctx, req)
	if err != nil {
		return rows, []error{err}
	}
	for _, s := range shards {
		if s.Err != nil {
			failed = append(failed, Failed("%w", brokerFailed(s)))
			continue
		}
		for _, t := range s.Resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			if t.ErrorCode == kerr.TransactionalIDNotFound.Code {
				failed = append(failed, Failed("transactional id %s: %w", Printable(t.TransactionalID), errNoSuchTxn))
			} else if err := Refused("transactional id "+Printable(t.TransactionalID), t.ErrorCode, nil); err != nil {
				failed = append(failed, err)
			} else {
				rows = append(rows, txnRowOf(s.Meta.NodeID, &t))
			}
		}
	}
	return rows, failed
}

func txnRowOf(coordinator int32, t *kmsg.DescribeTransactionsResponseTransactionState) txnRow {
	r := txnRow{
		ID: t.TransactionalID, Coordinator: coordinator, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch,
		State: t.State, TimeoutMillis: t.TimeoutMillis, places: make(map[place]bool),
	}
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			r.places[place{topic.Topic, p}] = true
		}
	}
	r.Partitions = len(r.places)
	if r.open() && t.StartTimestamp > 0 {
		r.Started = &t.StartTimestamp
	}
	return r
}

type txnDetail struct {
	txnRow
	Open []openTxn `json:"partition_details"`
}

func txnDescribe(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe ID...",
		Short: "Show transactions: since when they are open, where, and what waits for their end",
	}
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		details := []txnDetail{}
		var tables []*Table
		rows, failed := a.describeTxns(ctx, args)
		if len(rows) == 0 && len(failed) == 1 {
			return failed[0]
		}
		now := time.Now()
		for i := range rows {
			r := &rows[i]
			d := txnDetail{txnRow: *r, Open: []openTxn{}}
			tables = append(tables, txnTable(rows[i:i+1], now))
			if len(r.places) > 0 {
				open, silent, err := a.openTxns(ctx, byTopic(maps.Keys(r.places)))
				if err != nil {
					return err
				} else if silent != nil {
					failed = append(failed, silent)
				}
				for _, o := range open {
					if o.ProducerID == r.ProducerID {
						o.belongs(r)
						d.Open = append(d.Open, o)
					}
				}
				tables = append(tables, openTable(d.Open, now))
			}
			details = append(details, d)
		}
		if err := a.Show(details, tables...); err != nil {
			return err
		}
		return partly(failed, len(args))
	})
}

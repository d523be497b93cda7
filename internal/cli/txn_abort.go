package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func txnAbort(a *App) *cobra.Command {
	var topic string
	var start int64
	cmd := &cobra.Command{
		Use:   "abort [ID...]",
		Short: "Abort open transactions, also one that hangs",
		Long: "Abort the open transaction of each transactional id through its coordinator; its producer is shut\n" +
			"out, and has to begin anew. A transaction that hangs has no coordinator: name the partition instead,\n" +
			"and the offset at which it starts there (see 'millrace txn hanging').",
		Example: "  millrace txn abort billing-1\n" +
			"  millrace txn abort --topic orders:3 --start-offset 1204",
	}
	cmd.Flags().StringVar(&topic, "topic", "", "TOPIC:PARTITION in which a transaction hangs")
	cmd.Flags().Int64Var(&start, "start-offset", -1, "where it starts there")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		switch {
		case len(args) > 0 && (topic != "" || start >= 0):
			return Usage("a transactional id needs no --topic and --start-offset: its coordinator knows the partitions")
		case len(args) > 0:
			return a.abortIDs(ctx, args)
		case topic == "":
			return Usage("say which: a transactional id, or --topic and --start-offset of a transaction that hangs")
		case start < 0:
			return Usage("--start-offset is missing: 'millrace txn hanging' shows it")
		}
		places, err := parsePlaces([]string{topic})
		if err != nil {
			return err
		}
		for name, parts := range places {
			if len(parts) != 1 {
				return Usage("--topic %q: want one partition, %s:PARTITION", topic, name)
			}
			return a.abortHanging(ctx, place{name, parts[0]}, start)
		}
		return nil
	})
}

func (a *App) abortIDs(ctx context.Context, ids []string) error {
	rows, failed := a.describeTxns(ctx, ids)
	done := NewTable("", "TRANSACTIONAL-ID", "STATUS")
	statuses := []Status{}
	for i := range rows {
		r := &rows[i]
		err := a.fence(ctx, r)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		done.Row(r.ID, ok)
		statuses = append(statuses, Status{Name: r.ID, Status: ok})
	}
	var tables []*Table
	if len(done.rows) > 0 {
		tables = append(tables, done)
	}
	if err := a.Show(statuses, tables...); err != nil {
		return err
	}
	return partly(failed, len(ids))
}

// fencePause is between two looks at a transaction that is being ended.
const fencePause = 50 * time.Millisecond

// fence asks for a new epoch of the transactional id, as its next producer would: the open transaction is aborted,
// and who had the epoch before is shut out.
func (a *App) fence(ctx context.Context, r *txnRow) error {
	name := "transactional id " + Printable(r.ID)
	if !r.open() {
		return Failed("%s has no open transaction: it is %s", name, r.State)
	}
	if r.commits() {
		return Failed("%s: too late, its transaction is committed", name)
	}
	aborting := r.State != ongoing
	itself := Failed("%s: its transaction has ended by itself, and may be committed", name)
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &r.ID, r.TimeoutMillis
	for {
		if r.State == ongoing {
			resp, err := Ask[*kmsg.InitProducerIDResponse](ctx, a, req)
			if err != nil {
				return err
			}
			if resp.ErrorCode == 0 { // an abort is answered with CONCURRENT_TRANSACTIONS
				return itself
			}
			if resp.ErrorCode != kerr.ConcurrentTransactions.Code {
				return Refused(name, resp.ErrorCode, nil)
			}
		}
		// The abort has begun, or something else was on its way. Whoever has the id by now, a producer that was
		// started anew perhaps, must not be shut out by another try.
		for range 20 {
			now, failed := a.describeTxns(ctx, []string{r.ID})
			if len(failed) > 0 {
				return failed[0]
			}
			if n := &now[0]; !aborting && n.goesOn(r) {
				return itself
			} else if !n.open() || *n.Started != *r.Started || n.ProducerID != r.ProducerID {
				return nil
			}
			r.State = now[0].State
			select {
			case <-ctx.Done():
				return Failed("%s: it did not end within %v, and is %s", name, a.timeout, r.State)
			case <-time.After(fencePause):
			}
		}
	}
}

// goesOn says that the producer of an earlier row has not been shut out, and has committed or begun anew. Whoever comes
// behind an abort has an epoch that is two further at least.
func (r *txnRow) goesOn(was *txnRow) bool {
	return r.ProducerID == was.ProducerID && r.ProducerEpoch <= was.ProducerEpoch+1 &&
		(r.commits() || r.State == ongoing && *r.Started != *was.Started)
}

func (r *txnRow) commits() bool { return r.State == "PrepareCommit" || r.State == "CompleteCommit" }

// coordinatorsAnswer refuses while some transactions are listed by nobody, and so look as if they hung.
func (a *App) coordinatorsAnswer(ctx context.Context) error {
	topics, err := a.topics(ctx, nil)
	for i := range topics {
		for _, p := range topics[i].Partitions {
			if deref(topics[i].Topic) == "__transaction_state" && p.Leader < 0 {
				return Failed("__transaction_state/%d has no leader: the transaction may be one of its", p.Partition)
			}
		}
	}
	return err
}

// abortHanging writes the marker that no coordinator will write.
func (a *App) abortHanging(ctx context.Context, at place, start int64) error {
	name := fmt.Sprintf("%s/%d", at.topic, at.partition)
	o, err := a.hangingAt(ctx, at, start)
	if err != nil {
		return err
	}
	// It was open before its coordinator was asked. Only if it still is, no coordinator has it: a transaction that
	// was just ending would be gone, and its producer might have begun another one under the same epoch.
	again, failed, err := a.openTxns(ctx, map[string][]int32{at.topic: {at.partition}})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	if !slices.ContainsFunc(again, func(n openTxn) bool { return n.Start == start && n.ProducerID == o.ProducerID }) {
		return Failed("%s: the transaction has ended by itself", name)
	}
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch = o.ProducerID, o.ProducerEpoch, o.CoordinatorEpoch
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: at.topic, Partitions: []int32{at.partition}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, m)
	resp, err := Ask[*kmsg.WriteTxnMarkersResponse](ctx, a, req)
	if err != nil {
		return err
	}
	var rows []Status
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				rows = append(rows, Coded(fmt.Sprintf("%s/%d", t.Topic, p.Partition), p.ErrorCode, nil))
			}
		}
	}
	return a.Statuses("PARTITION", rows)
}

// hangingAt finds the transaction that starts at an offset, and refuses one that has a coordinator.
func (a *App) hangingAt(ctx context.Context, at place, start int64) (*openTxn, error) {
	name := fmt.Sprintf("%s/%d", at.topic, at.partition)
	rows, failed, err := a.blocking(ctx, []string{fmt.Sprintf("%s:%d", at.topic, at.partition)})
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	var starts []string
	for i := range rows {
		o := &rows[i]
		if o.Start != start {
			starts = append(starts, fmt.Sprint(o.Start))
			continue
		}
		if o.txn != nil {
			return nil, Failed("%s: the transaction does not hang, its coordinator has it. To abort it everywhere: "+
				"millrace txn abort %s", name, Printable(o.txn.ID))
		}
		return o, a.coordinatorsAnswer(ctx)
	}
	if len(starts) == 0 {
		return nil, Failed("%s: no transaction is open", name)
	}
	return nil, Failed("%s: no open transaction starts at %d; there are such at %s", name, start,
		strings.Join(starts, ", "))
}

package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol/batch"
	"millrace/test/traffic"
)

// transacted is the topic that is written in transactions, and read as committed, one batch at a time.
var transacted = topicOf("transacted", 1, map[string]string{"segment.index.bytes": "120"})

// transact writes transactions that overlap each other and the ends of segments. Half of them are aborted.
func (m *maker) transact(ctx context.Context, addr string) error {
	var clients []*kgo.Client
	for i := range 4 {
		cl := traffic.Dial(addr, kgo.TransactionalID(fmt.Sprint("writer-", i)),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		clients = append(clients, cl)
	}
	for range 6 {
		for _, cl := range clients {
			if err := cl.BeginTransaction(); err != nil {
				return err
			}
			rec := &kgo.Record{Topic: transacted.Name, Value: make([]byte, m.rng.IntN(6000))}
			if err := cl.ProduceSync(ctx, rec).FirstErr(); err != nil {
				return err
			}
		}
		for n, i := range m.rng.Perm(len(clients)) {
			if err := clients[i].EndTransaction(ctx, n%2 == 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteAborted notes whether a consumer would leave out the batch of an answer.
func (l *logPicture) noteAborted(x *kmsg.FetchResponseTopicPartition) {
	v := batch.View(x.RecordBatches)
	l.aborted[v.BaseOffset()] = !v.IsControl() && slices.ContainsFunc(x.AbortedTransactions,
		func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return a.ProducerID == v.ProducerID() && a.FirstOffset <= v.BaseOffset()
		})
}

// checkAborted holds a picture against what transact did: each batch has a marker, and every second is aborted.
func checkAborted(l *logPicture) error {
	n := 0
	for _, is := range l.aborted {
		if is {
			n++
		}
	}
	if n == 0 || 4*n != len(l.batches) {
		return fmt.Errorf("without any damage: %d of %d batches are aborted", n, len(l.batches))
	}
	return nil
}

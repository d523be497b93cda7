package engine

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/authz"
	"millrace/engine/request"
	"millrace/engine/txn"
	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// initProducerID gives a producer its id. One with a transactional id gets it from its coordinator.
func (c *Core) initProducerID(rq *request.Request, req *kmsg.InitProducerIDRequest) {
	if req.TransactionalID == nil {
		c.admin.InitProducerID(rq, req)
		return
	}
	home := c.id
	c.call(c.txns.coreOf(c, *req.TransactionalID), func(on *Core) {
		on.txns.whenFed(on, func(on *Core) {
			on.call(home, func(c *Core) { toTxn(c, rq, *req.TransactionalID, req, (*txn.Coordinator).InitProducerID) })
		})
	})
}

// addPartitionsToTxn serves clients up to version 3, which ask for one transaction, and brokers, which
// ask for many: of each coordinator.
func (c *Core) addPartitionsToTxn(rq *request.Request, req *kmsg.AddPartitionsToTxnRequest) {
	if rq.Version < txn.AddBatched {
		if resp := authz.RefuseInternal(c.topics.image, req); resp != nil {
			rq.Answer(resp)
			return
		}
		toTxn(c, rq, req.TransactionalID, req, (*txn.Coordinator).AddPartitions)
		return
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	cores := make([]int, len(req.Transactions))
	for i := range req.Transactions {
		cores[i] = c.txns.coreOf(c, req.Transactions[i].TransactionalID)
	}
	c.gather(cores, func(on *Core, i int, ok func()) {
		one := kmsg.NewPtrAddPartitionsToTxnRequest()
		one.Version, one.Transactions = req.Version, req.Transactions[i:i+1]
		on.txns.Ask(func(r kmsg.Response) {
			resp.Transactions[i] = r.(*kmsg.AddPartitionsToTxnResponse).Transactions[0]
			on.whenDurable(func(*Core) { ok() })
		}, func(tok txn.Token, out *txn.Effects) { on.txns.rules.AddPartitions(on.now, tok, one, out) })
	}, func() { rq.Answer(resp) })
}

func (c *Core) addOffsetsToTxn(rq *request.Request, req *kmsg.AddOffsetsToTxnRequest) {
	c.groups.ensureTopic(c, func(c *Core) {
		toTxn(c, rq, req.TransactionalID, req, (*txn.Coordinator).AddOffsets)
	})
}

func (c *Core) endTransaction(rq *request.Request, req *kmsg.EndTxnRequest) {
	toTxn(c, rq, req.TransactionalID, req, (*txn.Coordinator).End)
}

func (c *Core) describeTransactions(rq *request.Request, req *kmsg.DescribeTransactionsRequest) {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(req.TransactionalIDs))
	cores := make([]int, len(req.TransactionalIDs))
	for i, id := range req.TransactionalIDs {
		cores[i] = c.txns.coreOf(c, id)
	}
	c.gather(cores, func(on *Core, i int, ok func()) {
		resp.TransactionStates[i] = on.txns.rules.Describe(req.TransactionalIDs[i])
		ok()
	}, func() { rq.Answer(resp) })
}

// matchStepsMax holds a helper for seconds at worst: a pattern of 500 characters, and 100 000 ids of 40.
const matchStepsMax = 2e9

func (c *Core) listTransactions(rq *request.Request, req *kmsg.ListTransactionsRequest) {
	resp := kmsg.NewPtrListTransactionsResponse()
	filter, code := txn.NewFilter(req)
	resp.UnknownStateFilters = filter.Unknown
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		rq.Answer(resp)
		return
	}
	lists := make([][]txn.Listed, c.cores())
	codes := make([]protocol.Code, c.cores())
	c.gather(c.everyCore(), func(on *Core, i int, ok func()) {
		lists[i], codes[i] = on.txns.rules.List(on.now, &filter, nil)
		codes[i] = cmp.Or(codes[i], on.txns.incomplete(on))
		ok()
	}, func() {
		for i := range lists {
			resp.TransactionStates = append(resp.TransactionStates, lists[i]...)
			if codes[i] != protocol.None {
				resp.ErrorCode, resp.TransactionStates = int16(codes[i]), nil
				break
			}
		}
		if req.TransactionalIDPattern != nil { // hidden ones must not show in the bound
			resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(l txn.Listed) bool {
				return !rq.Rights.Allow(acl.Describe, acl.TransactionalID, l.TransactionalID)
			})
		}
		switch steps := filter.Steps(resp.TransactionStates); {
		case steps == 0:
			rq.Answer(resp)
		case steps > matchStepsMax:
			resp.ErrorCode, resp.TransactionStates = int16(protocol.InvalidRegularExpression), nil
			rq.Answer(resp)
		default:
			c.work(func() any { return filter.Named(resp.TransactionStates) }, func(_ *Core, v any) {
				resp.TransactionStates = v.([]txn.Listed)
				rq.Answer(resp)
			})
		}
	})
}

// writeTxnMarkers ends transactions in partitions as a coordinator would: operators do so with those
// that hang.
func (c *Core) writeTxnMarkers(rq *request.Request, req *protocol.TxnMarkersRequest) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	left := 1
	done := func() {
		if left--; left == 0 {
			rq.Answer(resp)
		}
	}
	for i := range req.Markers {
		m, rm := &req.Markers[i], &resp.Markers[i]
		rm.ProducerID, rm.Topics = m.ProducerID, make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
		for j := range m.Topics {
			t, rt := &m.Topics[j], &rm.Topics[j]
			id, _, _ := imageTopics{c}.ByName(t.Topic)
			rt.Topic = t.Topic
			rt.Partitions = make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			for k, index := range t.Partitions {
				rp := &rt.Partitions[k]
				rp.Partition = index
				left++
				c.sendMarker(txn.Marker{
					Partition: txn.Partition{Topic: t.Topic, ID: id, Index: index}, Producer: m.ProducerID,
					Epoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
					Version: req.TransactionVersion(i),
				}, -1, func(_ *Core, code protocol.Code) {
					rp.ErrorCode = int16(code)
					done()
				})
			}
		}
	}
	done()
}

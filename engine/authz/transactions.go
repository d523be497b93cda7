package authz

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// foreign says whether a transactional id is not the client's to use.
func (c check) foreign(id string) bool {
	return !mutant.TransactionsUnchecked && c.lacks(acl.Write, acl.TransactionalID, id)
}

func initProducerID(c check, req *kmsg.InitProducerIDRequest) kmsg.Response {
	no := &kmsg.InitProducerIDResponse{ProducerID: -1, ProducerEpoch: -1}
	switch id := req.TransactionalID; {
	case id != nil && c.foreign(*id):
		no.ErrorCode = txnDenied
	case id == nil && !c.writesSomewhere() && c.lacksCluster(acl.IdempotentWrite):
		no.ErrorCode = clusterDenied
	default:
		return nil
	}
	return no
}

// writesSomewhere is remembered, since it may take all ACLs to find out, and anybody may ask.
func (v *View) writesSomewhere() bool {
	if v.writes == nil {
		v.writes = new(v.rights.AllowSome(acl.Write, acl.Topic))
	}
	return *v.writes
}

// addByBrokers is the version from which AddPartitionsToTxn is a request of brokers.
const addByBrokers = 4

// addPartitions adds all or none.
func addPartitions(c check, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	if req.Version >= addByBrokers {
		return c.need(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	foreign := c.foreign(req.TransactionalID)
	if !foreign && !slices.ContainsFunc(req.Topics,
		func(t kmsg.AddPartitionsToTxnRequestTopic) bool { return c.lacks(acl.Write, acl.Topic, t.Topic) }) {
		return nil
	}
	return notAdded(c.img, req, foreign, func(topic string) bool { return c.rights.Allow(acl.Write, acl.Topic, topic) })
}

// RefuseInternal answers a client that would add a coordinator's topic to its transaction, and have markers written
// there: Kafka lets nobody, with or without ACLs. nil: it names none.
func RefuseInternal(img *raftmeta.Image, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	if !slices.ContainsFunc(req.Topics,
		func(t kmsg.AddPartitionsToTxnRequestTopic) bool { return raftmeta.InternalTopic(t.Topic) }) {
		return nil
	}
	return notAdded(img, req, false, func(string) bool { return true })
}

func notAdded(img *raftmeta.Image, req *kmsg.AddPartitionsToTxnRequest, foreign bool,
	writes func(topic string) bool) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		rt, found := add(&resp.Topics), img.Topic(t.Topic)
		rt.Topic = t.Topic
		denied := raftmeta.InternalTopic(t.Topic) || !writes(t.Topic)
		for _, p := range t.Partitions {
			rp := add(&rt.Partitions)
			switch rp.Partition = p; {
			case foreign:
				rp.ErrorCode = txnDenied
			case denied:
				rp.ErrorCode = topicDenied
			case !found.Has(p):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			default:
				rp.ErrorCode = int16(protocol.OperationNotAttempted)
			}
		}
	}
	return resp
}

func addOffsets(c check, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	if c.foreign(req.TransactionalID) {
		return c.refusal(txnDenied)
	}
	return c.need(acl.Read, acl.Group, req.Group)
}

func endTxn(c check, req *kmsg.EndTxnRequest) kmsg.Response {
	if c.foreign(req.TransactionalID) {
		return c.refusal(txnDenied)
	}
	return nil
}

func txnOffsetCommit(c check, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	whole := txnDenied
	if !c.foreign(req.TransactionalID) {
		whole = c.groupCode(acl.Read, req.Group)
	}
	denied := strike(&req.Topics, func(i int) bool {
		return whole != 0 || c.lacksNamed(acl.Read, req.Topics[i].Topic, req.Topics[i].TopicID)
	})
	amend(c, func(resp *kmsg.TxnOffsetCommitResponse) {
		for _, t := range denied {
			rt, code := add(&resp.Topics), cmp.Or(whole, c.codeOfNamed(t.TopicID))
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode = p.Partition, code
			}
		}
	})
	return c.rest(len(req.Topics))
}

func writeTxnMarkers(c check, req *protocol.TxnMarkersRequest) kmsg.Response {
	if c.hasCluster(acl.ClusterAction) || !c.lacksCluster(acl.Alter) {
		return nil
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		rm := add(&resp.Markers)
		rm.ProducerID = m.ProducerID
		for _, t := range m.Topics {
			rt := add(&rm.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode = p, clusterDenied
			}
		}
	}
	return resp
}

func describeTransactions(c check, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	denied := strike(&req.TransactionalIDs,
		func(i int) bool { return c.lacks(acl.Describe, acl.TransactionalID, req.TransactionalIDs[i]) })
	return amend(c, func(resp *kmsg.DescribeTransactionsResponse) {
		for i := range resp.TransactionStates {
			s := &resp.TransactionStates[i]
			strike(&s.Topics, func(j int) bool { return !c.rights.Describes(s.Topics[j].Topic) })
		}
		for _, id := range denied {
			s := add(&resp.TransactionStates)
			s.TransactionalID, s.ErrorCode = id, txnDenied
		}
	})
}

func listTransactions(c check, _ *kmsg.ListTransactionsRequest) kmsg.Response {
	return amend(c, func(resp *kmsg.ListTransactionsResponse) {
		strike(&resp.TransactionStates, func(i int) bool {
			return !c.rights.Allow(acl.Describe, acl.TransactionalID, resp.TransactionStates[i].TransactionalID)
		})
	})
}

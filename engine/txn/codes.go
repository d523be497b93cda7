package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// From these versions on clients know PRODUCER_FENCED (KIP-588). Before, the same trouble was
// called INVALID_PRODUCER_EPOCH.
const (
	initSaysFenced = 4 // InitProducerId
	txnSaysFenced  = 2 // AddPartitionsToTxn, AddOffsetsToTxn, EndTxn
)

// sayFenced is the code for a client whose request has a version.
func sayFenced(code protocol.Code, version, from int16) protocol.Code {
	if code == protocol.ProducerFenced && version < from {
		return protocol.InvalidProducerEpoch
	}
	return code
}

// Verdicts are the codes in an answer to a client, or in Enlisted, that rest on nothing but the state of a
// transactional id, and that a producer would not ask about again: those that end it or its transaction; and, unless
// something was committed meanwhile, that its request had been carried out before.
func Verdicts(resp kmsg.Response, committed bool) (found []*protocol.Code) {
	_, enlisted := resp.(*Enlisted) // to verify a partition writes nothing as a rule
	look := func(field *int16) {
		switch code := (*protocol.Code)(field); *code {
		case protocol.ProducerFenced, protocol.InvalidProducerEpoch, protocol.InvalidProducerIdMapping,
			protocol.InvalidTxnState, protocol.TransactionAbortable:
			found = append(found, code)
		case protocol.None:
			if !committed && !enlisted {
				found = append(found, code)
			}
		}
	}
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		look(&r.ErrorCode)
	case *kmsg.AddOffsetsToTxnResponse:
		look(&r.ErrorCode)
	case *kmsg.EndTxnResponse:
		look(&r.ErrorCode)
	case *kmsg.AddPartitionsToTxnResponse:
		for _, t := range r.Topics {
			for i := range t.Partitions {
				look(&t.Partitions[i].ErrorCode)
			}
		}
	case *Enlisted:
		for i := range r.Codes {
			look((*int16)(&r.Codes[i]))
		}
	}
	return found
}

// Versions that brought the rules for requests with records or offsets of a transaction.
const (
	produceAdds      = 12 // Produce adds its partitions to the transaction itself: TV2
	produceAbortable = 11 // knows TRANSACTION_ABORTABLE
	offsetsAdd       = 5  // the same of TxnOffsetCommit
	offsetsAbortable = 4
	offsetsLoading   = 2 // knows COORDINATOR_LOAD_IN_PROGRESS
)

// RaisesEpoch says whether the end of a transaction of that transaction.version raises its producer's epoch
// (TV2): markers have one that no batch had.
func RaisesEpoch(version int16) bool { return version >= epochBump }

// ProduceVerifies says whether Produce of that version has its partitions verified (TV1): they
// were added by AddPartitionsToTxn. Newer ones have them added.
func ProduceVerifies(version int16) bool { return version < produceAdds }

// OffsetsVerify says the same of TxnOffsetCommit.
func OffsetsVerify(version int16) bool { return version < offsetsAdd }

// ProduceCode is what Produce says of a partition that Enlist gave a code. What passes is called
// NOT_ENOUGH_REPLICAS: older clients try again then, and do not ask for metadata first.
func ProduceCode(version int16, code protocol.Code) protocol.Code {
	switch code {
	case protocol.ProducerFenced:
		return protocol.InvalidProducerEpoch
	case protocol.TransactionAbortable:
		if version < produceAbortable {
			return protocol.InvalidTxnState
		}
	case protocol.CoordinatorLoadInProgress, protocol.CoordinatorNotAvailable, protocol.NotCoordinator:
		return protocol.NotEnoughReplicas
	case protocol.ConcurrentTransactions:
		if version < produceAdds {
			return protocol.NotEnoughReplicas
		}
	}
	return code
}

// OffsetsCode is what TxnOffsetCommit says when Enlist gave its partition a code.
func OffsetsCode(version int16, code protocol.Code) protocol.Code {
	switch code {
	case protocol.ProducerFenced:
		return protocol.InvalidProducerEpoch
	case protocol.TransactionAbortable:
		if version < offsetsAbortable {
			return protocol.InvalidTxnState
		}
	case protocol.CoordinatorLoadInProgress:
		if version < offsetsLoading {
			return protocol.CoordinatorNotAvailable
		}
	}
	return code
}

// storeError is the code that a client gets when records could not be stored.
func storeError(code protocol.Code) protocol.Code {
	switch code {
	case protocol.UnknownTopicOrPartition, protocol.NotEnoughReplicas, protocol.RequestTimedOut,
		protocol.NotEnoughReplicasAfterAppend:
		return protocol.CoordinatorNotAvailable
	case protocol.NotLeaderOrFollower, protocol.KafkaStorageError:
		return protocol.NotCoordinator
	case protocol.MessageTooLarge, protocol.RecordListTooLarge:
		return protocol.UnknownServerError
	}
	return code
}

package txn

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of the records. Value 1 has tagged fields; it is written where transaction.version is
// 1 or higher, as every Kafka since 3.5 can read it.
const (
	keyVersion   = 0
	valueVersion = 1
)

// lastEpochTag is the tagged field LastProducerEpoch of the value (KAFKA-20357), which kmsg does not know.
// Kafka 4.3 passes over it.
const lastEpochTag = 4

// Upper bounds of a batch's header and of a record's beside key and value.
const (
	batchOverhead  = 61
	recordOverhead = 5 + 1 + 10 + 5 + 5 + 5 + 1
)

func recordSize(r *Record) int { return recordOverhead + len(r.Key) + len(r.Value) }

// key is TransactionLogKey.
func key(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return k.AppendTo(nil)
}

// value is TransactionLogValue, in a version that transaction.version allows.
func (s *state) value(transactionVersion int16) []byte {
	v := kmsg.TxnMetadataValue{
		Version:                  min(max(transactionVersion, 0), valueVersion),
		ProducerID:               s.producer,
		ProducerEpoch:            s.epoch,
		TimeoutMillis:            s.timeout,
		State:                    kmsg.TransactionState(s.status),
		LastUpdateTimestamp:      s.updated,
		StartTimestamp:           s.start,
		PreviousProducerID:       s.previous,
		NextProducerID:           s.next,
		ClientTransactionVersion: s.version,
		NextProducerEpoch:        -1,
	}
	if s.last != -1 {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(s.last)))
	}
	if s.status != Empty { // there the list is null
		v.Topics = make([]kmsg.TxnMetadataValueTopic, len(s.topics))
		for i, t := range s.topics {
			v.Topics[i] = kmsg.TxnMetadataValueTopic{Topic: t.name, Partitions: t.parts}
		}
	}
	return v.AppendTo(nil)
}

// idOf reads a key. known is false for those of records that are not ours.
func idOf(key []byte) (id string, known, ok bool) {
	if len(key) < 2 {
		return "", true, false
	}
	if binary.BigEndian.Uint16(key) != keyVersion {
		return "", false, true
	}
	var k kmsg.TxnMetadataKey
	ok = k.ReadFrom(key) == nil && k.TransactionalID != ""
	return k.TransactionalID, true, ok
}

// lastEpoch reads the field lastEpochTag; -1 if there is none.
func lastEpoch(tags *kmsg.Tags) (last int16, ok bool) {
	last, ok = -1, true
	tags.Each(func(tag uint32, b []byte) {
		if tag != lastEpochTag {
			return
		}
		if ok = len(b) == 2; ok {
			last = int16(binary.BigEndian.Uint16(b))
		}
	})
	return last, ok && last >= -1
}

// read takes a value. What no coordinator can have written is not ok.
func read(value []byte) (s state, ok bool) {
	v := kmsg.NewTxnMetadataValue()
	if len(value) < 2 || binary.BigEndian.Uint16(value) > valueVersion || v.ReadFrom(value) != nil {
		return s, false
	}
	last, ok := lastEpoch(&v.UnknownTags)
	if !ok {
		return s, false
	}
	s = state{
		status: Status(v.State), version: v.ClientTransactionVersion, epoch: v.ProducerEpoch, last: last,
		timeout: v.TimeoutMillis, producer: v.ProducerID, previous: v.PreviousProducerID,
		next: v.NextProducerID, start: v.StartTimestamp, updated: v.LastUpdateTimestamp,
	}
	if s.status < Empty || s.status > CompleteAbort || s.producer < 0 || s.epoch < 0 || s.timeout < 0 {
		return s, false
	}
	for i := range v.Topics {
		t := topic{name: v.Topics[i].Topic, parts: slices.Clone(v.Topics[i].Partitions)}
		slices.Sort(t.parts)
		t.parts = slices.Compact(t.parts)
		if t.name == "" || len(t.parts) > 0 && t.parts[0] < 0 {
			return s, false
		}
		s.topics = append(s.topics, t)
	}
	slices.SortFunc(s.topics, func(a, b topic) int { return strings.Compare(a.name, b.name) })
	for i := 1; i < len(s.topics); i++ {
		if s.topics[i].name == s.topics[i-1].name {
			return s, false
		}
	}
	return s, true
}

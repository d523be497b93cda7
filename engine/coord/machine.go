package coord

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/segment/producer"
)

// Machine is the rules of one kind of coordinator. It is pure: what it wants done it leaves in
// Effects. Loading begins to own one of the topic's partitions, of which there are count; until
// LoadDone its log comes in, record by record and marker by marker. After Unload the machine
// knows nothing of the partition any more, but batches under way are still reported.
type Machine interface {
	Loading(partition, count int32)
	Load(partition int32, e Entry)
	Marker(partition int32, m Marker)
	LoadDone(now clock.Now, partition int32, out *Effects)
	Unload(now clock.Now, partition int32, out *Effects)

	// Appended reports a batch: committed (None), or refused, after which it is never readable.
	Appended(now clock.Now, t Ticket, code protocol.Code, out *Effects)
	// Expire is called when the time is there that Next says; clock.Never if there is no need.
	Expire(now clock.Now, out *Effects)
	Next() clock.Instant
}

// Effects is what a machine's calls leave to be done.
type Effects struct {
	Replies []Reply
	Appends []Append
	Works   []Work
}

// Topics resolves topics, from the cluster image of the moment.
type Topics interface {
	ByName(name string) (id protocol.TopicID, partitions int32, ok bool)
	ByID(id protocol.TopicID) (name string, partitions int32, ok bool)
}

// Token names a waiting request.
type Token uint64

// Reply answers one request. The response has the request's version.
type Reply struct {
	Token    Token
	Response kmsg.Response
}

// Ticket names a batch on its way to the disk.
type Ticket uint64

// Append is one batch for a partition of the coordinator's topic: all of it or nothing. The records and their bytes
// are the machine's again when Appended is called.
type Append struct {
	Ticket    Ticket
	Partition int32
	Records   []Record
	Txn       Txn
}

// Txn is the transaction that a batch is part of: it holds once that is committed. The zero value
// is none.
type Txn struct {
	Open     bool
	Producer int64
	Epoch    int16
	Guard    producer.Guard // lets the first batch of a transaction in
}

// Record is one record of the coordinator's topic; a nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Work is a computation that is too long for a core: Run is pure and runs on a helper, Then on
// the core again.
type Work struct {
	Run  func() any
	Then func(now clock.Now, v any, out *Effects)
}

// Entry is a record as it comes from the log. Its bytes are only read during the call.
type Entry struct {
	Record
	Offset   int64
	Producer int64 // of the transaction that it is part of; NoTransaction: it holds at once
}

// NoTransaction is the producer of a record outside of transactions.
const NoTransaction = -1

// Marker ends a transaction in the partition: what its producer wrote since the last one holds
// now, or never will.
type Marker struct {
	Producer int64
	Epoch    int16
	Commit   bool
}

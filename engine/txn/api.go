package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/logbuf"
	"millrace/protocol"
)

// What goes between the coordinator and its runtime.
type (
	Token   = coord.Token
	Ticket  = coord.Ticket
	Reply   = coord.Reply
	Record  = coord.Record
	Append  = coord.Append
	Effects = coord.Effects
	Topics  = coord.Topics
)

// Options of a Coordinator; the names in the comments are Kafka's.
type Options struct {
	MaxTimeout      time.Duration // transaction.max.timeout.ms
	Expiration      time.Duration // transactional.id.expiration.ms
	ExpirationCheck time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms
	AddWait         time.Duration // add.partitions.to.txn.retry.backoff.max.ms
	Version         func() int16  // transaction.version that is finalized now
	BatchMax        func() int    // max.message.bytes of __transaction_state, as it is now
	Memory          int           // bytes that the transactions may hold, by estimate
	Topics          Topics
	Log             *logbuf.Buffer // nil: nobody listens

	// Epoch is the leader epoch of a partition of __transaction_state, which markers carry as
	// CoordinatorEpoch. It is asked for when the partition has been loaded.
	Epoch func(partition int32) int32
	// Entered is told each state that a transactional id comes to, when its record is stored.
	Entered func(s Status)
}

// Defaults returns Kafka's defaults. Topics and Epoch are still to be set.
func Defaults() Options {
	return Options{
		MaxTimeout:      15 * time.Minute,
		Expiration:      7 * 24 * time.Hour,
		ExpirationCheck: time.Hour,
		AddWait:         100 * time.Millisecond,
		Version:         func() int16 { return epochBump },
		BatchMax:        func() int { return 1048588 },
		Memory:          64 << 20,
		Entered:         func(Status) {},
	}
}

// epochBump is the transaction.version from which on every end of a transaction raises the
// producer's epoch (KIP-890), TV2 for short. Clients that speak it send EndTxn 5.
const epochBump = 2

// Partition is one that a transaction writes to.
type Partition struct {
	Topic string
	ID    protocol.TopicID // of the topic
	Index int32
}

// Marker is a control batch that ends a transaction in one partition. The engine writes it, and
// says under its Number what has become of it: see Marked.
type Marker struct {
	Number uint64
	Partition
	Producer         int64
	Epoch            int16
	CoordinatorEpoch int32
	Commit           bool
	Version          int16 // transaction version, WriteTxnMarkers' TransactionVersion
}

// Enlist asks for partitions of a transaction on behalf of the core that has records for them:
// what AddPartitionsToTxn 5 is between Kafka's brokers.
type Enlist struct {
	TransactionalID string
	Producer        int64
	Epoch           int16
	Partitions      []Partition
	Verify          bool // they must be in the transaction already; else they are added
}

// Enlisted is the answer to Enlist. It is a response as any other reply is, though it never
// goes to a connection.
type Enlisted struct {
	kmsg.AddPartitionsToTxnResponse
	Codes []protocol.Code // by partition, in the order of the request
}

// Stats are figures for metrics.
type Stats struct {
	Transactions [statusCount]int // by Status
	Oldest       int64            // when the transaction began that has been open for longest; 0: none is open
	Ended        [endCount]uint64 // by End
	Markers      int              // not yet written
	Pending      int              // batches not yet durable
	Skipped      uint64           // records of other kinds met while loading
	Bad          uint64           // records met while loading that could not be read
}

// End is how a transaction came to its end.
type End int8

// The ends of transactions.
const (
	Committed End = iota
	Aborted       // by its producer, or by the one that follows
	TimedOut
	endCount
)

// Status is a transaction's state; the numbers are those of the records.
type Status int8

// Kafka's states of a transaction. The last two are never in a record.
const (
	Empty Status = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	Dead
	PrepareEpochFence
	statusCount
)

var statusNames = [statusCount]string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
	"Dead", "PrepareEpochFence",
}

// String is the name in DescribeTransactions and ListTransactions.
func (s Status) String() string { return statusNames[s] }

// decided says that the transaction's end is decided, and its markers are being written.
func (s Status) decided() bool { return s == PrepareCommit || s == PrepareAbort }

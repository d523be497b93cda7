// Package producer is the state of the idempotent and transactional producers of one
// partition (KIP-98, KIP-890): who may append next, what was a retry, and how far all
// transactions are decided.
//
// Not its job: whether the partition belongs to a transaction. The coordinator knows; who has
// asked it comes with a Guard.
//
// Data: Check judges a batch before it is appended, Note remembers it when it is
// appended, durable or not. So a retry of a batch that is still on its way to the
// disk is a Duplicate too, and its answer waits until LastOffset is durable.
//
// The rules are those of Kafka 4.3 (ProducerAppendInfo, ProducerStateEntry):
//
//   - unknown producer: any sequence is accepted, its state may have expired;
//   - smaller epoch: StaleEpoch; larger epoch: the sequence begins at 0 again;
//   - the same first and last sequence as one of the last five batches: Duplicate;
//   - the sequence behind the last one, 0 behind 2^31-1: Accept; else OutOfOrder,
//     also for a retry that is older than five batches.
//
// Invariants:
//
//	I1  Batches of an entry are in order of offset, at most Window of them.
//	I2  Note of what was noted before changes nothing: replaying a log that overlaps
//	    a checkpoint is safe.
//	I3  From MaxProducers on, the one longest unseen makes room, if I6 allows; sooner for a Budget. Then,
//	    and after its expiry, a retry can no longer be told from a new batch.
//	I4  Check, and Note for a known producer, allocate nothing.
//
//	I5  After Truncate every client that obeys the window is judged as if what was cut had
//	    never been there. Only of an older epoch, which no client goes back to, less is known.
//
//	I6  Open transactions are in order of their first offsets. Their producers are neither
//	    forgotten nor expired.
//
// Encoded, big endian: version:1 end:8 count:4, the offset behind the last marker as a signed varint (from version 5
// on), then the producers, the longest unseen first, then those with open transactions. Behind them count:4 of
// transactions whose markers are not known to be committed, each id:8 first:8 marker:8 epoch:2.
//
// A producer is signed varints: id, seen and first, each less that of the one before (or 0); lastTimestamp − seen;
// txnStart, epoch, coordinatorEpoch, nextSeq, batches. Then per batch count−1; and lastSeq, lastOffset and timestamp,
// each less that of the batch before (or nextSeq, end and lastTimestamp).
//
// In version 3 it is id:8 epoch:2 coordinatorEpoch:4 lastTimestamp:8 seen:8 txnStart:8 batches:1 first:8 nextSeq:4,
// then per batch lastSeq:4 count-1:4 lastOffset:8 timestamp:8.
package producer

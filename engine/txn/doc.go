// Package txn is Kafka's transaction coordinator as a pure state machine (KIP-98, KIP-890):
// InitProducerId with a transactional id, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn,
// DescribeTransactions, ListTransactions, and what the way of a record asks of it.
//
// Not its job: sockets, goroutines, clocks, writing; finding the core that coordinates an id; what
// a partition does with records and markers of transactions; pending offsets of groups. One
// Coordinator serves the partitions of __transaction_state that one core owns. It is a
// coord.Machine, so engine/coord loads it, appends for it and answers for it.
//
//	request ─▶ Runtime.Ask ─▶ Coordinator ─┬─ Replies, Appends ─▶ coord.Runtime
//	                            ▲   ▲   ▲  ├─ TakeMarkers ─▶ each to its partition's core ─┐
//	                            │   │   └──┼──────────────── Marked ◀─────────────────────┘
//	                            │   │      └─ WantsIDs ─▶ raftmeta.AllocateProducerIDs ────┐
//	                            │   └──────────────────────── Feed ◀──────────────────────┘
//	                            └── Appended, Expire: the Runtime
//
// Requests are only read during the call, and nothing of them is kept but copies. What Effects hold
// is only to be read.
//
// How the engine uses it:
//
//   - Requests of clients go through Runtime.Ask: InitProducerID, AddPartitions, AddOffsets, End,
//     on the core that has coord.PartitionOf(transactional id) of __transaction_state. One that has
//     no transactional id (InitProducerId) needs no coordinator. AddOffsets wants
//     __consumer_offsets to be there.
//   - Describe is asked of the id's core. List is asked of every core with the same NewFilter; an
//     error of one is the answer.
//   - A partition that gets records of a transaction which is not open there has Enlist asked,
//     once for all partitions of the request: Verify by ProduceVerifies(version), and
//     ProduceCode for the answer. With None it appends, under the guard that it made before it
//     asked. TxnOffsetCommit does the same with OffsetsPartition, OffsetsVerify, OffsetsCode.
//   - At the end of every turn in which the Runtime did anything the engine calls TakeMarkers, after
//     the replies have gone out, and WantsIDs. Both are cheap when there is nothing.
//   - A Marker goes to the partition Index of the topic ID, never to one that only has the name. When
//     it is committed there, and in __consumer_offsets the group coordinator has applied it, the
//     engine reports Marked(Number, None) by Runtime.Do; if it cannot be written, the partition's
//     code. A topic that is gone is UNKNOWN_TOPIC_OR_PARTITION: the marker is looked at again. Each
//     marker is reported once; a report lost with its core is made up for by the next load.
//   - When WantsIDs says true a block is allocated and handed to Feed, or Feed(0, 0) says that there
//     is none. Until then clients hear COORDINATOR_LOAD_IN_PROGRESS.
//
// The states of a transactional id; a client of TV2 may abort from any state at rest:
//
//	Empty ── partitions ─▶ Ongoing ── EndTxn, timeout, InitProducerId ─▶ PrepareCommit, PrepareAbort
//	  ▲                       ▲                                                   │ all markers
//	  └── InitProducerId ─────┴── partitions ──── CompleteCommit, CompleteAbort ◀─┘ are written
//
// Invariants:
//
//	I1  Each token gets exactly one reply.
//	I2  A state is what the last durable record says: loading the log gives what is in memory. Only
//	    values of version 0 have no room for all of it.
//	I3  A producer id with an epoch is given to one client alone.
//	I4  Decided end durable, then the reply, then markers, then all of them written, then Complete.
//	    While that goes on everything else of the id has to come again, or waits.
//	I5  No marker reaches a topic that was made anew under the name of one in the transaction. Records
//	    have names alone, so after a load the topic is meant that has the name then.
//	I6  A transaction whose end is decided ends that way, also after a crash.
//	I7  An open transaction ends at its timeout, whatever its client does.
//	I8  The order of effects depends on the calls only, never on a map's order.
//
// Records have Kafka's schemas, byte for byte: TransactionLogKey 0, TransactionLogValue 1, or 0
// where transaction.version is 0. Value 1 has a tagged field that came after Kafka 4.3.1: the epoch
// before the present one.
package txn

// Package state is Kafka's share coordinator as a pure state machine: it keeps what share groups have in
// flight of each partition, so that it outlives the partition's leader.
//
// Not its job: what happens to records (package share), who is in a group, writing.
//
//	in    Initialize, Ensure, Read, Write, Delete, Summary · Appended(ticket) · Load, LoadDone, Unload
//	out   Effects.Replies, one a call · Effects.Appends
//
// A state has one record on its way at most; the writes that come meanwhile go together in the next.
// Records are ShareSnapshot, the whole state, and ShareUpdate, what has changed since: so the log is
// needed from its start on. Rewrite writes all states anew, and then the log may begin there.
//
//	snapshot a │ update a │ update b │ ... │ snapshot a │ snapshot b │ update a
//	           └ cut here, once the last two snapshots are durable ──┘
//
// Invariants:
//
//	I1  Each token gets exactly one reply.
//	I2  What is read, and what a reply says was stored, is durable.
//	I3  Loading the log gives the state that was held when its last record was durable.
//	I4  The records of a state lie in the partition that PartitionOf says.
package state

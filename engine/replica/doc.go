// Package replica keeps the replicas of a core the same as those on other brokers. A follower's core dials its
// leader's, and one stream carries all partitions that the two have in common. Idle partitions cost nothing.
//
// Not its job: the rules (replication), sockets (engine/peer), clients (engine).
//
// Data in: the image, appends and commits of storage, messages. Data out: messages, appends and truncations, the high
// watermark, proposals.
//
//	follower                                  leader
//	want    a partition, from where           answer   follow, cut, begin anew; or ask another core
//	stop    it takes no more of one           records  batches as they are stored, High, the log's start
//	ack     so many records are durable
//	limit   its part of a throttle
//	start   of its log, which a consumer has missed
//
// Invariants:
//
//	I1  Every want has a number of its own, and what is said under an older one is ignored.
//	I2  An ack covers all records messages up to one. Who has not taken one of them has said stop before.
//	I3  A follower asks only when all of its log is durable, and takes High only while it follows.
//	I4  A replica that is emptied is neither in sync nor an eligible leader.
//	I5  A damaged one is emptied only when a leader has answered whose own copy is in service.
//	I6  No replica has a record without the tombstone or marker that decides it, below its end.
package replica

// Package replication has the rules by which replicas of a partition come to be the same: how much is committed, who
// should be in sync, and where a follower's log parts from its leader's. They are Kafka's (KIP-101, KIP-320, KIP-497,
// KIP-966), but that only what is durable counts.
//
// Not its job: storing records (segment), agreeing on who is in sync (raftmeta), carrying anything (engine/replica).
// It has no clock and no effects.
//
// Data in: the agreed state of a partition, how far each replica has it durable, leader epochs. Data out: the high
// watermark, in-sync sets to propose, answers to followers and what these do with them.
//
// Invariants:
//
//	I1  High never goes back, and never passes what a replica has durable that is in sync or may be by now.
//	I2  What a replica had under an earlier leader epoch says nothing: it may have been cut since.
//	I3  High stands while fewer are in sync than min.insync.replicas.
//	I4  Who is proposed for the in-sync set has all that is committed, under earlier leaders too.
//	I5  Nobody gives up what it knows to be committed, but after an unclean election, or to copy a log anew.
package replication

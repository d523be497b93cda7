// Package relocate brings the files of a partition into another data directory (KIP-113).
//
// Not its job: when, and which bytes do not change any more (segment). All of it blocks: it is for helpers, and for a
// start.
//
// No record says where a partition's files are: a start looks. So it is all done by names, each durable before the
// next is given:
//
//	1  the copy grows in the new place as ID.PARTITION.TAG-future
//	2  whole and durable, it is renamed ID.PARTITION.TAG-ready
//	3  the original is renamed as a deleted one is: that is the commit point
//	4  the copy is renamed TOPIC-PARTITION
//
// Invariants:
//
//	I1  No two directories have the partition's name.
//	I2  A start takes a copy only if it is ready and there is no original. It discards every other one before the
//	    original can change.
package relocate

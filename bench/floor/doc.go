// Package floor is the least that a server can do for a producer: receive a request, and answer it; with a file,
// answer when one write has made its bytes durable. Put under the same load as the brokers, it says which figures the
// host allows at all.
//
// Not its job: being a broker. It checks nothing, keeps no offsets, writes no segments, and serves no Fetch. What a
// load generator asks before it begins is answered by loadgen/stub.
//
// In: connections to one address. Out: answers; bytes in one prewritten file, which is written round and round.
//
// Invariants:
//
//	F1  With a file, a request is answered only after the write that has it, with RWF_DSYNC.
//	F2  It has the broker's ring, pinning and time slice, and sleeps between writes as that does: the difference
//	    is the broker's own work.
//	F3  A write begins as soon as the last has ended and began long enough ago. Who waits less is not always
//	    answered sooner: a hypervisor may stop a machine that keeps its disk busy.
//
// Limits: frames of 1 MiB; 16 MiB that wait for a write; 64 KiB of answers that wait for a connection. A connection
// that goes beyond them is closed.
package floor

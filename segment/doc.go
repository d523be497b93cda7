// Package segment maps offsets to bytes: it keeps the records of every partition
// of one core, durable before they are acknowledged and readable for as long as
// retention says.
//
// Not its job: sockets, requests, replication, and doing its own I/O. It describes
// reads and writes (Effects); the engine performs them and reports back through
// IODone and JobDone. It reads no clock and starts no goroutine, but for Open.
//
// Data in: validated record batches. They are stamped with offset and epoch and
// copied twice: into the shard's journal (segment/journal: one aligned, durable, sequential write
// per turn for all partitions) and into the partition's hot tail (memory in log order).
// Data out: extents of the hot tail, or of what was read back from segment files (segment/readcache),
// which are written from the tail later and in large pieces. Formats: docs/FORMATS.md.
//
// A large batch is copied once: the journal write gathers the tail's own blocks. One that was received aligned is
// not copied at all (align.go). Where such batches queue they are not in the journal either (through.go).
//
// A checkpoint writes out what the tails hold, notes every log in a checkpoint file, and
// by this gives old journal files back. What does not fill a 4 KiB block stays in
// the tail and travels in the checkpoint.
//
// Invariants:
//
//	I1  Start ≤ LastStable ≤ High ≤ Durable ≤ Written ≤ End.
//	I2  Offsets only grow, but for Truncate, and are dense but for what compaction left out.
//	I3  Records are acknowledged when the journal has their entry for good, and readable when Publish
//	    says so, not before that.
//	I4  Acknowledged bytes are rewritten only while a second copy of them is durable
//	    in the journal or in the checkpoint.
//	I5  A journal file is reused only when a durable checkpoint covers all it holds.
//	I6  Every byte of a log is in its tail or in its segment file; chunks of the tail
//	    are a suffix of the log without holes.
//	I7  After the first failed write or sync nothing is acknowledged any more. What is wrong
//	    with the names or rights of one log's files ends the service of that log only.
//	I8  Chunks begin at multiples of 4096 of their segment, so that memory, file
//	    offset and length of every transfer fit O_DIRECT.
//	I9  What a journal write names of a tail is held, and is not changed by later appends.
//	I10 A log is one shard's. It becomes another's by one durable record (move.go), and
//	    only then is anything of it written or acknowledged there.
//	I11 An entry of a batch that was written through is staged only when every whole block of its
//	    log up to there is durable in a file that a checkpoint names. They are never written again.
//	I12 A crash leaves of a shard's batches a beginning, over all its logs: no checkpoint has one that the journal
//	    may yet lose, since the batch before it may be of a log that the checkpoint took earlier, or not at all.
package segment

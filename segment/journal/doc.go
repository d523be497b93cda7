// Package journal makes what the logs of one core append durable: one sequential write carries
// what all of them have staged since the last one.
//
// Not its job: what an entry means, and doing its own I/O. It describes a write, the caller has it
// performed and reports back. Making files and reading them back block: they run in jobs and at a
// start.
//
// Data in: entries, with their payloads; what a log still holds in memory is not copied twice
// (Memory), and what it writes through to its segment is left out (AppendThrough). Data out: writes, and
// when they are done the logs that they carried (Touch). A start
// scans the files (Scan), orders the commits that it needs (Chains) and reads their entries
// (Replay). Formats: docs/FORMATS.md.
//
// Invariants:
//
//	I1  An entry is durable only when its last fragment, and every commit before it, is. One
//	    write is in flight.
//	I2  Files are prewritten and only overwritten, so that a commit changes no metadata.
//	I3  A file is used again only when the caller says that nobody needs what it holds.
//	I4  Memory that a write names is held and does not change until it is done: what may still
//	    grow is copied.
//	I5  What a write carries lies in whole blocks of 4096 bytes, in memory and in the file.
//	I6  Zeros are written only over commits that the caller has called aged and has in a checkpoint, after a
//	    later one is written, and never to a file while a commit is.
package journal

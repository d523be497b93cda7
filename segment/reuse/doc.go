// Package reuse measures how much memory for what was written lately would be worth its price.
//
// Its job: to say from what readers did how far behind the end kept data still serves them. Not its
// job: memory, logs, and which data is given up.
//
// Data: a clock that counts the bytes that were kept, and a histogram of how far it had gone on when
// readers came to them (their reuse distance, as in Mattson et al., "Evaluation techniques for storage
// hierarchies", 1970), by powers of two, halved every minute.
//
// Invariants:
//
//	I1 data that nobody reads is worth nothing, however much of it there is
//	I2 a size is worth it only if as many bytes were read lately as it has: the first touch of fresh
//	   memory costs about what it costs to read the same bytes back from the disk
//	I3 readers that the largest size would not serve make no size worth it
package reuse

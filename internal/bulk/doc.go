// Package bulk sums and copies many bytes that are not in the processor's caches, as batches are that came from a
// disk or go to a log's tail. The standard library is made for those that are.
//
// Not its job: hot data, for which it is no faster. For small data it can only ask the processor ahead.
//
// Data in: bytes. Data out: the same results as hash/crc32 and copy give, which do the work on processors other
// than amd64 with the instructions needed.
package bulk

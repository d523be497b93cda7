package segment

// block is the unit of every direct transfer.
const block = 4096

// batchFirst is what Kafka's CRC of a batch leaves out, and that CRC.
const batchFirst = 21

// floor and ceil round to blocks.
func floor(n int64) int64 { return n &^ (block - 1) }
func ceil(n int64) int64  { return (n + block - 1) &^ (block - 1) }

// Package readcache keeps what a core has read back of segment files, for all readers of the
// same bytes, and says how fast it may read while others write.
//
// Files are read by O_DIRECT, so the kernel keeps nothing of them: who reads the same data a
// moment later finds it here, or reads it again. A reader behind the end goes forward and others
// follow it closely, so little memory is enough (16 MiB, and up to 1/16 of the core's when readers come
// again to what was given up), least recently used first.
// Buffers end where a multiple of their largest size does, whoever began to read: so readers that
// started anywhere come to share them.
//
// A buffer may also be a window into the kernel's page cache, where many readers are served without a
// copy and without memory of the core's. Beside writers only what is read again gets one (Cache.ComesAgain).
//
// Not its job: reading. It says what is missing (Buf.Missing), and is told what came (Buf.Filled).
// It does not know batches either, but remembers which bytes were checked.
//
// Invariants:
//
//	I1  The buffers of a file do not overlap, but for windows.
//	I2  A buffer's memory stays while a read fills it, a reader has pinned it, or an answer that
//	    goes out holds a reference.
//	I3  Who waits for the rest of a batch gets memory beyond the cache's share: readers never wait
//	    for one another in a ring.
//	I4  Bytes of a window are used only when a look has just found them in place; what was checked
//	    before the kernel took them back is not believed.
package readcache

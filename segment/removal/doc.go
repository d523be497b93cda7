// Package removal deletes files a step at a time.
//
// A file of a gigabyte that is unlinked at once has the file system free, and perhaps discard, all
// of its blocks in one transaction: journal writes wait behind that for hundreds of milliseconds. So
// it is shortened from its end, and unlinked when little is left.
//
// Not its job: what may go, and when the log is done with it.
//
// Data in: names. Data out: functions for jobs, and what those leave for the next.
//
// Invariants:
//
//	I1  What is to go has a name that says so (….deleted, …-delete) before anything of it is gone: a
//	    start goes on where a crash ended it. Only where the disk has no room for that name are files unlinked
//	    as they are, whole.
//	I2  No step deletes more than MostBytes.
//	I3  A file is not shortened while its pages are mapped, for up to a minute: answers on their way lie in them.
//	I4  A file is shortened to a multiple of the largest page. The kernel fills the rest of a page that is cut with
//	    zeros, and sockets may still have that page, long after the broker is done with it.
//	I5  What fails for want of space, descriptors or memory is tried again, until the broker stops.
package removal

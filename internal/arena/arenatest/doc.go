// Package arenatest gives tests memory that fails as the mapped pages of a bad disk do.
//
// Not its job: faults of calls to the file system (vfs.Faulty).
//
// Data in: bytes. Data out: a mapping that lasts as long as the test.
package arenatest

// Package inspect shows and checks the files of a data directory that no broker uses:
// journals, checkpoints, segments and what stands beside them.
//
// Not its job: mending anything, printing, and telling what a broker would make of
// damage. It opens files for reading only.
//
// Data in: a path. Data out: items, one after the other, each a kind with names and values,
// which is a line of text or a JSON object; among them findings, with file, position and rule.
//
// What our formats hold is shown as their parsers give it. Batches and records have the words of
// Kafka's own dump tool, in its order.
//
// Invariants:
//
//	I1  What the checkpoints name is checked against them; a file of its own only
//	    against itself.
//	I2  A finding names a place where bytes are not what was written, or cannot be read; the
//	    check goes on behind it. What a crash leaves (a torn last commit, files that nothing
//	    names yet) is a note. But that a topic was deleted only the metadata knows for sure: after a
//	    crash its files may be findings, with a note that says so.
package inspect

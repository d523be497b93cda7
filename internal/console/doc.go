// Package console is the broker's pages for people, on the admin listener (docs/CONSOLE.md).
//
// Not its job: knowing how to administer a cluster. It runs the commands of internal/cli in this process and shows
// their tables, so the command that a page names is the one that made it (docs/decisions/0037-console.md).
//
// Data in: an admin.Observer's figures, Kafka connections that need no listener, other brokers' consoles over the peer
// port. Data out: HTML, and the same HTML again as server-sent events.
//
// Invariants:
//
//	I1  Its Kafka connections are above ACLs, so only the roles read and admin get one, and on a guarded broker
//	    only admin sees messages.
//	I2  All markup comes from html/template; nothing is ever marked as safe.
//	I3  What a user types is a flag's value or an argument behind "--", never a flag or a command.
//	I4  Nothing runs while nobody looks; pages, streams, scans and actions at a time are bounded.
package console

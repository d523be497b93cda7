// Package peer is a core's connections to cores of other brokers: messages in order, and calls that are answered.
//
// Not its job: what the messages mean (engine/replica, engine), and finding and greeting a broker (raftmeta).
//
// Data in: sockets, completions, messages with extents of logs. Data out: ring operations, messages.
//
// Invariants:
//
//	I1  What arrives of a link is a beginning of what was sent. A broken link is never mended: another is dialled.
//	I2  Of two links that one core has dialled for one purpose, nothing of the older is taken after the newer came.
//	I3  Memory that an operation names is held until its completion, and the socket is closed after that.
//	I4  A link that is silent for Options.Silence is closed. Who has nothing to say sends pings.
//	I5  Large messages have a quarter of the core's memory together, or come one at a time: handlers copy them.
//
// A message, integers little-endian; the payload has checksums of its own:
//
//	CRC-32C u32 of the rest of this line | fields u32 | payload u32 | kind u8 | fields
//	payload
package peer

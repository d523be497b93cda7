// Package tlsbuf holds the encrypted bytes of a connection between its socket and its record layer, for clients
// (engine/conn) and for peers (engine/peer).
//
// Not its job: cryptography (internal/tlsio), ring operations, handshakes.
//
// Data in: counts of bytes received and sent; plaintext in pieces. Data out: memory to receive into and to send.
//
// Invariants:
//
//	I1  A buffer is held from the operation that names it until its last byte is opened or sent, and no longer.
//	I2  Nothing is received while something may be left to open, so TCP pushes back.
//	I3  Records leave in the order in which the record layer made them.
//	I4  Buffers above the smallest size stay within a part of the core's memory. They shrink as it fills, so that no
//	    connection waits for those of others.
package tlsbuf

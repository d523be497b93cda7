// Package stage is what a core knows of TLS: interfaces without I/O, which tlsio implements with crypto/tls and
// tlsio/fake implements for the simulator.
//
// Not its job: cryptography, buffers (engine/tlsbuf), sockets.
//
// Data in: bytes from a socket, plaintext. Data out: the same, the other way.
//
// Invariants:
//
//	I1  No method blocks, or keeps a slice that it was given.
//	I2  A Handshake or Records is used by one goroutine at a time.
package stage

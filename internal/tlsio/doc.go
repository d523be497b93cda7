// Package tlsio runs crypto/tls without sockets, so that cores need no goroutine for an established connection, and
// keeps the certificates of listeners up to date (docs/decisions/0033-tls.md).
//
// Not its job: buffers and ring operations (engine/tlsbuf), when a handshake runs (engine/conn), file formats
// (tlsio/keystore), chains (tlsio/trust), names of clients (tlsio/principal).
//
// Data in: Options and the files that they name; bytes. Data out: implementations of tlsio/stage; figures.
//
// Invariants:
//
//	I1  A handshake uses the material that was current at its first step. Of material that fails to load only
//	    revocations are taken.
//	I2  Ticket keys belong to one version of one listener's material: no session is resumed under another trust.
//	I3  The chain, revocation and the mapping to a principal are checked in every handshake, resumed ones too.
//	I4  What a client can make crypto/tls buffer or compute without sending data is bounded.
package tlsio

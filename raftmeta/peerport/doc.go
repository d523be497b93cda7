// Package peerport is the one port on which brokers talk to each other. Both ends of a connection prove that they
// know the cluster's secret, and say who they are and what the connection is for.
//
// Not its job: what is said after that.
//
// Invariants:
//
//	I1  Nothing of a hello is looked at before its proof is checked, and the secret is never sent.
//	I2  Not a byte is read beyond the greeting: the socket can be handed to a core. With TLS its record layer
//	    goes with it.
//	I3  With TLS the proofs cover the channel binding (RFC 9266): a trusted certificate is not enough to relay them.
//	I4  Strangers who say nothing keep no broker out: of too many greetings, the address that has most gives way.
//
// The greeting, integers big-endian:
//
//	both ends     "MRPP" | version u8 | nonce 32
//	who dials     length u16 | Hello as JSON | HMAC-SHA256 of role, both nonces and the JSON
//	who accepts   the same; or length 0: the proof was wrong
package peerport

// Package scram is the server's side of SCRAM (RFC 5802, RFC 7677) as Kafka has it: without SASLprep and without
// channel binding. docs/decisions/0034-sasl.md says why it is no library's.
//
// Not its job: connections, randomness, keeping credentials.
//
// Invariants:
//
//	I1  Keys are compared in constant time.
//	I2  A user that does not exist has a decoy: a credential that looks like most others and costs as much, is the
//	    same at every broker, and fits no password.
package scram

// Package oauth verifies the JSON Web Tokens of SASL OAUTHBEARER (KIP-768) against the keys of their issuer.
//
// Not its job: SASL (engine/sasl), getting tokens, cryptography (go-jose).
//
// Data in: a JWKS (RFC 7517) from a file or over HTTPS; tokens. Data out: a subject and an expiry.
//
// Invariants:
//
//	I1  No claim is read before the signature holds, by a public key of the set that is meant for its algorithm.
//	I2  Verify never waits for the network, and no token decides what is fetched.
//	I3  Errors have no part of a token.
//	I4  A set that cannot be fetched or read leaves the last one in force.
package oauth

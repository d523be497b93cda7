// Package trust judges the certificates that the other end of a TLS connection shows, for brokers and their tools.
//
// Not its job: revocation (tlsio), files (tlsio/keystore), names of clients (tlsio/principal).
//
// Data in: certificates and authorities. Data out: verified chains, or a *tls.CertificateVerificationError.
//
// Invariants:
//
//	I1  What is accepted, crypto/x509 has verified.
//	I2  No signature is checked with a key that does not lead to an authority. crypto/tls builds chains from the leaf
//	    up, where two certificates of a stranger can take a hundred checks on the slowest curve.
package trust

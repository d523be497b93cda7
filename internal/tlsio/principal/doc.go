// Package principal names the holder of a certificate as Kafka does, so that ACLs written for Kafka stay right.
//
// Not its job: verifying the certificate.
//
// Data in: a subject in DER; ssl.principal.mapping.rules (KIP-371). Data out: a name, without "User:".
package principal

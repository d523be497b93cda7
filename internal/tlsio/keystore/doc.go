// Package keystore reads keys, certificates and revocation lists from PEM, PKCS #12 and JKS. The format is recognized
// by content, as Java does it for the latter two.
//
// Not its job: deciding what is trusted or valid.
//
// Data in: files of the operator, PEM text of settings. Data out: types of crypto/tls and crypto/x509. Errors name
// the file, and contain neither its bytes nor a password.
package keystore

// Package pki makes certificates, revocation lists and tokens for tests and benchmarks. It panics where that fails.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Identity is a certificate with its key.
type Identity struct {
	Cert *x509.Certificate
	Key  crypto.Signer
}

// P256 makes a key.
func P256() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// RSA makes a key of 2048 bits.
func RSA() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) }

func template(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
}

// NewCA makes a root.
func NewCA(name string) *Identity {
	ca := &Identity{template(name), P256()}
	ca.Cert.IsCA, ca.Cert.KeyUsage = true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	return ca.sign(ca)
}

func (id *Identity) sign(draft *Identity) *Identity {
	der := must(x509.CreateCertificate(rand.Reader, draft.Cert, id.Cert, draft.Key.Public(), id.Key))
	return &Identity{must(x509.ParseCertificate(der)), draft.Key}
}

// Issue makes CN=name, for clients and for servers on loopback. Changes are made before it is signed.
func (id *Identity) Issue(name string, changes ...func(draft *Identity)) *Identity {
	c := template(name)
	c.DNSNames, c.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	c.KeyUsage = x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	draft := &Identity{c, P256()}
	for _, change := range changes {
		change(draft)
	}
	return id.sign(draft)
}

// Expired is a change for Issue.
func Expired(draft *Identity) { draft.Cert.NotAfter = time.Now().Add(-24 * time.Hour) }

func block(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// CertPEM is the certificate.
func (id *Identity) CertPEM() []byte { return block("CERTIFICATE", id.Cert.Raw) }

// KeyPEM is the key, as PKCS #8.
func (id *Identity) KeyPEM() []byte {
	return block("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(id.Key)))
}

// PEM is both, as in a key store.
func (id *Identity) PEM() []byte { return append(id.KeyPEM(), id.CertPEM()...) }

// TLS is both, for crypto/tls.
func (id *Identity) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{id.Cert.Raw}, PrivateKey: id.Key, Leaf: id.Cert}
}

// Pool trusts this certificate alone.
func (id *Identity) Pool() *x509.CertPool {
	p := x509.NewCertPool()
	p.AddCert(id.Cert)
	return p
}

// CRL is a revocation list in PEM.
func (id *Identity) CRL(revoked ...*Identity) []byte {
	now := time.Now()
	list := &x509.RevocationList{Number: big.NewInt(now.UnixNano()), ThisUpdate: now, NextUpdate: now.AddDate(0, 0, 1)}
	for _, r := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: r.Cert.SerialNumber, RevocationTime: now})
	}
	return block("X509 CRL", must(x509.CreateRevocationList(rand.Reader, list, id.Cert, id.Key)))
}

// Write makes a file that only its owner can read, and returns its path.
func Write(dir, name string, content []byte) string {
	path := filepath.Join(dir, name)
	return must(path, os.WriteFile(path, content, 0o600))
}

// Issuer signs JSON Web Tokens (RFC 7519) with RS256, by other code than that which verifies them.
type Issuer struct {
	Name, Audience, KeyID string
	Key                   *rsa.PrivateKey
}

// NewIssuer makes one with a key of its own.
func NewIssuer() *Issuer { return &Issuer{"https://issuer.example", "kafka", "one", RSA()} }

var encode = base64.RawURLEncoding.EncodeToString

// JWKS is the public key as a set (RFC 7517).
func (i *Issuer) JWKS() []byte {
	return must(json.Marshal(map[string]any{"keys": []any{map[string]string{"kty": "RSA", "use": "sig", "alg": "RS256",
		"kid": i.KeyID, "n": encode(i.Key.N.Bytes()), "e": encode(big.NewInt(int64(i.Key.E)).Bytes())}}}))
}

// Token is a good one.
func (i *Issuer) Token(subject string, life time.Duration) string {
	return i.Sign(map[string]any{"iss": i.Name, "aud": i.Audience, "sub": subject, "iat": time.Now().Unix(),
		"exp": time.Now().Add(life).Unix()})
}

// Sign makes a token of any claims.
func (i *Issuer) Sign(claims map[string]any) string {
	header := map[string]string{"alg": "RS256", "typ": "JWT", "kid": i.KeyID}
	text := encode(must(json.Marshal(header))) + "." + encode(must(json.Marshal(claims)))
	sum := sha256.Sum256([]byte(text))
	return text + "." + encode(must(rsa.SignPKCS1v15(nil, i.Key, crypto.SHA256, sum[:])))
}

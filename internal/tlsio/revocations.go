package tlsio

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
)

// revocations are one version of a listener's CRLs. They are loaded apart from its material, so that a bad key store
// does not keep a revoked client in.
type revocations struct {
	sum     [sha256.Size]byte // of the files
	serials map[serial]bool
	expires expiries
}

// serial identifies a certificate (RFC 5280, 4.1.2.2).
type serial struct{ issuer, number string }

// loadRevocations does not check signatures: the file is the operator's, as the trust store is, and it can only refuse.
func (s *Server) loadRevocations() (changed bool, err error) {
	sum := sha256.New()
	store, err := s.o.CRLs.Read(sum)
	if err != nil {
		return false, err
	}
	r, old := &revocations{serials: map[serial]bool{}, expires: expiries{}}, s.revoked.Load()
	if sum.Sum(r.sum[:0]); old != nil && r.sum == old.sum {
		return false, nil
	}
	lists, err := store.CRLs()
	if err != nil {
		return false, fmt.Errorf("revocation lists: %w", err)
	}
	for _, l := range lists {
		r.expires.note("crl", l.NextUpdate)
		issuer := l.Issuer.String()
		for _, e := range l.RevokedCertificateEntries {
			r.serials[serial{issuer, e.SerialNumber.String()}] = true
		}
	}
	s.revoked.Store(r)
	return true, nil
}

// check refuses verified chains that have a revoked certificate.
func (r *revocations) check(chains [][]*x509.Certificate) error {
	for _, c := range slices.Concat(chains...) {
		if len(r.serials) > 0 && r.serials[serial{c.Issuer.String(), c.SerialNumber.String()}] {
			return &tls.CertificateVerificationError{
				UnverifiedCertificates: chains[0], Err: fmt.Errorf("certificate %X is revoked", c.SerialNumber),
			}
		}
	}
	return nil
}

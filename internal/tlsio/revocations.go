package tlsio

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"

	"millrace/internal/tlsio/keystore"
)

// serials are certificates that are revoked.
type serials map[serial]bool

// serial identifies a certificate (RFC 5280, 4.1.2.2).
type serial struct{ issuer, number string }

// setCRLs does not check signatures: the file is the operator's, as the trust store is, and it can only refuse.
func (m *material) setCRLs(store *keystore.Store) error {
	lists, err := store.CRLs()
	if err != nil {
		return fmt.Errorf("revocation lists: %w", err)
	}
	for _, l := range lists {
		m.expires.note("crl", l.NextUpdate)
	}
	m.revoked.Store(serials{}.with(lists))
	return nil
}

// revokeAnyway adds the present lists to material that could not be replaced. Its own stay, as its authorities do.
func (s *Server) revokeAnyway(m *material) {
	for _, name := range s.o.CRLs.Files { // each by itself, since one of them may be what has failed
		if store, err := (keystore.Source{Files: []string{name}}).Read(sha256.New()); err == nil {
			lists, _ := store.CRLs()
			m.revoked.Store(m.revoked.Load().with(lists))
		}
	}
}

func (r serials) with(lists []*x509.RevocationList) *serials {
	all := maps.Clone(r)
	for _, l := range lists {
		issuer := l.Issuer.String()
		for _, e := range l.RevokedCertificateEntries {
			all[serial{issuer, e.SerialNumber.String()}] = true
		}
	}
	return &all
}

// check refuses verified chains that have a revoked certificate.
func (r serials) check(chains [][]*x509.Certificate) error {
	for _, c := range slices.Concat(chains...) {
		if len(r) > 0 && r[serial{c.Issuer.String(), c.SerialNumber.String()}] {
			return &tls.CertificateVerificationError{
				UnverifiedCertificates: chains[0], Err: fmt.Errorf("certificate %X is revoked", c.SerialNumber),
			}
		}
	}
	return nil
}

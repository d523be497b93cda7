package tlsio

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
)

// material is one version of a listener's keys, authorities and revocations.
type material struct {
	config  *tls.Config
	sum     [sha256.Size]byte // of the files
	revoked map[serial]bool
	expires map[string]time.Time // see status.TLS

	tickets [][32]byte // the newest first; these two are guarded by Server.mu
	rotated time.Time
}

// serial identifies a certificate (RFC 5280, 4.1.2.2).
type serial struct{ issuer, number string }

const (
	ticketPeriod = 12 * time.Hour
	ticketKeys   = 3
)

// load reads the files. It returns old if they have not changed. Contents are compared, since times of modification
// survive a copy and do not follow a symbolic link that is swapped.
func (s *Server) load(old *material) (*material, error) {
	sum := sha256.New()
	keys, errKeys := s.o.Keys.Read(sum)
	trust, errTrust := s.o.Trust.Read(sum)
	crls, errCRLs := s.o.CRLs.Read(sum)
	config, err := s.o.config()
	if err = cmp.Or(err, errKeys, errTrust, errCRLs); err != nil {
		return nil, err
	}
	m := &material{config: config, revoked: map[serial]bool{}, expires: map[string]time.Time{}}
	if sum.Sum(m.sum[:0]); old != nil && m.sum == old.sum {
		return old, nil
	}
	config.VerifyConnection = func(state tls.ConnectionState) error { return s.verify(m, &state) }
	return m, cmp.Or(m.setKeys(keys), m.setTrust(trust), m.setCRLs(crls))
}

func (m *material) setKeys(store *keystore.Store) (err error) {
	if m.config.Certificates, err = store.Chains(); err != nil {
		return fmt.Errorf("key store: %w", err)
	}
	for _, chain := range m.config.Certificates {
		for _, der := range chain.Certificate {
			c, _ := x509.ParseCertificate(der) // it was parsed before
			m.noteExpiry("certificate", c.NotAfter)
		}
	}
	return nil
}

func (m *material) setTrust(store *keystore.Store) error {
	list, err := store.Certificates()
	if err != nil {
		return fmt.Errorf("trust store: %w", err)
	}
	m.config.ClientCAs = poolOf(list) // never nil, which would mean the system's
	for _, c := range list {
		m.noteExpiry("authority", c.NotAfter)
	}
	return nil
}

// setCRLs does not check signatures: the file is the operator's, as the trust store is, and it can only refuse.
func (m *material) setCRLs(store *keystore.Store) error {
	lists, err := store.CRLs()
	if err != nil {
		return fmt.Errorf("revocation lists: %w", err)
	}
	for _, l := range lists {
		m.noteExpiry("crl", l.NextUpdate)
		issuer := l.Issuer.String()
		for _, e := range l.RevokedCertificateEntries {
			m.revoked[serial{issuer, e.SerialNumber.String()}] = true
		}
	}
	return nil
}

func (m *material) noteExpiry(kind string, at time.Time) {
	if first, known := m.expires[kind]; !at.IsZero() && (!known || at.Before(first)) {
		m.expires[kind] = at
	}
}

func poolOf(list []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}

// rotate makes a new ticket key when it is time (I2).
func (m *material) rotate(now time.Time) {
	if now.Sub(m.rotated) >= ticketPeriod {
		m.tickets, m.rotated = append(make([][32]byte, 1), m.tickets[:min(len(m.tickets), ticketKeys-1)]...), now
		_, _ = rand.Read(m.tickets[0][:]) // never fails, says its documentation
	}
	m.config.SetSessionTicketKeys(m.tickets)
}

// verify is I3. It also enforces the suites of TLS 1.3, among which crypto/tls chooses by itself.
func (s *Server) verify(m *material, state *tls.ConnectionState) error {
	if !slices.Contains(m.config.CipherSuites, state.CipherSuite) {
		return fmt.Errorf("tls: %s is not in ssl.cipher.suites", tls.CipherSuiteName(state.CipherSuite))
	}
	for _, c := range slices.Concat(state.VerifiedChains...) {
		if len(m.revoked) > 0 && m.revoked[serial{c.Issuer.String(), c.SerialNumber.String()}] {
			return &tls.CertificateVerificationError{
				UnverifiedCertificates: state.PeerCertificates,
				Err:                    fmt.Errorf("certificate %X is revoked", c.SerialNumber),
			}
		}
	}
	_, err := s.principal(state.PeerCertificates)
	return err
}

func (s *Server) principal(chain []*x509.Certificate) (string, error) {
	if len(chain) == 0 || s.o.Rules == nil {
		return "", nil
	}
	dn, err := principal.DN(chain[0].RawSubject)
	if err != nil {
		return "", err
	}
	name, ok := s.o.Rules.Map(dn)
	if !ok {
		return "", fmt.Errorf("tls: none of ssl.principal.mapping.rules applies to %q", dn)
	}
	return "User:" + name, nil
}

// succeeds checks that clients which accepted the old certificates will accept the new ones (KIP-978).
func (s *Server) succeeds(m, old *material) error {
	subjects, hosts := m.names()
	oldSubjects, oldHosts := old.names()
	lost := func(now, before []string) bool {
		return slices.ContainsFunc(before, func(name string) bool { return !slices.Contains(now, name) })
	}
	switch {
	case !s.o.AllowDNChanges && lost(subjects, oldSubjects):
		return errors.New("the certificate has another subject, and ssl.allow.dn.changes is false")
	case !s.o.AllowSANChanges && lost(hosts, oldHosts):
		return errors.New("the certificate has lost an alternative name, and ssl.allow.san.changes is false")
	}
	return nil
}

func (m *material) names() (subjects, hosts []string) {
	for _, c := range m.config.Certificates {
		subjects, hosts = append(subjects, c.Leaf.Subject.String()), append(hosts, c.Leaf.DNSNames...)
		for _, ip := range c.Leaf.IPAddresses {
			hosts = append(hosts, ip.String())
		}
	}
	return subjects, hosts
}

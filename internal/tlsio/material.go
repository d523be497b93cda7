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
	"sync/atomic"
	"time"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
	"millrace/internal/tlsio/trust"
)

// material is one version of a listener's keys, authorities and revocations.
type material struct {
	config  *tls.Config
	sum     [sha256.Size]byte // of the files
	revoked atomic.Pointer[serials]
	expires expiries

	tickets [][32]byte // the newest first; these two are guarded by Server.mu
	rotated time.Time
}

// expiries are the first of each kind: see status.TLS.
type expiries map[string]time.Time

const (
	ticketPeriod = 12 * time.Hour
	ticketKeys   = 3
)

// load reads the files. It returns old if they have not changed. Contents are compared, since times of modification
// survive a copy and do not follow a symbolic link that is swapped.
func (s *Server) load(old *material) (*material, error) {
	sum := sha256.New()
	keys, errKeys := s.o.Keys.Read(sum)
	roots, errTrust := s.o.Trust.Read(sum)
	crls, errCRLs := s.o.CRLs.Read(sum)
	config, err := s.o.config()
	if err = cmp.Or(err, errKeys, errTrust, errCRLs); err != nil {
		return nil, err
	}
	m := &material{config: config, expires: expiries{}}
	if sum.Sum(m.sum[:0]); old != nil && m.sum == old.sum && s.Failure() == "" { // else see revokeAnyway
		return old, nil
	}
	config.VerifyConnection = func(state tls.ConnectionState) error { return s.verify(m, &state) }
	return m, cmp.Or(m.setKeys(keys), m.setTrust(roots), m.setCRLs(crls))
}

func (m *material) setKeys(store *keystore.Store) (err error) {
	if m.config.Certificates, err = store.Chains(); err != nil {
		return fmt.Errorf("key store: %w", err)
	}
	for _, chain := range m.config.Certificates {
		for _, c := range parsed(chain) {
			m.expires.note("certificate", c.NotAfter)
		}
	}
	return nil
}

func parsed(chain tls.Certificate) []*x509.Certificate {
	list, _ := x509.ParseCertificates(slices.Concat(chain.Certificate...)) // they were parsed before
	return list
}

func (m *material) setTrust(store *keystore.Store) error {
	list, err := store.Certificates()
	if err != nil {
		return fmt.Errorf("trust store: %w", err)
	}
	m.config.ClientCAs = x509.NewCertPool() // never nil, which would mean the system's
	for _, c := range list {
		m.config.ClientCAs.AddCert(c)
		m.expires.note("authority", c.NotAfter)
	}
	return nil
}

func (e expiries) note(kind string, at time.Time) {
	if first, known := e[kind]; !at.IsZero() && (!known || at.Before(first)) {
		e[kind] = at
	}
}

// rotate makes a new ticket key when it is time (I2).
func (m *material) rotate(now time.Time) {
	if now.Sub(m.rotated) >= ticketPeriod {
		m.tickets, m.rotated = append(make([][32]byte, 1), m.tickets[:min(len(m.tickets), ticketKeys-1)]...), now
		_, _ = rand.Read(m.tickets[0][:]) // never fails, says its documentation
	}
	m.config.SetSessionTicketKeys(m.tickets)
}

// verify is I3, for a client. It also enforces the suites of TLS 1.3, among which crypto/tls chooses by itself.
func (s *Server) verify(m *material, state *tls.ConnectionState) error {
	if !slices.Contains(m.config.CipherSuites, state.CipherSuite) {
		return fmt.Errorf("tls: %s is not in ssl.cipher.suites", tls.CipherSuiteName(state.CipherSuite))
	}
	if len(state.PeerCertificates) == 0 { // crypto/tls has seen to it that none is required
		return nil
	}
	chains, err := trust.Chains(state.PeerCertificates, m.config.ClientCAs, x509.ExtKeyUsageClientAuth)
	if err = cmp.Or(err, m.revoked.Load().check(chains)); err == nil {
		_, err = s.principal(state.PeerCertificates)
	}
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
	if m == old {
		return nil
	}
	if err := s.usable(m); err != nil && s.usable(old) == nil {
		return err
	}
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

// usable says why the certificates would be refused. Other brokers are taken to trust what this one does.
func (s *Server) usable(m *material) error {
	for _, chain := range m.config.Certificates {
		if now, c := time.Now(), chain.Leaf; now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return fmt.Errorf("the certificate is valid only from %v to %v", c.NotBefore, c.NotAfter)
		}
	}
	if !s.o.Peers || len(m.config.Certificates) == 0 {
		return nil
	}
	chain := parsed(m.config.Certificates[0])
	if _, err := trust.Server(chain, m.config.ClientCAs, ""); err != nil {
		// Not err's words, which may have the time in them: each new text is logged.
		return errors.New("other brokers would refuse the certificate: no valid chain leads to the trust store")
	}
	if s.o.ClientAuth == tls.NoClientCert {
		return nil
	}
	if _, err := trust.Chains(chain, m.config.ClientCAs, x509.ExtKeyUsageClientAuth); err != nil {
		return errors.New("other brokers would refuse the certificate: ssl.client.auth needs the usage clientAuth")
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

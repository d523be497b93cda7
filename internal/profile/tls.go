package profile

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strings"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/trust"
)

func (s Settings) tlsConfig() (c *tls.Config, err error) {
	c = &tls.Config{ServerName: s["tls-server-name"], InsecureSkipVerify: s["tls-insecure"] == "true"}
	if c.MinVersion, c.MaxVersion, err = versions(s["ssl.enabled.protocols"]); err != nil {
		return nil, err
	}
	if s.hasAny("tls-ca", "ssl.truststore.certificates") {
		c.RootCAs = x509.NewCertPool()
		if err := s.addTrusted(c.RootCAs); err != nil {
			return nil, err
		}
	}
	if s[hostCheck] == "none" {
		verifyAs(c, "")
	}
	chains, err := decode(keystore.Source{
		Files: s.values("tls-cert", "tls-key"), PEM: s["ssl.keystore.certificate.chain"] + s["ssl.keystore.key"],
		Password: s["ssl.keystore.password"], KeyPassword: s["ssl.key.password"],
	}, (*keystore.Store).Chains)
	if err != nil {
		return nil, problem("tls-cert", "%v", err)
	}
	if len(chains) > 0 {
		// One is sent even if none fits, lest the client be anonymous without knowing.
		c.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			fits := func(c tls.Certificate) bool { return asked.SupportsCertificate(&c) == nil }
			return &chains[max(0, slices.IndexFunc(chains, fits))], nil
		}
	}
	return c, nil
}

func (s Settings) values(names ...string) (list []string) {
	for _, name := range names {
		if s[name] != "" {
			list = append(list, s[name])
		}
	}
	return list
}

func decode[T any](from keystore.Source, what func(*keystore.Store) ([]T, error)) ([]T, error) {
	store, err := from.Read(sha256.New())
	if err != nil {
		return nil, err
	}
	return what(store)
}

func (s Settings) addTrusted(pool *x509.CertPool) error {
	certs, err := decode(keystore.Source{
		Files: s.values("tls-ca"), PEM: s["ssl.truststore.certificates"], Password: s["ssl.truststore.password"],
	}, (*keystore.Store).Certificates)
	if err != nil {
		return problem("tls-ca", "%v", err)
	}
	for _, c := range certs {
		pool.AddCert(c)
	}
	return nil
}

// versions reads ssl.enabled.protocols; old lists name versions before 1.2 too, which are left aside.
func versions(list string) (least, most uint16, err error) {
	switch v12, v13 := strings.Contains(list, "TLSv1.2"), strings.Contains(list, "TLSv1.3"); {
	case list == "", v12 && v13:
		return tls.VersionTLS12, tls.VersionTLS13, nil
	case v12:
		return tls.VersionTLS12, tls.VersionTLS12, nil
	case v13:
		return tls.VersionTLS13, tls.VersionTLS13, nil
	}
	return 0, 0, problem("ssl.enabled.protocols", "want TLSv1.2, TLSv1.3 or both")
}

// tlsFor is for the broker at addr.
func (p *Profile) tlsFor(addr string) *tls.Config {
	host, _, _ := net.SplitHostPort(addr)
	c := p.tls.Clone()
	c.ServerName = cmp.Or(c.ServerName, host, "localhost") // which is what ":9092" dials
	verifyAs(c, c.ServerName)
	return c
}

// verifyAs has a server's certificate checked as Kafka's tools do, unless that is settled; host "": but for its name.
func verifyAs(c *tls.Config, host string) {
	if c.InsecureSkipVerify {
		return
	}
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		_, err := trust.Server(state.PeerCertificates, c.RootCAs, host)
		return err
	}
}

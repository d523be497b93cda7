package tlsio

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
)

// Options are the ssl.* settings of one listener.
type Options struct {
	Name              string // of the listener
	Keys, Trust, CRLs keystore.Source
	ClientAuth        tls.ClientAuthType
	Rules             principal.Rules // nil: certificates name nobody
	Protocols         []string        // ssl.enabled.protocols; none: TLSv1.2 and TLSv1.3
	Suites            []string        // ssl.cipher.suites; none: all that are served

	AllowDNChanges, AllowSANChanges bool // by a reload (KIP-978)
	Peers                           bool // it is for Secure: TLS 1.3 whatever Protocols and Suites say, and no tickets
	AnyHost                         bool // ssl.endpoint.identification.algorithm is empty
}

// The suites that are served: forward secrecy and AEAD only. stage.Overhead relies on the latter.
var (
	suites13 = []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256}
	suites12 = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
)

// allowed are those suites of a protocol that the options leave. Both lists permit, they do not demand: what else
// they name is passed over.
func (o *Options) allowed(protocol string, suites []uint16) []uint16 {
	if len(o.Protocols) > 0 && !slices.Contains(o.Protocols, protocol) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(suites), func(id uint16) bool {
		return len(o.Suites) > 0 && !slices.Contains(o.Suites, tls.CipherSuiteName(id))
	})
}

// config has what does not come from files.
func (o *Options) config() (*tls.Config, error) {
	of12, of13 := o.allowed("TLSv1.2", suites12), o.allowed("TLSv1.3", suites13)
	if o.Peers {
		of12, of13 = nil, suites13
	}
	c := &tls.Config{
		MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, CipherSuites: slices.Concat(of12, of13),
		ClientAuth: unverified(o.ClientAuth), DynamicRecordSizingDisabled: true, SessionTicketsDisabled: o.Peers,
	}
	switch {
	case len(c.CipherSuites) == 0:
		return nil, errors.New("ssl.enabled.protocols and ssl.cipher.suites leave nothing of what is served: " +
			"TLSv1.3, and TLSv1.2 with ECDHE and AES-GCM or ChaCha20")
	case len(of13) == 0:
		c.MaxVersion = tls.VersionTLS12
	case of13[0] != suites13[0]:
		return nil, fmt.Errorf("ssl.cipher.suites: TLS 1.3 cannot be served without %s: add it, or name suites of "+
			"TLS 1.2 only", tls.CipherSuiteName(suites13[0]))
	case len(of12) == 0:
		c.MinVersion = tls.VersionTLS13
	}
	return c, nil
}

// unverified has crypto/tls ask for a certificate and for the proof of its key, but leave its chain to Server.verify.
func unverified(auth tls.ClientAuthType) tls.ClientAuthType {
	switch auth {
	case tls.RequireAndVerifyClientCert:
		return tls.RequireAnyClientCert
	case tls.VerifyClientCertIfGiven:
		return tls.RequestClientCert
	}
	return auth
}

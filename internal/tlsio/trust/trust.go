package trust

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// shownMost is Java's jdk.tls.maxCertificateChainLength.
const shownMost = 10

// Chains leads from the first of the shown certificates, which are one or more, to roots; nil: the system's.
func Chains(shown []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	if len(shown) > shownMost {
		return nil, refusal(shown, fmt.Errorf("%d certificates are more than %d", len(shown), shownMost))
	}
	o := x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	var invalid error // says more than that the leaf's authority is unknown
	rest := slices.Clone(shown[1:])
	slices.Reverse(rest) // one round will do for the usual order
	for before := 0; len(rest) != before; {
		before = len(rest)
		rest = slices.DeleteFunc(rest, func(c *x509.Certificate) bool {
			_, err := c.Verify(o)
			if err == nil {
				o.Intermediates.AddCert(c)
			} else if _, is := errors.AsType[x509.CertificateInvalidError](err); is {
				invalid = err
			}
			return err == nil
		})
	}
	o.KeyUsages[0] = usage
	chains, err := shown[0].Verify(o)
	if err != nil {
		return nil, refusal(shown, cmp.Or(invalid, err))
	}
	return chains, nil
}

// Server is Chains for a server that was dialled as host; "": any. As in Java and OpenSSL, the common name counts
// where a certificate has no DNS names (RFC 6125, 6.4.4), as those that keytool makes by default.
func Server(shown []*x509.Certificate, roots *x509.CertPool, host string) ([][]*x509.Certificate, error) {
	chains, err := Chains(shown, roots, x509.ExtKeyUsageServerAuth)
	if err != nil || host == "" {
		return chains, err
	}
	leaf := shown[0]
	err = leaf.VerifyHostname(host)
	if err != nil && len(leaf.DNSNames) == 0 && !slices.ContainsFunc(slices.Concat(chains...), constrainsNames) {
		named := *leaf
		named.DNSNames = []string{leaf.Subject.CommonName}
		err = named.VerifyHostname(host)
	}
	if err != nil {
		return nil, refusal(shown, err)
	}
	return chains, nil
}

// constrainsNames: crypto/x509 does not hold a common name against such constraints.
func constrainsNames(c *x509.Certificate) bool {
	return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
}

func refusal(shown []*x509.Certificate, err error) error {
	return &tls.CertificateVerificationError{UnverifiedCertificates: shown, Err: err}
}

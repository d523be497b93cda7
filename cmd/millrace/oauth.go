package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"millrace/engine/sasl"
	"millrace/internal/cli"
	"millrace/internal/jaas"
	"millrace/internal/mutant"
	"millrace/internal/oauth"
)

const (
	bearerPrefix = "sasl.oauthbearer."
	setJWKS      = bearerPrefix + "jwks.endpoint.url"
	setIssuer    = bearerPrefix + "expected.issuer"
	setAudience  = bearerPrefix + "expected.audience"
)

// bearer reads what a listener asks of tokens. of gives the name under which it has a setting.
func (s settings) bearer(o *options, l *sasl.Listener, of func(string) string, m jaas.Module, insecure bool) error {
	for _, name := range []string{setJWKS, setIssuer, setAudience} {
		if len(s.commaList(of(name))) == 0 && !mutant.AnyIssuer {
			return cli.Usage("OAUTHBEARER needs %s: without it tokens would pass that were never meant for this "+
				"cluster. Unsigned tokens are never taken", of(name))
		}
	}
	reach, err := s.reach(of(setJAAS), m)
	if err != nil {
		return err
	}
	reach.HTTP = insecure
	keys := &oauth.Keys{Refresh: time.Hour, Retry: 100 * time.Millisecond, RetryMax: 10 * time.Second}
	if keys.Source, err = oauth.NewSource(s.text(of(setJWKS), ""), reach); err != nil {
		return cli.Usage("%s (%s): %v", of(setJWKS), s[of(setJWKS)].origin, err)
	}
	skew := 30
	err = cmp.Or(number(s, of(bearerPrefix+"clock.skew.seconds"), &skew, 0, 86_400),
		s.span(of(bearerPrefix+"jwks.endpoint.refresh.ms"), &keys.Refresh, 1),
		s.span(of(bearerPrefix+"jwks.endpoint.retry.backoff.ms"), &keys.Retry, 1),
		s.span(of(bearerPrefix+"jwks.endpoint.retry.backoff.max.ms"), &keys.RetryMax, 0))
	v := &oauth.Verifier{Keys: keys, Issuer: s.text(of(setIssuer), ""), Audiences: s.commaList(of(setAudience)),
		SubjectClaim: cmp.Or(s.text(of(bearerPrefix+"sub.claim.name"), ""), "sub"),
		Skew:         time.Duration(skew) * time.Second}
	l.Verify, o.issuers = v.Verify, append(o.issuers, keys)
	return err
}

// reach is where keys may be fetched from. As in Kafka, whom to trust there is an option of the login module.
func (s settings) reach(setting string, m jaas.Module) (r oauth.Reach, err error) {
	for _, text := range s.commaList(setNetworks) {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return r, s.refuse(setNetworks, "want networks such as 10.1.0.0/16 or 127.0.0.1/32")
		}
		r.Networks = append(r.Networks, network)
	}
	file, text := string(m.Options["ssl.truststore.location"]), string(m.Options["ssl.truststore.certificates"])
	if file == "" && text == "" {
		r.Roots = systemRoots
		return r, nil
	}
	r.Roots = func() (*x509.CertPool, error) { return namedRoots(file, text) }
	if _, err := r.Roots(); err != nil {
		return r, s.refuse(setting, "%v", err)
	}
	return r, nil
}

// systemRoots fails where there are none, as in an image that has only the binary.
func systemRoots() (*x509.CertPool, error) {
	roots, err := x509.SystemCertPool()
	if err == nil && roots.Equal(x509.NewCertPool()) {
		err = errors.New("this system trusts no authority: mount a bundle at /etc/ssl/certs/ca-certificates.crt, " +
			"or give the login module an ssl.truststore.location")
	}
	return roots, err
}

// namedRoots are those of a PEM file and of PEM text; either may be "".
func namedRoots(file, text string) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if text != "" && !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, errors.New("its ssl.truststore.certificates are no PEM certificates")
	}
	if file != "" {
		if pem, err := os.ReadFile(file); err != nil || !roots.AppendCertsFromPEM(pem) {
			return nil, errors.New("its ssl.truststore.location is no readable file of PEM certificates")
		}
	}
	return roots, nil
}

// fetchKeys gets the keys of all issuers, and keeps them fresh for as long as the process runs.
func (r *runner) fetchKeys() error {
	for _, keys := range r.issuers {
		if err := keys.Start(context.Background(), r.log); err != nil {
			return fmt.Errorf("%s=%s: %v", setJWKS, keys.Source, err) // not wrapped: it is not about the data directory
		}
	}
	return nil
}

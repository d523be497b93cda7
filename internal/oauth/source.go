package oauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"syscall"
	"time"

	"millrace/internal/mutant"
)

// NetworksSetting is the name of Reach.Networks among the broker's settings.
const NetworksSetting = "sasl.oauthbearer.jwks.allowed.networks"

const (
	sourceMax     = 1 << 20
	sourceTimeout = 10 * time.Second
)

var (
	errUnreachable = errors.New("cannot be fetched")
	errInternal    = errors.New("not a public address: allow it with " + NetworksSetting)
)

// Reach is where keys may come from.
type Reach struct {
	Networks []netip.Prefix                 // beside public addresses
	Roots    func() (*x509.CertPool, error) // asked at each fetch over HTTPS, for authorities are replaced
	HTTP     bool                           // also without TLS
}

// Source is the place of a JWKS.
type Source struct {
	url   *url.URL
	reach Reach
}

// NewSource checks a URL; errors do not repeat it. Fetches take no proxy and follow no redirect.
func NewSource(text string, r Reach) (*Source, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.User != nil:
		return nil, errors.New("want a URL, without a user or a password")
	case u.Scheme == "file" && u.Host == "" && u.Path != "":
		return &Source{url: u}, nil
	case u.Host == "" || u.Scheme != "https" && (u.Scheme != "http" || !r.HTTP):
		return nil, errors.New("want https://HOST/PATH or file:///PATH; http:// needs allow.insecure=true")
	}
	return &Source{u, r}, nil
}

// client is for one fetch.
func (s *Source) client() (_ *http.Client, err error) {
	var trust tls.Config
	if s.url.Scheme == "https" {
		trust.RootCAs, err = s.reach.Roots()
	}
	return &http.Client{
		Timeout:       sourceTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: (&net.Dialer{Control: s.reach.allow}).DialContext, TLSClientConfig: &trust,
			TLSHandshakeTimeout: sourceTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
		},
	}, err
}

func (s *Source) isFile() bool { return s.url.Scheme == "file" }

// String leaves out the query, where a key of an API may be.
func (s *Source) String() string { return s.url.Scheme + "://" + s.url.Host + s.url.Path }

// inward are networks that netip calls global, but that lead inside: this network, shared address space, protocol
// assignments, and IPv4 by way of IPv6.
var inward = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("64:ff9b::/32"), netip.MustParsePrefix("2002::/16"),
}

// allow judges the address that is about to be dialled, so that DNS cannot say one thing and then another.
func (r Reach) allow(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := to.Addr().Unmap().WithZone("")
	has := func(p netip.Prefix) bool { return p.Contains(ip) }
	public := ip.IsGlobalUnicast() && !ip.IsPrivate() && !slices.ContainsFunc(inward, has)
	if !public && !slices.ContainsFunc(r.Networks, has) && !mutant.DialAnywhere {
		return errInternal
	}
	return nil
}

func (s *Source) read(ctx context.Context) ([]byte, error) {
	body, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, sourceMax+1))
	if len(text) > sourceMax {
		return nil, errors.New("larger than 1 MiB")
	}
	return text, err
}

func (s *Source) open(ctx context.Context) (io.ReadCloser, error) {
	if s.isFile() {
		return os.Open(s.url.Path)
	}
	client, err := s.client()
	if err != nil {
		return nil, err
	}
	req := &http.Request{URL: s.url, Header: http.Header{"Accept": {"application/jwk-set+json, application/json"}}}
	resp, err := client.Do(req.WithContext(ctx))
	switch cause := errors.Unwrap(err); { // without the URL
	case errors.Is(cause, errInternal):
		return nil, cause
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errUnreachable, cause)
	case resp.StatusCode != http.StatusOK:
		_ = resp.Body.Close()
		return nil, fmt.Errorf("%w: HTTP status %d", errUnreachable, resp.StatusCode)
	}
	return resp.Body, nil
}

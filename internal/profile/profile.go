package profile

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Profile is settings that were checked, with their certificates read. It is safe for concurrent use.
type Profile struct {
	Brokers []string
	Admin   string // HOST:PORT or a URL

	settings  Settings
	encrypted bool // to brokers; the admin server's address says it for itself
	tls       *tls.Config
	sasl      sasl.Mechanism // nil: no login
}

// Brokers are those that the settings name, perhaps none.
func (s Settings) Brokers() []string {
	return strings.Fields(strings.ReplaceAll(s["brokers"], ",", " "))
}

// Encrypted says whether connections to brokers use TLS.
func (s Settings) Encrypted() bool {
	if s["tls"] != "" {
		return s["tls"] == "true"
	}
	for name, v := range s {
		ofTLS := strings.HasPrefix(name, "tls-") || strings.HasPrefix(name, "ssl.")
		if ofTLS && v != "false" && find(name).Kind != "secret" {
			return true
		}
	}
	return false
}

// Open checks the settings and reads the files that they name. An error is a *Problem.
func (s Settings) Open() (p *Profile, err error) {
	p = &Profile{Brokers: s.Brokers(), Admin: cmp.Or(s["admin"], defaultAdmin), settings: s, encrypted: s.Encrypted()}
	if len(p.Brokers) == 0 {
		p.Brokers = []string{defaultBroker}
	}
	if p.tls, err = s.tlsConfig(); err != nil {
		return nil, err
	}
	if p.sasl, err = s.mechanism(); err != nil {
		return nil, err
	}
	return p, nil
}

// secret is a setting's value, or else what is in the file of NAME-file now.
func (s Settings) secret(name string) (string, error) {
	if s[name] != "" || s[name+"-file"] == "" {
		return s[name], nil
	}
	text, err := os.ReadFile(s[name+"-file"])
	if err != nil {
		return "", problem(name+"-file", "%v", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// Encrypted says whether connections to brokers use TLS.
func (p *Profile) Encrypted() bool { return p.encrypted }

// Authenticates says whether they log in by SASL.
func (p *Profile) Authenticates() bool { return p.sasl != nil }

// ClientOptions make franz-go connect so, within a time for TCP and TLS. They do not name brokers.
func (p *Profile) ClientOptions(timeout time.Duration) []kgo.Opt {
	opts := []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		tcp := &net.Dialer{Timeout: timeout}
		if p.encrypted {
			return (&tls.Dialer{NetDialer: tcp, Config: p.tlsFor(addr)}).DialContext(ctx, network, addr)
		}
		return tcp.DialContext(ctx, network, addr)
	})}
	if p.sasl != nil {
		opts = append(opts, kgo.SASL(p.sasl))
	}
	return opts
}

// AdminURL is an admin server's address as a URL without a path.
func AdminURL(addr string) string {
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	return strings.TrimSuffix(addr, "/")
}

// HTTP is a new client for admin servers, with the profile's certificates and token.
func (p *Profile) HTTP() *http.Client {
	return httpClient(bearer{p.settings, transport(p.tls.Clone())})
}

func transport(c *tls.Config) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = c
	return t
}

// httpClient follows no redirection, which would take credentials elsewhere.
func httpClient(t http.RoundTripper) *http.Client {
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: t, CheckRedirect: stay}
}

type bearer struct {
	settings Settings
	next     http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	token, err := b.settings.secret("admin-token")
	switch {
	case err != nil:
		return nil, err
	case token != "" && !confidential(r.URL):
		return nil, errors.New("the token is not sent without TLS: give the address as https://" + r.URL.Host)
	case token != "":
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return b.next.RoundTrip(r)
}

// confidential says that nobody on a network reads what goes there (P3).
func confidential(u *url.URL) bool {
	return u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
}

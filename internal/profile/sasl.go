package profile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

var mechanisms = map[string]func(Settings) (sasl.Mechanism, error){
	"plain": byPassword(func(a scram.Auth) sasl.Mechanism {
		return plain.Auth{User: a.User, Pass: a.Pass}.AsMechanism()
	}),
	"scram-sha-256": byPassword(scram.Auth.AsSha256Mechanism),
	"scram-sha-512": byPassword(scram.Auth.AsSha512Mechanism),
	"oauthbearer":   byToken,
}

func (s Settings) mechanism() (sasl.Mechanism, error) {
	if build := mechanisms[s["sasl"]]; build != nil {
		return build(s)
	}
	if s["sasl"] == "" && s.hasAny("user", "token-file", tokenEndpoint) {
		return nil, problem("sasl", "a user or token needs a mechanism: %s", mechanismNames)
	}
	return nil, nil
}

func byPassword(build func(scram.Auth) sasl.Mechanism) func(Settings) (sasl.Mechanism, error) {
	return func(s Settings) (sasl.Mechanism, error) {
		password, err := s.secret("password")
		switch {
		case err != nil:
			return nil, err
		case s["user"] == "":
			return nil, problem("user", "SASL needs one")
		case password == "":
			return nil, problem("password", "SASL needs one: set MILLRACE_PASSWORD")
		}
		return build(scram.Auth{User: s["user"], Pass: password}), nil
	}
}

func byToken(s Settings) (sasl.Mechanism, error) {
	token, err := s.tokenSource()
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		text, err := token()
		return oauth.Auth{Token: text}, err
	}), err
}

// tokenSource is asked at every login, so that a long run outlives its first token.
func (s Settings) tokenSource() (func() (string, error), error) {
	endpoint, err := url.Parse(s[tokenEndpoint])
	switch {
	case s.hasAny("token", "token-file"):
		_, err := s.secret("token")
		return func() (string, error) { return s.secret("token") }, err
	case s[tokenEndpoint] == "":
		return nil, problem("token-file", "oauthbearer needs it, or MILLRACE_TOKEN, or %s", tokenEndpoint)
	case err == nil && endpoint.Scheme == "file":
		return Settings{"token-file": endpoint.Path}.tokenSource()
	case err != nil || !confidential(endpoint) || endpoint.User != nil:
		return nil, problem(tokenEndpoint, "want https://HOST/PATH or file:///PATH")
	case s[clientID] == "" || s[clientSecret] == "":
		return nil, problem(tokenEndpoint, "needs %s and %s", clientID, clientSecret)
	}
	return s.clientCredentials()
}

const endpointTimeout = 10 * time.Second

// clientCredentials fetches tokens (RFC 6749, 4.4; KIP-768) and keeps each until it expires. The
// provider's certificate may be a public one, or of the brokers' authority.
func (s Settings) clientCredentials() (func() (string, error), error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if err := s.addTrusted(roots); err != nil {
		return nil, err
	}
	client := httpClient(transport(&tls.Config{RootCAs: roots}))
	client.Timeout = endpointTimeout
	config := clientcredentials.Config{TokenURL: s[tokenEndpoint], ClientID: s[clientID],
		ClientSecret: s[clientSecret], Scopes: strings.Fields(s[scope])}
	source := config.TokenSource(context.WithValue(context.Background(), oauth2.HTTPClient, client))
	return func() (string, error) {
		token, err := source.Token()
		if refused, is := errors.AsType[*oauth2.RetrieveError](err); is { // its body may quote the request
			return "", problem(tokenEndpoint, "no token: status %d %q", refused.Response.StatusCode, refused.ErrorCode)
		}
		if err != nil {
			return "", problem(tokenEndpoint, "no token: %v", err)
		}
		return token.AccessToken, nil
	}, nil
}

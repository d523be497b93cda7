package oauth

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"millrace/internal/mutant"
)

// Why a token is refused.
var (
	ErrMalformed = errors.New("not a JSON Web Token of at most 16 KiB with an RS, PS, ES or EdDSA signature")
	ErrKey       = errors.New("the JWKS has no key for the token's kid and alg")
	ErrSignature = errors.New("the token's signature is wrong")
	ErrIssuer    = errors.New("the token is of another issuer")
	ErrAudience  = errors.New("the token is for another audience")
	ErrExpired   = errors.New("the token has expired, or has no exp")
	ErrEarly     = errors.New("the token is not valid yet")
	ErrSubject   = errors.New("the token has no usable subject")
)

const (
	tokenMax   = 16 << 10
	subjectMax = 1024
	secondsMax = 1 << 40 // of a date, so that its milliseconds fit
)

// algorithms lack HS256 and its like, by which a public key would be the secret.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// Verifier is what a listener asks of tokens. Names in comments follow "sasl.oauthbearer.".
type Verifier struct {
	Keys         *Keys
	Issuer       string        // expected.issuer
	Audiences    []string      // expected.audience: any of them
	SubjectClaim string        // sub.claim.name
	Skew         time.Duration // clock.skew.seconds
}

// Verify judges a token, on any goroutine. Times are milliseconds since the epoch; expires is after now.
func (v *Verifier) Verify(token string, now int64) (subject string, expires int64, err error) {
	payload, err := v.open(token)
	if err != nil {
		return "", 0, err
	}
	var claims jwt.Claims
	var all map[string]any
	if json.Unmarshal(payload, &claims) != nil || json.Unmarshal(payload, &all) != nil {
		return "", 0, ErrMalformed
	}
	subject, _ = all[v.SubjectClaim].(string)
	expires, skew := millis(claims.Expiry), v.Skew.Milliseconds()
	switch {
	case claims.Issuer != v.Issuer:
		return "", 0, ErrIssuer
	case !slices.ContainsFunc(v.Audiences, claims.Audience.Contains):
		return "", 0, ErrAudience
	case claims.Expiry == nil || expires+skew <= now:
		return "", 0, ErrExpired
	case millis(claims.NotBefore) > now+skew:
		return "", 0, ErrEarly
	case strings.TrimSpace(subject) == "" || len(subject) > subjectMax,
		strings.ContainsFunc(subject, unicode.IsControl):
		return "", 0, ErrSubject
	case expires <= now:
		expires += skew
	}
	return subject, expires, nil
}

func millis(d *jwt.NumericDate) int64 {
	if d == nil {
		return 0
	}
	return min(max(int64(*d), 0), secondsMax) * 1000
}

// open returns the payload of a token whose signature holds (I1).
func (v *Verifier) open(token string) ([]byte, error) {
	if mutant.SplitToken && len(strings.Split(token, ".")) != 3 {
		return nil, ErrMalformed
	}
	if len(token) > tokenMax || strings.Count(token, ".") != 2 {
		return nil, ErrMalformed
	}
	header, ok := readHeader(token)
	if !ok {
		return nil, ErrMalformed
	}
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, ErrMalformed
	}
	if mutant.UnverifiedToken {
		return signed.UnsafePayloadWithoutVerification(), nil
	}
	why, keys := ErrKey, *v.Keys.set.Load()
	for _, key := range keys {
		named := header.Kid == key.KeyID && header.Kid != "" || header.Kid == "" && len(keys) == 1
		if !named || !fits(&key, header.Alg) {
			continue
		}
		if payload, err := signed.Verify(key.Key); err == nil {
			return payload, nil
		}
		why = ErrSignature
	}
	v.Keys.doubt()
	return nil, why
}

type header struct {
	Alg jose.SignatureAlgorithm `json:"alg"`
	Kid string                  `json:"kid"`
	// These are refused: extensions, and a key of the sender's choice, which the library would spend time to validate.
	Crit any `json:"crit"`
	B64  any `json:"b64"`
	JWK  any `json:"jwk"`
}

func readHeader(token string) (h header, ok bool) {
	first, _, _ := strings.Cut(token, ".")
	text, err := base64.RawURLEncoding.DecodeString(first)
	ok = err == nil && json.Unmarshal(text, &h) == nil
	return h, ok && h.Crit == nil && h.B64 == nil && h.JWK == nil
}

package oauth

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"millrace/test/pki"
)

const now = 1_700_000_000 // seconds

var (
	issuer   = pki.NewIssuer()
	encode   = base64.RawURLEncoding.EncodeToString
	loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func verifier(jwks []byte) *Verifier {
	v := &Verifier{new(Keys), issuer.Name, []string{"other", issuer.Audience}, "sub", 30 * time.Second}
	v.Keys.set.Store(new(must(parseKeys(jwks))))
	return v
}

func (v *Verifier) judge(token string) error {
	_, _, err := v.Verify(token, now*1000)
	return err
}

// claims are good ones but for one, which is left out when it is nil.
func claims(name string, value any) map[string]any {
	all := map[string]any{"iss": issuer.Name, "aud": issuer.Audience, "sub": "alice", "exp": now + 60}
	all[name] = value
	maps.DeleteFunc(all, func(_ string, v any) bool { return v == nil })
	return all
}

var good = claims("", nil)

func sign(alg jose.SignatureAlgorithm, key any, kid string, o *jose.SignerOptions) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: jose.JSONWebKey{Key: key, KeyID: kid}}, o))
	return must(must(signer.Sign(must(json.Marshal(good)))).CompactSerialize())
}

func TestClaims(t *testing.T) {
	v := verifier(issuer.JWKS())
	for _, c := range []struct {
		name  string
		value any
		want  error
	}{
		{"aud", []string{"x", "kafka"}, nil}, {"exp", now - 29, nil}, {"exp", 1e17, nil}, {"nbf", now + 30, nil},
		{"iss", nil, ErrIssuer}, {"iss", issuer.Name + "/", ErrIssuer}, {"aud", nil, ErrAudience},
		{"aud", "x", ErrAudience}, {"exp", nil, ErrExpired}, {"exp", now - 30, ErrExpired}, {"exp", "x", ErrMalformed},
		{"nbf", now + 31, ErrEarly}, {"sub", nil, ErrSubject}, {"sub", " ", ErrSubject}, {"sub", "a\nb", ErrSubject},
	} {
		subject, expires, err := v.Verify(issuer.Sign(claims(c.name, c.value)), now*1000)
		if !errors.Is(err, c.want) || err == nil && (subject != "alice" || expires <= now*1000) {
			t.Errorf("%s=%v: %q until %d, %v", c.name, c.value, subject, expires, err)
		}
	}
	v.SubjectClaim = "azp"
	if subject, expires, _ := v.Verify(issuer.Sign(claims("azp", "app")), now*1000); subject != "app" ||
		expires != (now+60)*1000 {
		t.Errorf("%q until %d", subject, expires)
	}
}

// Good claims count only under the signature of a key of the set that is meant for it.
func TestCVE_2026_33557(t *testing.T) {
	ec, ed, short := pki.P256(), ed25519.NewKeyFromSeed(make([]byte, 32)), must(rsa.GenerateKey(rand.Reader, 1024))
	public := must(x509.MarshalPKIXPublicKey(issuer.Key.Public()))
	v := verifier(must(json.Marshal(map[string][]any{"keys": {
		jose.JSONWebKey{KeyID: "one", Key: issuer.Key.Public(), Algorithm: "RS256"}, map[string]string{"kty": "new"},
		jose.JSONWebKey{KeyID: "any", Key: issuer.Key.Public()}, jose.JSONWebKey{KeyID: "ec", Key: ec.Public()},
		jose.JSONWebKey{KeyID: "ed", Key: ed.Public()}, jose.JSONWebKey{KeyID: "short", Key: short.Public()},
		jose.JSONWebKey{KeyID: "enc", Key: ec.Public(), Use: "enc"}, jose.JSONWebKey{KeyID: "oct", Key: public},
	}})))
	part := strings.Split(issuer.Sign(good), ".")
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"RS256":             {issuer.Sign(good), nil},
		"PS512":             {sign(jose.PS512, issuer.Key, "any", nil), nil},
		"ES256":             {sign(jose.ES256, ec, "ec", nil), nil},
		"EdDSA":             {sign(jose.EdDSA, ed, "ed", nil), nil},
		"none":              {encode([]byte(`{"alg":"none"}`)) + "." + part[1] + ".", ErrMalformed},
		"no signature":      {part[0] + "." + part[1] + ".", ErrSignature},
		"other claims":      {part[0] + "." + encode(must(json.Marshal(claims("sub", "x")))) + "." + part[2], ErrSignature},
		"other key":         {sign(jose.ES256, pki.P256(), "ec", nil), ErrSignature},
		"key in the header": {sign(jose.ES256, pki.P256(), "", &jose.SignerOptions{EmbedJWK: true}), ErrMalformed},
		"public as secret":  {sign(jose.HS256, public, "one", nil), ErrMalformed},
		"shared secret":     {sign(jose.HS256, public, "oct", nil), ErrMalformed},
		"other algorithm":   {sign(jose.PS256, issuer.Key, "one", nil), ErrKey},
		"short key":         {sign(jose.RS256, short, "short", nil), ErrKey},
		"encryption key":    {sign(jose.ES256, ec, "enc", nil), ErrKey},
		"no kid":            {sign(jose.ES256, ec, "", nil), ErrKey},
		"crit":              {sign(jose.ES256, ec, "ec", new(jose.SignerOptions).WithCritical("b64")), ErrMalformed},
	} {
		if err := v.judge(c.token); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if err := verifier(issuer.JWKS()).judge(sign(jose.RS256, issuer.Key, "", nil)); err != nil {
		t.Errorf("no kid, and one key: %v", err)
	}
}

func refusedCheaply(t *testing.T, token string) {
	v := verifier(issuer.JWKS())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := v.judge(token)
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; err == nil || took > uint64(len(token)) {
		t.Errorf("%d bytes took %d: %v", len(token), took, err)
	}
}

// Dots take no memory: neither behind a good token, nor alone.
func TestCVE_2025_27144(t *testing.T) {
	refusedCheaply(t, issuer.Sign(good)+strings.Repeat(".", 15_000))
}
func TestCVE_2025_30204(t *testing.T) { refusedCheaply(t, strings.Repeat(".", 1<<20)) }

// provider serves keys over HTTPS, and counts requests.
type provider struct {
	*httptest.Server
	keys  atomic.Value
	asked atomic.Int32

	distrusted atomic.Bool
}

func newProvider(t *testing.T) *provider {
	p := new(provider)
	p.keys.Store(issuer.JWKS())
	p.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.asked.Add(1); r.URL.Path == "/moved" {
			http.Redirect(w, r, "/", http.StatusFound)
		}
		_, _ = w.Write(p.keys.Load().([]byte))
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *provider) roots() (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !p.distrusted.Load() {
		roots.AddCert(p.Certificate())
	}
	return roots, nil
}

func TestAuthoritiesAreReadAtEachFetch(t *testing.T) {
	p := newProvider(t)
	source := must(NewSource(p.URL, Reach{Networks: loopback, Roots: p.roots}))
	for _, distrusted := range []bool{true, false, true} {
		p.distrusted.Store(distrusted)
		if _, err := source.read(t.Context()); (err != nil) != distrusted {
			t.Errorf("distrusted: %t, and %v", distrusted, err)
		}
	}
}

func (p *provider) start(t *testing.T, url string, networks []netip.Prefix, every time.Duration) (*Verifier, error) {
	v := verifier(issuer.JWKS())
	source, err := NewSource(url, Reach{Networks: networks, Roots: p.roots})
	if err != nil {
		return nil, err
	}
	v.Keys = &Keys{Source: source, Refresh: every, Retry: time.Millisecond}
	return v, v.Keys.Start(t.Context(), slog.New(slog.DiscardHandler))
}

// The URL of the keys reaches nothing inside that was not listed, and nothing of what it names comes back in an error.
func TestCVE_2025_27817(t *testing.T) {
	p := newProvider(t)
	for _, url := range []string{p.URL, strings.Replace(p.URL, "127.0.0.1", "localhost", 1)} {
		if _, err := p.start(t, url, nil, time.Hour); !errors.Is(err, errInternal) || p.asked.Load() > 0 {
			t.Errorf("%s: %v", url, err)
		}
	}
	for host := range strings.FieldsSeq(`169.254.169.254 10.0.0.1 192.168.0.1 100.100.100.200 0.0.0.0 [::1] [::]
		[fd00:ec2::254] [fe80::1%eth0] [::ffff:10.0.0.1] [64:ff9b::a00:1] 8.8.8.8`) {
		if err := (Reach{Networks: loopback}).allow("tcp", host+":443", nil); (err == nil) != (host == "8.8.8.8") {
			t.Errorf("%s: %v", host, err)
		}
	}
	for _, url := range []string{p.URL + "/moved", "http://127.0.0.1", "ldap://a", "jar:file:/a!/b", "file:///dev/zero",
		"https://a:canary@127.0.0.1", "https://127.0.0.1:1/?key=canary",
		"file://" + pki.Write(t.TempDir(), "passwd", []byte("canary"))} {
		if _, err := p.start(t, url, loopback, time.Hour); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func await(t *testing.T, what string, cond func() bool) {
	for until := time.Now().Add(time.Minute); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(until) {
			t.Fatal("never: ", what)
		}
	}
}

func TestUnknownKeysAreFetchedSeldom(t *testing.T) {
	p, next := newProvider(t), *issuer
	v, old := must(p.start(t, p.URL, loopback, time.Hour)), issuer.Sign(good)
	next.KeyID = "two"
	p.keys.Store(next.JWKS())
	await(t, "the new key counts", func() bool { return v.judge(next.Sign(good)) == nil })
	for range 2000 {
		if err := v.judge(old); !errors.Is(err, ErrKey) || p.asked.Load() != 2 {
			t.Fatalf("the old key: %v, after %d fetches", err, p.asked.Load())
		}
	}
}

func TestKeysOutliveAnOutageButNoWithdrawal(t *testing.T) {
	p := newProvider(t)
	v, token := must(p.start(t, p.URL, loopback, time.Millisecond)), issuer.Sign(good)
	p.keys.Store([]byte(`{"error":"down"}`))
	asked := p.asked.Load()
	if await(t, "refreshed", func() bool { return p.asked.Load() > asked+1 }); v.judge(token) != nil {
		t.Error("the keys are lost")
	}
	p.keys.Store([]byte(`{"keys":[]}`))
	await(t, "withdrawn", func() bool { return errors.Is(v.judge(token), ErrKey) })
}

// No bytes make a subject that was not signed, be they a token or a set of keys.
func FuzzVerify(f *testing.F) {
	v, token := verifier(issuer.JWKS()), issuer.Sign(good)
	f.Add(token)
	f.Add(string(issuer.JWKS()))
	f.Add(`{"alg":"ES256","kid":"one","x5c":["AA=="],"crit":null}`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = parseKeys([]byte(text))
		for _, token := range []string{text, encode([]byte(text)) + token[strings.Index(token, "."):]} {
			if subject, _, err := v.Verify(token, now*1000); err == nil && subject != "alice" {
				t.Errorf("%q", subject)
			}
		}
	})
}

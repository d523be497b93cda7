package profile

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/test/pki"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// flags reads name=value with blanks between.
func flags(t testing.TB, text string) *Flags {
	f := new(Flags)
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		must(t, f.Set(name, value))
	}
	return f
}

func open(t testing.TB, text string) *Profile {
	t.Helper()
	p, err := flags(t, text).Open()
	must(t, err)
	return p
}

func TestFilesOfOtherTools(t *testing.T) {
	login := Settings{"brokers": "a:1", "tls": "true", "tls-ca": "ca", "sasl": "plain", "user": "al", "password": `p "x=y;`}
	for text, want := range map[string]Settings{
		`bootstrap.servers=a:1
		security.protocol=SASL_SSL
		ssl.truststore.location=ca
		acks=all
		sasl.mechanism=PLAIN
		sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
			username='al' password = "p \\"x=y;";`: login,
		`metadata.broker.list=a:1
		security.protocol=sasl_ssl
		ssl.ca.location=ca
		sasl.mechanisms=PLAIN
		sasl.username=al
		sasl.password=p "x=y;`: login,
		"security.protocol=SSL\nsasl.mechanism=PLAIN\n" + hostCheck + "=": {"tls": "true", "sasl": "none", hostCheck: "none"},
	} {
		if got, err := readFile(pki.Write(t.TempDir(), "p", []byte(text))); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %#v, %v", text, got, err)
		}
	}
}

func TestStrongerSourcesWin(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	must(t, errors.Join(Save("prod", Settings{"user": "stored", "password": "old"}), Use("prod")))
	both := "profile=prod command-config=" + pki.Write(t.TempDir(), "p", []byte("sasl.username=file"))
	for _, c := range []struct{ flags, env, want string }{
		{"", "", "stored"}, {both, "", "file"}, {both, "env", "env"}, {both + " property=user=x", "env", "x"},
		{"user=flag property=user=x", "env", "flag"}, {"user=", "", ""}, {"profile=prod brokers=other:1", "", "stored"},
		{"brokers=other:1", "", ""}, {"admin=other:1", "", ""}, // P2
	} {
		t.Setenv("MILLRACE_USER", c.env)
		if s, err := flags(t, c.flags).Ambient(); err != nil || s["user"] != c.want {
			t.Errorf("%+v: %v, %v", c, s, err)
		}
	}
	if s, _ := flags(t, "property=password-file=new").Ambient(); s["password"] != "" {
		t.Error("a stored password beats a file on the command line")
	}
	t.Setenv("MILLRACE_BROKERS", "production:1")
	if p := open(t, ""); p.Brokers[0] != defaultBroker || p.settings["user"] != "" {
		t.Errorf("a load would go by %v", p.settings)
	}
}

func TestAnEmptyValueRemovesTheHostCheckSetting(t *testing.T) {
	for value, want := range map[string]string{"": "", "none": "none"} {
		var f Flags
		_ = f.Set(Property, hostCheck+"="+value) // Over tells
		if s, err := f.Over(Settings{hostCheck: "none"}); err != nil || s[hostCheck] != want {
			t.Errorf("%q: %v, %v", value, s, err)
		}
	}
}

func TestStore(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	want := Settings{"password": " a\\b\nuser=ü ", hostCheck: "none"}
	must(t, errors.Join(Save("p", want), Use("p")))
	if got, err := Load("p"); err != nil || !maps.Equal(got, want) {
		t.Errorf("%#v, %v", got, err)
	}
	path, _ := pathOf("p", extension)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	must(t, Delete("p"))
	if Current() != "" || len(List()) > 0 || !errors.Is(Use("p"), ErrNoProfile) || Save("../p", want) == nil {
		t.Errorf("current %q of %v", Current(), List())
	}
}

func TestSecretsStayHidden(t *testing.T) {
	for _, text := range []string{"hush", "sasl.pasword=hush", "sasl.password=hush", "ssl.key.pem=hush", "token=hush",
		`sasl.jaas.config=x.Krb5LoginModule required password="hush";`,
		`sasl.jaas.config=x.OAuthBearerLoginModule required clientSecret="hush";`} {
		f := flags(t, "password=hush")
		must(t, f.Set(Property, text))
		s, _ := f.Over(nil)
		_, err := f.Open()
		if said := fmt.Sprint(s, err, f.Text(Property), f.Text("password")); strings.Contains(said, "hush") {
			t.Error(said)
		}
	}
}

func serve(t *testing.T, c *tls.Config, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	s.TLS, s.Config.ErrorLog = c, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func TestTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := pki.NewCA("ca")
	pki.Write(".", "ca", ca.CertPEM())
	pki.Write(".", "me", ca.Issue("me").PEM())
	pki.Write(".", "old", ca.Issue("me", pki.Expired).PEM())
	s := serve(t, &tls.Config{Certificates: []tls.Certificate{ca.Issue("broker").TLS()}, ClientCAs: ca.Pool(),
		ClientAuth: tls.RequireAndVerifyClientCert, MaxVersion: tls.VersionTLS12}, nil)
	const good, nameless = "tls-ca=ca tls-cert=me ", " property=" + hostCheck + "="
	for text, want := range map[string]string{
		good: "", "tls-cert=me tls-insecure=true": "", good + "tls-server-name=localhost": "",
		"tls=true": "--tls-ca", "tls-ca=ca": "--tls-cert", "tls-ca=ca tls-cert=old": "expired",
		good + "tls-server-name=x": "--tls-server-name", good + "tls-server-name=x" + nameless: "",
		"tls-cert=me" + nameless: "--tls-ca", good + "property=ssl.enabled.protocols=TLSv1.3": "no version",
	} {
		p := open(t, text)
		_, err := p.Lifetime(t.Context(), s.Listener.Addr().String())
		if (err == nil) != (want == "") || err != nil && !strings.Contains(p.Refusal(err), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestTokens(t *testing.T) {
	ca := pki.NewCA("ca")
	var issued atomic.Int32
	s := serve(t, &tls.Config{Certificates: []tls.Certificate{ca.Issue("server").TLS()}},
		func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch id, secret, _ := r.BasicAuth(); {
			case r.Header.Get("Authorization") == "Bearer admin":
				http.Redirect(w, r, "https://elsewhere.invalid/", http.StatusFound)
			case id == "id" && secret == "right":
				fmt.Fprintf(w, `{"access_token":"t%d","expires_in":3600}`, issued.Add(1))
			default:
				http.Error(w, r.FormValue("client_secret"), http.StatusUnauthorized)
			}
		})
	base := fmt.Sprintf("tls-ca=%s sasl=oauthbearer property=admin-token=admin property=%s=%s property=%s=id property=%s=",
		pki.Write(t.TempDir(), "ca", ca.CertPEM()), tokenEndpoint, s.URL, clientID, clientSecret)
	p := open(t, base+"right")
	for range 2 {
		if _, first, err := p.sasl.Authenticate(t.Context(), ""); !bytes.Contains(first, []byte("Bearer t1")) {
			t.Errorf("%q, %v", first, err)
		}
	}
	_, _, err := open(t, base+"hush").sasl.Authenticate(t.Context(), "")
	if said := fmt.Sprint(err); !strings.Contains(said, "401") || strings.Contains(said, "hush") {
		t.Error(said)
	}
	resp, err := p.HTTP().Get(s.URL)
	must(t, err)
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusFound {
		t.Error(resp.Status)
	}
	if _, err := p.HTTP().Get("http://elsewhere.invalid/"); !strings.Contains(fmt.Sprint(err), "not sent without TLS") {
		t.Error(err)
	}
}

func FuzzLogin(f *testing.F) {
	p := open(f, "sasl=plain user=u password=p")
	f.Add([]byte("\x00\x00\x00\x0a" + strings.Repeat("\x00", 13) + "\x14" + strings.Repeat("\x00", 12) + "\x7fabcdefg"))
	f.Fuzz(func(t *testing.T, answers []byte) {
		lifetime, err := p.login(t.Context(), struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(answers), io.Discard}, "")
		if lifetime < 0 || err == nil && len(answers) < 38 {
			t.Errorf("%v, %v", lifetime, err)
		}
	})
}

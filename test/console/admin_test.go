package console

import (
	"crypto/tls"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/test/broker"
	"millrace/test/pki"
)

func TestMain(m *testing.M) {
	defer broker.Remove()
	m.Run()
}

const adminToken, readToken = "admin-0123456789abcdef", "read-0123456789abcdef"

func tokenFile(dir string) string {
	return pki.Write(dir, "tokens", []byte("admin olga "+adminToken+"\nread rita "+readToken))
}

func set(settings ...string) (args []string) {
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return args
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// visitor asks an admin listener.
type visitor struct {
	t       *testing.T
	base    string
	tls     *tls.Config
	headers []string
}

func (v visitor) with(name, value string) visitor {
	v.headers = append([]string{name, value}, v.headers...)
	return v
}

func (v visitor) token(token string) visitor { return v.with("Authorization", "Bearer "+token) }

// open sends "METHOD PATH BODY".
func (v visitor) open(request string) *http.Response {
	v.t.Helper()
	f := strings.SplitN(request+" ", " ", 3)
	r, err := http.NewRequestWithContext(v.t.Context(), f[0], v.base+f[1], strings.NewReader(f[2]))
	must(v.t, err)
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(v.headers); i += 2 {
		r.Header.Set(v.headers[i], v.headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	resp, err := (&http.Transport{TLSClientConfig: v.tls, DisableKeepAlives: true}).RoundTrip(r)
	must(v.t, err)
	return resp
}

// want checks the status, and that the answer has these words but none of those with a "!" before them.
func (v visitor) want(status int, request string, words ...string) string {
	v.t.Helper()
	resp := v.open(request)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	must(v.t, err)
	body := string(b)
	_, main, _ := strings.Cut(body, `id="blocks"`)
	if main == "" {
		main = body
	}
	if resp.StatusCode != status {
		v.t.Errorf("%s %v: %d, want %d: %.500s", request, v.headers, resp.StatusCode, status, main)
	}
	for _, w := range words {
		if w, not := strings.CutPrefix(w, "!"); strings.Contains(html.UnescapeString(main), w) == not {
			v.t.Errorf("%s: has %q: %v\n%.1200s", request, w, not, main)
		}
	}
	return body
}

// do runs an action that has to succeed.
func (v visitor) do(action, subject string, fields ...string) string {
	v.t.Helper()
	values := map[string]string{}
	for i := 0; i < len(fields); i += 2 {
		values[fields[i]] = fields[i+1]
	}
	body, _ := json.Marshal(values)
	return v.want(200, "POST /do/"+action+"?name="+url.QueryEscape(subject)+" "+string(body), `"end":"ok"`)
}

var (
	figures  = []string{"GET /metrics", "GET /v1/status", "GET /v1/overview", "GET /v1/partitions", "GET /", "GET /groups", "GET /waterfall"}
	details  = []string{"GET /topics", "GET /settings", "GET /security", "GET /brokers", "GET /cores", "GET /transactions", "GET /topic?name=t", "GET /topic/configs?name=t"}
	contents = []string{"GET /topic/messages?name=t", "GET /topic/download?name=t"}
	changes  = []string{`PUT /v1/log-level {"level":"INFO"}`, "POST /v1/reload", `POST /do/create-topic {"topic":"t"}`, "GET /debug/pprof/cmdline", "GET /log"}
)

func (v visitor) all(status int, lists ...[]string) {
	v.t.Helper()
	for _, list := range lists {
		for _, request := range list {
			v.want(status, request, "!"+adminToken)
		}
	}
}

// Redpanda's admin API served whoever reached it.
func TestCVE_2026_82266(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewCA("ca")
	tokens, audit := set("admin.tokens.file="+tokenFile(dir)), filepath.Join(dir, "audit")
	encrypted := set("admin.security.protocol=SSL", "ssl.keystore.location="+pki.Write(dir, "key", ca.Issue("localhost").PEM()))
	for _, lacking := range [][]string{nil, tokens, encrypted} {
		if _, err := broker.Try(t, "", append(lacking, "--admin", "192.0.2.1:0")...); err == nil || !strings.Contains(err.Error(), "That takes TLS") {
			t.Errorf("beyond loopback with %v: %v", lacking, err)
		}
	}
	for _, enough := range [][]string{set("allow.insecure=true"), append(tokens, encrypted...)} { // it gets as far as an address that nobody has
		if _, err := broker.Try(t, "", append(enough, "--admin", "192.0.2.1:0")...); err == nil || !strings.Contains(err.Error(), "cannot assign") {
			t.Errorf("beyond loopback with %v: %v", enough, err)
		}
	}
	b := broker.Start(t, "", append(append(append(tokens, encrypted...), "--pprof"), set("audit.log.file="+audit, "listener.name.admin.ssl.client.auth=requested",
		"ssl.truststore.location="+pki.Write(dir, "ca", ca.CertPEM()), "admin.principals.admin=User:CN=carl", "admin.principals.read=User:CN=cora")...)...)
	holder := func(certs ...tls.Certificate) visitor {
		return visitor{t: t, base: "https://" + b.Admin, tls: &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost", Certificates: certs}}
	}
	anybody := holder()
	for _, v := range []visitor{anybody, anybody.token(adminToken[1:]), anybody.token("")} {
		v.all(401, figures, details, contents, changes)
		v.all(200, []string{"GET /healthz", "GET /readyz"})
	}
	holder(ca.Issue("stranger").TLS()).all(403, figures, changes)
	for _, v := range []visitor{anybody.token(adminToken), holder(ca.Issue("carl").TLS())} {
		v.all(200, changes)
	}
	for _, v := range []visitor{anybody.token(readToken), holder(ca.Issue("cora").TLS())} {
		v.all(200, figures, details, contents)
		v.all(403, changes)
	}

	stream := anybody.token(readToken).with("Accept", "text/event-stream").open("GET /")
	pki.Write(dir, "tokens", []byte(adminToken))
	anybody.token(adminToken).want(422, "POST /v1/reload", "line 1", "!"+adminToken)
	pki.Write(dir, "tokens", []byte("admin olga "+adminToken))
	anybody.token(adminToken).want(200, "POST /v1/reload")
	anybody.token(readToken).all(401, figures)
	_, err := io.Copy(io.Discard, stream.Body) // it ends with its token
	must(t, err)

	const nextToken = "the-token-that-olga-has-next"
	pki.Write(dir, "tokens", []byte("admin olga "+nextToken))
	b.Signal(syscall.SIGHUP)
	for late := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		resp := anybody.token(nextToken).open("GET /metrics")
		if _ = resp.Body.Close(); resp.StatusCode == 200 || time.Now().After(late) {
			break
		}
	}
	anybody.token(adminToken).all(401, figures)

	b.Stop(t)
	lines, _ := os.ReadFile(audit)
	for _, want := range []string{`"event":"authn","ok":false`, `"event":"admin","ok":true,"principal":"User:CN=carl"`, `"principal":"Token:olga","mechanism":"console"`} {
		if !strings.Contains(string(lines), want) || strings.Contains(string(lines)+b.Log(), adminToken[1:]) {
			t.Errorf("want %s and no token in\n%s", want, lines)
		}
	}
}

func TestOtherSites(t *testing.T) {
	b := broker.Start(t, "", set("admin.hosts=broker.example")...)
	v := visitor{t: t, base: "http://" + b.Admin}
	v.with("Host", "rebound.example:9644").all(403, figures, details, contents, changes)
	v.with("Host", "rebound.example:9644").want(200, "GET /readyz", "!ok") // its reasons name topics and files
	v.want(200, "GET /readyz", "ok")
	v.with("Origin", "http://evil.example").all(403, changes[:3])
	v.with("Sec-Fetch-Site", "same-site").all(403, changes[:3])
	v.with("Sec-Fetch-Site", "cross-site").all(403, contents)
	v.with("Content-Type", "text/plain").all(415, changes[:3])
	v.want(200, "GET /topics", "No topics yet")
	v.with("Host", "Broker.example:1").with("Origin", "http://Broker.example:1").all(200, changes[:3])
}

func TestNoWayRoundACLs(t *testing.T) {
	authorizer := set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	logins := append(set("sasl.enabled.mechanisms=SCRAM-SHA-256"), "--listen", "SASL_PLAINTEXT://127.0.0.1:0")
	for _, guard := range [][]string{authorizer, logins} {
		v := visitor{t: t, base: "http://" + broker.Start(t, "", guard...).Admin}
		v.all(200, figures)
		v.all(403, details, contents, changes)
	}
	const password = "correct-horse"
	b := broker.Start(t, "", append(append(authorizer, logins...), set("admin.tokens.file="+tokenFile(t.TempDir()),
		"console.schema.registry.url=http://u:"+password+"@127.0.0.1:1",
		`listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required password="`+password+`";`)...)...)
	v := visitor{t: t, base: "http://" + b.Admin}
	v.token(readToken).all(403, contents)
	v = v.token(adminToken)
	v.do("create-topic", "", "topic", "t")
	v.do("produce", "t", "stdin", "\x00schema")
	v.do("create-user", "", "user", "alice", "stdin", "first")
	v.do("update-user", "", "user", "alice", "stdin", password)
	v.do("create-acl", "", "--allow-principal", "bob", "--operation", "read", "--topic", "t", "--cluster", "false")
	v.do("set-quota", "", "--name...", "user=eve", "quota", "producer_byte_rate=1MB")
	v.want(200, "GET /topic/messages?name=t", "registry does not answer", "!"+password)
	v.want(200, "GET /security", ">alice<", "User:bob", "user=eve", "!"+password)
	v.want(200, "GET /settings?q=jaas", "(hidden)", "!"+password)
	v.want(200, "GET /log?show=audit", "Token:olga", "!"+password)
	v.do("delete-user", "", "user", "alice")
	v.do("delete-acl", "", "--allow-principal", "bob")
	v.do("delete-quota", "", "--name...", "user=eve", "quota", "producer_byte_rate")
	v.want(200, "GET /security", "No SCRAM users", "No ACLs", "No quotas")
}

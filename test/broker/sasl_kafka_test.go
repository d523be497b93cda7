package broker

import (
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/test/pki"
	"millrace/test/wire"
)

var recordLogins = flag.Bool("record-logins", false, "ask a real Kafka for testdata/logins.txt")

func shake(mechanism string) kmsg.Request {
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
}

func tokenOf(text string) kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(text)}
}

func plainOf(user string) kmsg.Request { return tokenOf("\x00" + user + "\x00" + canary) }

// loginScenes are what one connection each sends: requests, and strings as raw tokens.
func loginScenes(issuer *pki.Issuer) map[string][]any {
	type (
		drop = kmsg.AlterUserSCRAMCredentialsRequestDeletion
		put  = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	)
	with := func(name string, mechanism int8, iterations int32) put {
		return put{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("s"), SaltedPassword: []byte("p")}
	}
	bearer := func(authzid, token string) any {
		return tokenOf("n," + authzid + ",\x01auth=Bearer " + token + "\x01\x01")
	}
	versions, v0, v1 := kmsg.NewPtrApiVersionsRequest(), &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, shake("PLAIN")
	other, alice, oauth := &kmsg.DescribeDelegationTokenRequest{Version: 3}, plainOf("alice"), shake("OAUTHBEARER")
	return map[string][]any{
		"no login": {versions, other}, "token first": {alice}, "kerberos": {shake("GSSAPI"), v1},
		"newer client":    {&kmsg.ApiVersionsRequest{Version: 99}, versions, v1, alice, versions, alice, other},
		"handshake twice": {v1, v1, alice}, "versions within": {v1, versions, alice},
		"unknown user": {v1, plainOf("eve"), alice}, "wrong password": {v1, tokenOf("\x00alice\x00x"), other},
		"no user": {v1, plainOf("")}, "no password": {v1, tokenOf("\x00alice\x00")}, "two parts": {v1, tokenOf("a\x00b")},
		"authzid": {v1, tokenOf("bob\x00alice\x00" + canary)},
		"raw":     {v0, "\x00alice\x00" + canary, other}, "raw, wrong": {v0, "\x00alice\x00x"},
		"again, and too soon": {v1, alice, v1, alice, v1, other}, "again as another": {v1, alice, v1, plainOf("bob"), other},
		"again by another mechanism": {v1, alice, oauth, alice},
		"scram, malformed":           {shake("SCRAM-SHA-256"), tokenOf("n,,")},
		"scram, delegated":           {shake("SCRAM-SHA-512"), tokenOf("n,,n=a,r=b,tokenauth=true")},
		"bearer":                     {oauth, bearer("", issuer.Token("app", time.Hour)), other},
		"bearer, expired":            {oauth, bearer("", issuer.Token("app", -time.Hour)), tokenOf("\x01"), other},
		"bearer, authzid":            {oauth, bearer("a=bob", issuer.Token("app", time.Hour))},
		"bearer, malformed":          {oauth, tokenOf("x")},
		"delegation": {v1, alice, &kmsg.CreateDelegationTokenRequest{Version: 3},
			&kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("bob")},
			&kmsg.CreateDelegationTokenRequest{Version: 3, Renewers: make([]kmsg.CreateDelegationTokenRequestRenewer, 1)},
			&kmsg.RenewDelegationTokenRequest{Version: 2}, &kmsg.ExpireDelegationTokenRequest{Version: 2}},
		"without SASL": {v1, alice, other, &kmsg.CreateDelegationTokenRequest{Version: 3},
			&kmsg.RenewDelegationTokenRequest{Version: 2}, &kmsg.ExpireDelegationTokenRequest{Version: 2}},
		"users": {v1, alice, &kmsg.DescribeUserSCRAMCredentialsRequest{
			Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "dan"}, {Name: "a"}, {Name: "b"}, {Name: "b"}}},
			&kmsg.AlterUserSCRAMCredentialsRequest{}, &kmsg.AlterUserSCRAMCredentialsRequest{
				Deletions: []drop{{Name: "a", Mechanism: 1}, {Name: "b"}, {Name: "c", Mechanism: 1}, {Name: "dan", Mechanism: 1}},
				Upsertions: []put{with("c", 1, 4096), with("dan", 2, 4096), with("", 1, 4096), with("e", 3, 4096),
					with("f", 1, 4095), with("g", 2, 16385), with("h", 1, 4096), with("h", 2, 4096), with("i", 2, 16384)}}},
	}
}

var unsaid = regexp.MustCompile(`"Version":\d+,|,"UnknownTags":\{\}`)

// loginAnswer is without what differs by right: the order of sets, the lists of APIs, seconds of a token's life.
func loginAnswer(c *wire.Conn, step any) (string, error) {
	if token, raw := step.(string); raw {
		var size [4]byte
		_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
		_, err := io.ReadFull(c, size[:])
		return fmt.Sprint(size), err
	}
	resp, err := c.Ask(step.(kmsg.Request))
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		return fmt.Sprint("versions: ", r.ErrorCode), nil
	case *kmsg.SASLHandshakeResponse:
		slices.Sort(r.SupportedMechanisms)
	case *kmsg.SASLAuthenticateResponse:
		r.SessionLifetimeMillis = (r.SessionLifetimeMillis + 599_999) / 600_000 * 600_000
	case *kmsg.DescribeUserSCRAMCredentialsResponse:
		sort.Slice(r.Results, func(i, j int) bool { return r.Results[i].User < r.Results[j].User })
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		sort.Slice(r.Results, func(i, j int) bool { return r.Results[i].User < r.Results[j].User })
	}
	text, _ := json.Marshal(resp)
	return unsaid.ReplaceAllString(string(text), ""), err
}

func playLogins(t *testing.T, addr, open string, issuer *pki.Issuer) (lines []string) {
	alterUsers(t, dialled(t, addr, kgo.SASL(plain.Auth{User: "bob", Pass: canary}.AsMechanism())), nil,
		kadm.UpsertSCRAM{User: "dan", Mechanism: kadm.ScramSha256, Iterations: 5000, Password: canary})
	scenes := loginScenes(issuer)
	for _, name := range slices.Sorted(maps.Keys(scenes)) {
		c, err := wire.Dial(map[bool]string{false: addr, true: open}[name == "without SASL"], time.Minute)
		must(t, err)
		for i, step := range scenes[name] {
			text, err := loginAnswer(c, step)
			if err != nil {
				text = map[bool]string{false: "closed", true: "silence"}[isTimeout(err)]
			}
			lines = append(lines, fmt.Sprintf("%s %d: %s\n", name, i+1, text))
		}
		_ = c.Close()
	}
	return lines
}

func loginAddr() string { return fmt.Sprint("127.0.0.1:", process.FreePort()) }

// The answers are those of Apache Kafka, field by field, and so are the points at which it hangs up.
func TestLoginsAreKafkas(t *testing.T) {
	const file = "testdata/logins.txt"
	issuer := pki.NewIssuer()
	if *recordLogins {
		settings := saslSettings(t, issuer)
		port, open, quorum := process.FreePort(), loginAddr(), loginAddr()
		settings["advertised.listeners"] = fmt.Sprintf("PLAINTEXT://127.0.0.1:%d,OPEN://%s", port, open)
		settings["listeners"] = settings["advertised.listeners"] + ",CONTROLLER://" + quorum
		settings["controller.quorum.voters"] = "1@" + quorum
		t.Setenv("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+
			settings["sasl.oauthbearer.jwks.endpoint.url"])
		k, err := jars(t).Start(t.Context(), kafka.Options{Dir: t.TempDir(), Port: port, Extra: settings})
		must(t, err)
		defer k.Kill()
		must(t, os.WriteFile(file, []byte(strings.Join(playLogins(t, k.Addr, open, issuer), "")), 0o644))
		out, err := kcatList(t, k.Addr, "SCRAM-SHA-256", "dan")
		t.Logf("kcat with SCRAM at Kafka: %v\n%.400s", err, out)
	} else {
		t.Parallel()
	}
	text, err := os.ReadFile(file)
	must(t, err)
	want := slices.Collect(strings.Lines(string(text)))
	addr, open := loginAddr(), loginAddr()
	Start(t, "", saslArgs(t, issuer, "--listen", addr, "--listen", "OPEN://"+open,
		"--set", "connection.failed.authentication.delay.ms=1")...)
	for i, line := range playLogins(t, addr, open, issuer) {
		if line != want[i] {
			t.Errorf("\nhere:  %sKafka: %s", line, want[i])
		}
	}
}

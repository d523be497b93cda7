package main

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/sasl"
	"millrace/engine/sasl/scram"
	"millrace/test/pki"
)

const plainModule = kafkaSecurity + "plain.PlainLoginModule required "

// withSASL is the error of settings on top of a listener with SASL, where all that is insecure is allowed.
func withSASL(t *testing.T, words ...string) error {
	_, err := given(append([]string{"listeners=SASL_PLAINTEXT://127.0.0.1:0", "allow.insecure=true",
		setMechanisms + "=PLAIN"}, words...)...).options()
	if err != nil && strings.Contains(err.Error(), "canary") {
		t.Errorf("a secret is shown: %v", err)
	}
	return err
}

func TestSASLFromTheEnvironment(t *testing.T) {
	const own = "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_"
	s, said, err := new(serveFlags).settings(func(string) bool { return false }, []string{
		"KAFKA_LISTENERS=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "KAFKA_ALLOW_INSECURE=true",
		"KAFKA_SASL_ENABLED_MECHANISMS=GSSAPI", own + "SASL_ENABLED_MECHANISMS=PLAIN, SCRAM-SHA-512",
		own + "PLAIN_SASL_JAAS_CONFIG=" + plainModule + `username="b" password="c" user_alice="a";`,
		"KAFKA_CONNECTIONS_MAX_REAUTH_MS=7", own + "SCRAM_SHA_512_CONNECTIONS_MAX_REAUTH_MS=8",
		"KAFKA_CONNECTION_FAILED_AUTHENTICATION_DELAY_MS=9", "KAFKA_SASL_SERVER_MAX_RECEIVE_SIZE=10",
		"KAFKA_LISTENER_NAME_SASL_SSL_KEYSTORE_TYPE=PEM",
	})
	if err != nil || len(said.aside) > 0 || s.text("listener.name.sasl.ssl.keystore.type", "") != "PEM" {
		t.Fatalf("%+v, %v", said, err)
	}
	o, err := s.options()
	if err != nil || len(o.unkept) > 0 || o.engine.Listeners[1].SASL != nil {
		t.Fatalf("%+v, %v", o, err)
	}
	l := o.engine.Listeners[0].SASL
	want := []sasl.Mechanism{{Name: sasl.Plain, ReauthMillis: 7}, {Name: sasl.ScramSHA512, ReauthMillis: 8}}
	_, right := scram.Check(l.Users["alice"], "a", "")
	if !slices.Equal(l.Mechanisms, want) || l.FailureDelay != 9*time.Millisecond || l.ReceiveMax != 10 ||
		len(l.Users) != 1 || !right {
		t.Errorf("%+v", l)
	}
}

func TestSASLRefusals(t *testing.T) {
	open := pki.Write(t.TempDir(), "password", []byte("canary"))
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	for want, words := range map[string][]string{
		"use OAUTHBEARER or client": {setMechanisms + "=PLAIN,GSSAPI"},
		"Kafka's default":           {setMechanisms + "="},
		"want SCRAM-SHA-512":        {setMechanisms + "=plain"},
		"has no TLS":                {"allow.insecure=false"},
		"promises that clients log": {"allow.insecure=false", "listeners=127.0.0.1:0"},
		"want one login module":     {setJAAS + "=" + plainModule + `user_a="canary`},
		"go together":               {setFirstUser + "=a"},
		"chmod 600":                 {setFirstUser + "=a", setFirstPassword + "=" + open},
		"without a user": {
			setMechanisms + "=OAUTHBEARER", setJWKS + "=https://a:canary@b", setIssuer + "=i", setAudience + "=a"},
	} {
		wantUsage(t, withSASL(t, words...), want)
	}
}

// Nothing makes OAUTHBEARER start without keys, an issuer and an audience.
func TestCVE_2026_110985(t *testing.T) {
	all := []string{setMechanisms + "=OAUTHBEARER", setJWKS + "=file:///keys", setIssuer + "=i", setAudience + "=a"}
	if err := withSASL(t, all...); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{setJWKS, setIssuer, setAudience} {
		wantUsage(t, withSASL(t, append(all, name+"=")...), "needs "+name)
	}
}

// Settings that name foreign classes are refused, not passed over.
func TestCVE_2025_27818(t *testing.T) {
	for _, setting := range []string{
		setJAAS + `=com.sun.security.auth.module.LdapLoginModule required userProvider="ldap://canary";`,
		setJAAS + `=com.sun.security.auth.module.JndiLoginModule required user.provider.url="ldap://canary";`,
		"listener.name.sasl_plaintext.plain." + setJAAS + "=" + kafkaSecurity + "scram.ScramLoginModule required;",
		"listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=com.example.Ldap",
	} {
		wantUsage(t, withSASL(t, setting), "classes are not loaded")
	}
}

// saslChanges are the settings that act only on a listener with SASL, each with a value that shows it.
var saslChanges = map[string]string{
	setMechanisms: "PLAIN,OAUTHBEARER", setJAAS: "x", setJWKS: "file:///none", setIssuer: "x", setAudience: "x",
	"sasl.server.callback.handler.class": "x", "sasl.server.max.receive.size": "7", "connections.max.reauth.ms": "7",
	"connection.failed.authentication.delay.ms": "7", bearerPrefix + "jwt.validator.class": "x",
	bearerPrefix + "sub.claim.name": "iss", bearerPrefix + "clock.skew.seconds": "0",
	bearerPrefix + "jwks.endpoint.refresh.ms": "7", bearerPrefix + "jwks.endpoint.retry.backoff.ms": "7",
	bearerPrefix + "jwks.endpoint.retry.backoff.max.ms": "7",
}

func TestEverySettingReachesSASL(t *testing.T) {
	issuer := pki.NewIssuer()
	token, now := issuer.Token("app", -10*time.Second), time.Now().UnixMilli()
	base := []string{"listeners=SASL_PLAINTEXT://127.0.0.1:0", "allow.insecure=true", setMechanisms + "=OAUTHBEARER",
		setJWKS + "=file://" + pki.Write(t.TempDir(), "jwks", issuer.JWKS()), setIssuer + "=" + issuer.Name,
		setAudience + "=" + issuer.Audience}
	effect := func(words ...string) string {
		o, err := given(append(base, words...)...).options()
		if err == nil {
			err = o.issuers[0].Start(t.Context(), slog.New(slog.DiscardHandler))
		}
		if err != nil {
			return err.Error()
		}
		l, keys := o.engine.Listeners[0].SASL, o.issuers[0]
		subject, _, _ := l.Verify(token, now)
		return fmt.Sprint(subject, l.Mechanisms, l.FailureDelay, l.ReceiveMax, keys.Refresh, keys.Retry, keys.RetryMax)
	}
	const usual = "app[{OAUTHBEARER 0}] 100ms 0 1h0m0s 100ms 10s"
	if got := effect(); got != usual {
		t.Fatal(got)
	}
	for name, value := range saslChanges {
		for _, prefix := range []string{"", "listener.name.sasl_plaintext."} {
			if effect(prefix+name+"="+value) == usual {
				t.Errorf("%s%s=%s changes nothing", prefix, name, value)
			}
		}
	}
}

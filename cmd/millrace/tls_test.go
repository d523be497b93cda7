package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"millrace/engine"
	"millrace/raftmeta/configdef"
	"millrace/test/pki"
)

func TestTLSSettings(t *testing.T) {
	ca, dir := pki.NewCA("ca"), t.TempDir()
	long := strings.NewReplacer("KEY", "ssl.keystore.location="+pki.Write(dir, "key", ca.Issue("a").PEM()),
		"TRUST", "ssl.truststore.location="+pki.Write(dir, "ca", ca.CertPEM()), "MUTUAL", "ssl.client.auth=required",
		"NEAR", "listeners=SSL://127.0.0.1:1", "FAR", "listeners=SSL://0.0.0.0:1", "PEERS", "peers=1@127.0.0.1:2",
		"SCRAM", "listeners=SASL_SSL://0.0.0.0:1 sasl.enabled.mechanisms=SCRAM-SHA-256")
	const good = "<nil>"
	for line, want := range map[string]string{
		"NEAR": "has no certificate", "NEAR KEY": good, "NEAR listener.name.ssl.KEY": good,
		"NEAR ssl.keystore.location=/none":                              "no such file",
		"NEAR KEY MUTUAL":                                               "trusts nobody",
		"NEAR KEY ssl.principal.mapping.rules=RULE:x":                   "want DEFAULT or RULE",
		"NEAR KEY listener.name.typo.MUTUAL":                            "promises",
		"NEAR KEY ssl.engine.factory.class=a.B":                         "promises",
		"KEY":                                                           "promises",
		"FAR KEY":                                                       "lacks encryption or authentication",
		"FAR KEY TRUST ssl.client.auth=requested":                       "lacks encryption or authentication",
		"FAR KEY TRUST MUTUAL":                                          good,
		"SCRAM KEY MUTUAL":                                              good,
		"SCRAM KEY listener.name.sasl_ssl.MUTUAL":                       "trusts nobody",
		"NEAR KEY PEERS security.inter.broker.protocol=SSL":             "listener PEER checks certificates",
		"NEAR KEY TRUST PEERS security.inter.broker.protocol=SSL":       good,
		"listeners=ADMIN://127.0.0.1:1 KEY admin.security.protocol=SSL": "another name",
	} {
		values, _ := assignments(strings.Fields(long.Replace(line)))
		s := settings{}
		s.add(values, "--set")
		if _, err := s.options(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v; want %s", line, err, want)
		}
	}
}

func TestLeaveForPlaintextKeepsACLsWhereNoneNeedsIt(t *testing.T) {
	key := "ssl.keystore.location=" + pki.Write(t.TempDir(), "key", pki.NewCA("ca").Issue("a").PEM())
	for more, on := range map[string]bool{"": true, ",PLAINTEXT://127.0.0.1:2": true, ",PLAINTEXT://:2": false} {
		o, err := given(setPlaintext+"=yes", key, "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"listeners=SASL_SSL://:1"+more).options()
		if err != nil || o.engine.Authorizer.On != on {
			t.Errorf("with %q they are not on=%v: %v", more, on, err)
		}
	}
}

func TestListenerTrustsOnlyItsOwn(t *testing.T) {
	s := settings{"ssl.truststore.location": {value: "all"}, "listener.name.a.ssl.truststore.certificates": {value: "own"}}
	if got := s.store("A", "ssl.truststore", "certificates"); got.Files != nil || got.PEM != "own" {
		t.Error(got)
	}
}

func TestEverySettingReachesTLS(t *testing.T) {
	l := &engine.Listener{Name: "A"}
	usual, _ := settings{}.tlsOptions("A", l)
	for _, name := range append(configdef.BrokerNames(), "ssl.crl.location") {
		// Stores of any type are read.
		if !strings.HasPrefix(name, "ssl.") || !configdef.Broker(name).Acts() || strings.HasSuffix(name, "store.type") {
			continue
		}
		if !slices.ContainsFunc([]string{"true", "required", "RULE:a/b/", ""}, func(v string) bool {
			o, err := settings{"listener.name.a." + name: {value: v}}.tlsOptions("A", l)
			return err == nil && !reflect.DeepEqual(o, usual)
		}) {
			t.Errorf("%s changes nothing", name)
		}
	}
}

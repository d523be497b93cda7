package compat

import (
	"fmt"
	"strings"
	"testing"

	"millrace/bench/process"
	"millrace/loadgen"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"
	"millrace/test/broker"
	"millrace/test/pki"
)

// The raw client of loadgen has its own way through TLS and SASL: with more in flight than a socket takes, and with
// connections that log in beside the load.
func TestRawClientSecured(t *testing.T) {
	t.Parallel()
	dir, ca, addr := t.TempDir(), pki.NewCA("ca"), fmt.Sprint("127.0.0.1:", process.FreePort())
	broker.Start(t, "", "--listen", "SASL_SSL://"+addr, "--set", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"--set", "ssl.keystore.location="+pki.Write(dir, "broker", ca.Issue("broker").PEM()),
		"--bootstrap-user", "alice", "--bootstrap-password-file", pki.Write(dir, "password", []byte("hush-hush")))
	common := fmt.Sprintf("brokers=%s tls-ca=%s sasl=scram-sha-256 user=alice property=sasl.password=hush-hush "+
		"create=true warmup=0s ", addr, pki.Write(dir, "ca", ca.CertPEM()))
	for mode, options := range map[workload.Mode]string{
		workload.Verify:      "rate=max size=50KB batch=16 connections=1 in-flight=32 messages=1024",
		workload.Connections: "rate=100 idle=3 slow=2 duration=1500ms",
	} {
		w := workload.New(mode)
		for pair := range strings.FieldsSeq(common + options) {
			name, text, _ := strings.Cut(pair, "=")
			if err := w.Set(name, text); err != nil {
				t.Fatal(err)
			}
		}
		r, err := loadgen.Run(t.Context(), &w)
		if err != nil || r.Client != workload.Raw || r.Acked == 0 || r.Partial != "" || len(r.Errors) > 0 {
			t.Fatalf("%s: %v: %+v", mode, err, r)
		}
		if n := r.Latencies[result.Connect].Count; n != int64(w.Idle+w.Slow) {
			t.Errorf("%s: %d idle and slow connections came about", mode, n)
		}
		var file strings.Builder
		if err := r.Write(&file); err != nil || strings.Contains(file.String(), "hush") {
			t.Errorf("%s: the result has the password, or: %v", mode, err)
		}
	}
}

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/bench/process"
	"millrace/loadgen/result"
	"millrace/loadgen/stub"
)

func TestFailIf(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	for condition, want := range map[string]int{"p99>1m": 0, "p99>1ns": exitThreshold} {
		file := filepath.Join(t.TempDir(), "r.json")
		// A verification is never void, however busy the machine is.
		code, _, stderr := invoke(t, t.Context(), "verify", "--brokers", s.Addr(0), "--create", "--delete", "--quiet",
			"--rate", "1000", "--warmup", "0s", "--duration", "300ms", "-o", file,
			"--fail-if", condition, "--fail-if", "max>2m")
		if code != want || strings.Contains(stderr, condition) != (want != 0) {
			t.Errorf("%s: exit %d: %s", condition, code, stderr)
		}
		if _, err := result.Load(file); err != nil {
			t.Error(err)
		}
	}
}

func TestWatch(t *testing.T) {
	s := stub.ForTest(t, stub.Options{})
	if code, _, stderr := invoke(t, t.Context(), "produce", "--watch", s.Addr(0)); code != exitUsage {
		t.Errorf("an address in use: exit %d: %s", code, stderr)
	}
	addr := fmt.Sprint("127.0.0.1:", process.FreePort())
	acked := regexp.MustCompile(`loadgen_acked_messages_total{load="produce",phase="measurement"} [1-9]`)
	ctx, seen := context.WithCancel(t.Context())
	defer seen()
	go func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if resp, err := http.Get("http://" + addr + "/metrics"); err == nil {
				if body, _ := io.ReadAll(resp.Body); acked.Match(body) {
					seen()
				}
				resp.Body.Close()
			}
		}
	}()
	_, _, stderr := invoke(t, ctx, "produce", "--brokers", s.Addr(0), "--create", "--quiet", "--rate", "1000",
		"--warmup", "0s", "--duration", "30s", "--watch", addr)
	if ctx.Err() == nil {
		t.Errorf("the metrics never showed the load: %s", stderr)
	}
}

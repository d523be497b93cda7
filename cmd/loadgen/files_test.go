package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/loadgen/stub"
)

// What can be known to be wrong is told before the first byte is sent: no topic is made, nothing is
// measured.
func TestWhatCannotBeIsToldBeforeTheLoad(t *testing.T) {
	s := stub.ForTest(t, stub.Options{})
	dir := t.TempDir()
	scenario := filepath.Join(dir, "two.yaml")
	text := `
common: {create: true, warmup: 0, duration: 1m}
loads: [{name: a/b, mode: produce}, {name: a b, mode: produce}, {name: half, mode: produce, rate: 50% of a b}]
`
	if err := os.WriteFile(scenario, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"produce --html /nope/x.html":             "--html: /nope/x.html cannot be written: no such file or directory",
		"produce -o /nope/x.json":                 "--output: /nope/x.json cannot be written",
		"produce --hlog " + dir:                   "is a directory",
		"produce --hlog x --html x":               "are the same file",
		"e2e --broker-pid 999999999":              "no process 999999999",
		"e2e --admin 127.0.0.1:1":                 "cost cannot be measured",
		"txn":                                     "has no transactions",
		"run " + scenario + " --html /nope/x":     "--html",
		"run " + scenario + " --dir " + scenario:  "--dir",
		"run " + scenario + " --dir " + dir:       `loads "a/b" and "a b" would both be written to`,
		"run " + scenario + " --only half":        "must run before it",
		"sweep --out /nope/model.json":            "--out: /nope/model.json cannot be written",
		"sweep --idempotence --out " + dir + "/m": "use --client franz",
		"sweep --threads 9 --out " + dir + "/m":   "9 threads for 4 connections",
		"sweep --turns some":                      `--turns "some": want a whole number`,
		"sweep --settle 5":                        `--settle "5": want a time with its unit`,
		"sweep --rung 1e999":                      "want a number that is not that large",
		"sweep --label cores":                     "want name=value",
		"limits --save /nope/x":                   "--save: /nope/x cannot be written",
		"limits /nope/result.json":                "/nope/result.json: no such file",
		"plan --rate 5 --host-network x":          `--host-network "x": want bits per second`,
		"plan --rate 5 --retention x":             `--retention "x": want a time`,
		"plan --rate 5 --model /nope/m":           "there is no model /nope/m: loadgen sweep --out makes one",
		"produce --sise 5":                        "unknown flag: --sise: did you mean --size?",
		"produce --rat 5":                         "did you mean --rate?",
		"limits --rounds":                         "--rounds needs a value",
		"e2e --seed -1":                           "want a number",
		"limits --rounds 99999999999999999999":    "want a number that is not that large",
		"report " + scenario:                      "this is no JSON, and so no result of loadgen",
		"merge":                                   "wants at least one file",
		"plan --failures two":                     `--failures "two": want a whole number`,
	} {
		args := strings.Fields(line)
		if slices.Contains([]string{"produce", "e2e", "txn", "run", "sweep"}, args[0]) {
			args = append(args, "--brokers", s.Addr(0))
		}
		if args[0] == "produce" || args[0] == "e2e" || args[0] == "txn" {
			args = append(args, "--create")
		}
		code, _, stderr := invoke(t, context.Background(), args...)
		if code != exitUsage && code != exitFailed || !strings.Contains(stderr, want) ||
			strings.Contains(stderr, "strconv") {
			t.Errorf("%s: exit %d, %q, want %q", line, code, stderr, want)
		}
	}
	for _, topic := range []string{"load", "txn"} {
		if s.Delete(topic) {
			t.Errorf("topic %s was made for nothing", topic)
		}
	}
}

// A device is written to and never replaced.
func TestDevicesStayDevices(t *testing.T) {
	s := stub.ForTest(t, stub.Options{})
	null := filepath.Join(t.TempDir(), "null")
	if err := os.Symlink(os.DevNull, null); err != nil {
		t.Fatal(err)
	}
	code, _, stderr := invoke(t, context.Background(), "produce", "--brokers", s.Addr(0), "--create", "--quiet",
		"--warmup", "0", "--messages", "100", "-o", null)
	if info, err := os.Stat(null); code != 0 || err != nil || info.Mode().IsRegular() {
		t.Errorf("exit %d, %q, %v", code, stderr, err)
	}
}

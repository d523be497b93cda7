//go:build deploy

package deploy

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/bench/process"
)

const (
	examples = "examples/deploy/"
	patience = 3 * time.Minute // for an emulated processor on a busy machine
)

// machines are the kernel's and rpm's names of the architectures.
var machines = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

func TestMain(m *testing.M) {
	if addrs := must(net.InterfaceAddrs()); len(addrs) > 0 {
		panic("these tests listen on all interfaces: run them by make test-deploy")
	}
	must(exec.Command("ip", "link", "set", "lo", "up").Output())
	must(0, os.Chdir("../.."))
	os.Setenv("PATH", fmt.Sprintf("%s/bin:%[1]s/.cache/tools/bin:%s", must(os.Getwd()), os.Getenv("PATH")))
	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func read(path string) string { return string(must(os.ReadFile(path))) }

func write(path, text string) { must(0, os.WriteFile(path, []byte(text), 0o600)) }

// sh runs a script that has to succeed, with arguments as $1 and so on, and returns all that it prints.
func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	args = append([]string{"--signal=KILL", "5m", "bash", "-euo", "pipefail", "-c", script, "sh"}, args...)
	out, err := exec.Command("timeout", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func matches(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			t.Errorf("no %q in\n%.3000s", p, text)
		}
	}
}

// start runs a broker until the test ends, when it has to stop cleanly.
func start(t *testing.T, program string, args ...string) *process.Process {
	p := must(process.Start(exec.Command(program, args...), ""))
	t.Cleanup(func() {
		if code, err := p.Stop(patience); code != 0 {
			t.Errorf("exit code %d: %v\n%s", code, err, p.LastWords())
		}
	})
	return p
}

// ready waits for the line that says so, and returns it.
func ready(t *testing.T, p *process.Process) string {
	t.Helper()
	m, err := p.Await(t.Context(), regexp.MustCompile("millrace ready.*\n"), patience)
	if err != nil {
		t.Fatal(err)
	}
	return m[0]
}

func roundTrip(t *testing.T) {
	t.Helper()
	matches(t, sh(t, "echo hello | millrace topic produce a; millrace topic consume a -e"), "^hello$")
}

func TestSchemas(t *testing.T) {
	const compose = "check-jsonschema --builtin-schema vendor.compose-spec"
	for file, checker := range map[string]string{
		"kubernetes.yaml": "kubernetes-validate --strict", "compose.yaml": compose, "quickstart.yaml": compose,
	} {
		sh(t, "$1 $2", checker, examples+file)
		wrong := t.TempDir() + "/" + file
		write(wrong, strings.ReplaceAll(read(examples+file), "ports:", "prots:"))
		matches(t, sh(t, "! $1 $2", checker, wrong), "prots")
	}
}

func TestExposureOfTheUnit(t *testing.T) {
	t.Log(sh(t, "systemd-analyze security --offline=true --threshold=15 $1 | tail -n 1", examples+"millrace.service"))
}

package broker

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/bench/process"
)

// readyWait is how long a start may take on a busy machine before it counts as failed.
const readyWait = 60 * time.Second

var built struct {
	once sync.Once
	path string
	dir  string // made for it
	err  error
}

// Binary builds millrace once per test process and returns its path. TESTED_PROGRAM names one that is built already.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("TESTED_PROGRAM"); path != "" {
		Use(path)
	}
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "millrace-bin"); built.err == nil {
			built.path, built.err = process.Build(context.Background(), built.dir, tags())
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return built.path
}

// tags let the program be the wrong variant that the environment names (internal/mutant).
func tags() string {
	if os.Getenv("MILLRACE_MUTANT") != "" {
		return "mutants"
	}
	return ""
}

// Use takes a program that is there instead of building one: for TestMain.
func Use(path string) { built.once.Do(func() { built.path = path }) }

// Remove deletes what Binary built: for TestMain.
func Remove() {
	if built.dir != "" {
		_ = os.RemoveAll(built.dir)
	}
}

// Process is a running broker.
type Process struct {
	Dir string // data directory

	*process.Broker
}

// Start runs a broker on dir (a temporary one when empty) with more arguments of serve,
// and ends it with the test.
func Start(t testing.TB, dir string, args ...string) *Process {
	t.Helper()
	p, err := Try(t, dir, args...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Try is Start for brokers that may refuse; the error has the program's words.
func Try(t testing.TB, dir string, args ...string) (*Process, error) {
	t.Helper()
	if dir == "" {
		dir = t.TempDir()
	}
	run, err := process.Serve(context.Background(), Binary(t), dir, "", readyWait, args...)
	p := &Process{Dir: dir, Broker: run}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("broker's log:\n%s", p.Log())
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, p.Log())
	}
	return p, nil
}

// Stop ends it with SIGTERM, which has to be clean.
func (p *Process) Stop(t testing.TB) {
	t.Helper()
	if code, err := p.Process.Stop(readyWait); err != nil || code != 0 {
		t.Fatalf("exit code %d after SIGTERM: %v", code, err)
	}
}

// Again ends it, with kill -9 or cleanly, and runs it on the same data and at the same address, with these
// arguments of serve. Take a new client to ask about groups afterwards: franz-go does not try again where it looks
// for a coordinator over a connection to the process that is gone.
func (p *Process) Again(t testing.TB, kill bool, args ...string) *Process {
	t.Helper()
	if kill {
		p.Kill()
	} else {
		p.Stop(t)
	}
	return Start(t, p.Dir, append([]string{"--listen", p.Addr}, args...)...)
}

// Dial connects to the first listener.
func (p *Process) Dial(t testing.TB) net.Conn {
	t.Helper()
	c, err := net.DialTimeout("tcp", p.Addr, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Resident is the process's resident memory in bytes.
func (p *Process) Resident(t testing.TB) int64 { return p.status(t, "VmRSS") << 10 }

// Threads is how many the process has, the kernel's for its rings among them.
func (p *Process) Threads(t testing.TB) int64 { return p.status(t, "Threads") }

// status is a number that the kernel tells of the process.
func (p *Process) status(t testing.TB, name string) int64 {
	t.Helper()
	n, err := p.Status(name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// CPUIn waits for so long, and is the processor time that the process has used meanwhile.
func (p *Process) CPUIn(t testing.TB, span time.Duration) time.Duration {
	t.Helper()
	before := p.cpu(t)
	time.Sleep(span)
	return p.cpu(t) - before
}

// cpu is the processor time the process has used.
func (p *Process) cpu(t testing.TB) time.Duration {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+2:]))
	user, _ := strconv.ParseInt(f[11], 10, 64)
	system, _ := strconv.ParseInt(f[12], 10, 64)
	return time.Duration(user+system) * 10 * time.Millisecond // USER_HZ is 100
}

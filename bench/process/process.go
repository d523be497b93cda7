// Package process runs a program for benchmarks and tests: it starts, stops and kills it, and keeps what
// it says.
//
// Not its job: what the program is, and what it is asked.
//
// In: a command. Out: a Process, which does not outlive this one.
package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Build makes the broker's program in dir from this module's tree, with build tags.
func Build(ctx context.Context, dir, tags string) (program string, err error) {
	program = filepath.Join(dir, "millrace"+tags)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags", tags, "-ldflags=-checklinkname=0",
		"-o", program, "millrace/cmd/millrace")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("process: build: %w\n%s", err, out)
	}
	return program, nil
}

// Process is a program that runs, or has run.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}

	mu   sync.Mutex
	said []byte
	log  *os.File // nil: none, and writing to it does nothing
}

// Errors of Await.
var (
	ErrEnded = errors.New("the program has ended")
	ErrHangs = errors.New("the program neither says it nor ends")
)

// Start runs a command. What it says is kept, and appended to the file log, too, unless that is "": a log
// that cannot be written, on a full disk, stops nobody.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	p := &Process{cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = p, p
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	var err error
	if log != "" {
		p.log, err = os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	}
	if err == nil {
		_, _ = fmt.Fprintln(p.log, "---", cmd)
		err = cmd.Start()
	}
	if err != nil {
		_ = p.log.Close()
		close(p.done)
		return p, fmt.Errorf("process: %w", err)
	}
	go func() {
		_ = cmd.Wait()
		_ = p.log.Close()
		close(p.done)
	}()
	return p, nil
}

// Broker is a millrace that runs, or has run.
type Broker struct {
	*Process
	Addr  string // of the first listener
	Admin string // "none": there is none
}

var ready = regexp.MustCompile(`(?m)^millrace ready: kafka (?:\w+://)?([^ ,]+).*, admin ([^ ,]+), .*$`)

// Serve starts a broker's program on a data directory, with more arguments, and waits until it is ready.
// Without --listen it gets a port that stays free when it is down. An error is that of Await; what the program
// said is in its log either way.
func Serve(ctx context.Context, program, data, log string, within time.Duration, args ...string) (*Broker, error) {
	if !slices.Contains(args, "--listen") { // every one is a listener more
		args = append([]string{"--listen", fmt.Sprintf("127.0.0.1:%d", FreePort())}, args...)
	}
	cmd := exec.Command(program, append([]string{"serve", "--data", data, "--admin", "127.0.0.1:0"}, args...)...)
	p, err := Start(cmd, log)
	b := &Broker{Process: p}
	if err != nil {
		return b, err
	}
	m, err := p.Await(ctx, ready, within)
	if err == nil {
		b.Addr, b.Admin = m[1], m[2]
	}
	return b, err
}

// mostSaid bounds what is kept.
const mostSaid = 16 << 20

// Write takes what the program says.
func (p *Process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.said) > mostSaid {
		p.said = append([]byte(nil), p.said[mostSaid/2:]...)
	}
	p.said = append(p.said, b...)
	_, _ = p.log.Write(b)
	return len(b), nil
}

// Log is what it has said.
func (p *Process) Log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return string(p.said)
}

// LastWords are the last lines of that.
func (p *Process) LastWords() string {
	lines := strings.Split(strings.TrimSpace(p.Log()), "\n")
	return "  | " + strings.Join(lines[max(0, len(lines)-25):], "\n  | ")
}

// Await waits until it has said something, and returns the pattern's groups. One that hangs is killed.
func (p *Process) Await(ctx context.Context, what *regexp.Regexp, within time.Duration) ([]string, error) {
	for late := time.Now().Add(within); ; {
		if m := what.FindStringSubmatch(p.Log()); m != nil {
			return m, nil
		}
		select {
		case <-p.done:
			if m := what.FindStringSubmatch(p.Log()); m != nil {
				return m, nil
			}
			return nil, fmt.Errorf("%w: %s\n%s", ErrEnded, p.cmd.ProcessState, p.LastWords())
		case <-ctx.Done():
			p.Kill()
			return nil, ctx.Err()
		case <-time.After(time.Millisecond):
		}
		if time.Now().After(late) {
			p.Kill()
			return nil, fmt.Errorf("%w within %v\n%s", ErrHangs, within, p.LastWords())
		}
	}
}

// given are the ports that FreePort has named: nobody may listen on them yet.
var given sync.Map

// FreePort finds one outside of the range that the kernel gives to clients: there, a client that dials a
// broker that is down may be given its very port, and so meet itself and keep the broker from coming back.
func FreePort() int {
	low, high := 10000, 30000
	var first, last int
	if text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range"); err == nil {
		if n, _ := fmt.Sscan(string(text), &first, &last); n == 2 && first < high {
			low, high = min(2000, first/2), first
			if 65535-last > first {
				low, high = last+1, 65536
			}
		}
	}
	for range 200 {
		port := low + rand.IntN(high-low)
		if _, taken := given.LoadOrStore(port, true); taken {
			continue
		}
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			_ = l.Close()
			return port
		}
	}
	return 0 // the broker takes any
}

// Pid is the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done is closed when it has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Alive says whether it runs.
func (p *Process) Alive() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends a signal.
func (p *Process) Signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

// Freeze is SIGSTOP, and waits until all threads have stopped. One thread is told and stops the others when it gets a
// processor: on a busy machine they answer requests until then.
func (p *Process) Freeze() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return unix.Waitid(unix.P_PID, p.Pid(), new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}

// Kill is kill -9; it waits for the end. Of none that was started it does nothing.
func (p *Process) Kill() {
	if p == nil {
		return
	}
	if p.cmd.Process != nil {
		_ = p.cmd.Process.Kill()
	}
	<-p.done
}

// Stop is SIGTERM: it returns the exit code, or an error when the program has to be killed.
func (p *Process) Stop(within time.Duration) (code int, err error) {
	p.Signal(syscall.SIGTERM)
	return p.Wait(within)
}

// Wait waits for the end: it returns the exit code, −1 for a signal, or an error when it comes too late.
func (p *Process) Wait(within time.Duration) (code int, err error) {
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(within):
		p.Kill()
		return -1, fmt.Errorf("process: no end within %v\n%s", within, p.LastWords())
	}
}

// Status is a number of /proc/PID/status; sizes are in KiB.
func (p *Process) Status(name string) (n int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err == nil {
		_, rest, _ := strings.Cut(string(text), name+":")
		_, err = fmt.Sscan(rest, &n)
	}
	return n, err
}

// Files are the names of what it has open, one for each descriptor.
func (p *Process) Files() (names []string) {
	fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Pid())) // fails for a bad pattern only
	for _, fd := range fds {
		if name, err := os.Readlink(fd); err == nil {
			names = append(names, name)
		}
	}
	return names
}

// Deleted are the segments that it has open or mapped, though they have no name any more: their space is not free.
func (p *Process) Deleted() (names []string) {
	maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.Pid())) // one that has ended has none
	for _, name := range append(strings.Split(string(maps), "\n"), p.Files()...) {
		if strings.Contains(filepath.Base(name), ".log") && strings.HasSuffix(name, " (deleted)") {
			names = append(names, name)
		}
	}
	return names
}

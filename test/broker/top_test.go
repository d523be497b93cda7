package broker

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"millrace/internal/admin/status"

	"golang.org/x/sys/unix"
)

// pseudoTerminal returns the side of the person and that of the program.
func pseudoTerminal(t *testing.T) (person, program *os.File) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	person = os.NewFile(uintptr(fd), "ptmx")
	t.Cleanup(func() { person.Close(); program.Close() })
	_ = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	n, _ := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	if program, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	return person, program
}

func TestTop(t *testing.T) {
	p := Start(t, "", small...)
	person, program := pseudoTerminal(t)
	before, _ := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS)
	cmd := exec.CommandContext(t.Context(), Binary(t), "top", "--admin", p.Admin, "--interval", "100ms")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = program, program, program, append(os.Environ(), "TERM=xterm")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	sees := func(want string) {
		t.Helper()
		_ = person.SetReadDeadline(time.Now().Add(readyWait))
		for seen, buf := "", make([]byte, 4096); !strings.Contains(seen, want); {
			n, err := person.Read(buf)
			if seen += string(buf[:n]); err != nil {
				t.Fatalf("no %q: %v\n%q", want, err, seen[max(0, len(seen)-len(buf)):])
			}
		}
	}
	sees("core 0")
	p.cli(t, "hello\n", "topic", "produce", "orders")
	sees("orders")

	code, out, errs := p.cli(t, "", "top", "--admin", p.Admin)
	if code != 0 || !strings.Contains(out, "\norders ") || strings.Contains(out, "\x1b") {
		t.Errorf("into a pipe: code %d\n%s%s", code, out, errs)
	}
	var o status.Overview
	_, out, _ = p.cli(t, "", "top", "--admin", p.Admin, "--json")
	if err := json.Unmarshal([]byte(out), &o); err != nil || o.Brokers != 1 {
		t.Errorf("--json: %v\n%s", err, out)
	}

	p.Kill()
	sees("OLD FIGURES")
	fmt.Fprint(person, "q")
	sees("\x1b[?1049l")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	if after, _ := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS); *after != *before {
		t.Errorf("the terminal was %+v and is left %+v", before, after)
	}
	if code, _, errs := p.cli(t, "", "top", "--admin", p.Admin); code != 3 {
		t.Errorf("without a broker: code %d: %s", code, errs)
	}
}

package broker

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// Ctrl-C ends the tee of `millrace serve 2>&1 | tee log` first.
func TestStopsCleanlyWithoutAReaderOfItsLog(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	must(t, err)
	cmd := exec.CommandContext(within(t, 2*readyWait), Binary(t), "serve", "--data", t.TempDir(),
		"--listen", "127.0.0.1:0", "--admin", "none")
	cmd.Stdout, cmd.Stderr = w, w
	must(t, cmd.Start())
	_ = w.Close()
	for lines := bufio.NewScanner(r); lines.Scan() && !strings.Contains(lines.Text(), "millrace ready"); {
	}
	_ = r.Close()
	_ = cmd.Process.Signal(syscall.SIGINT) // Wait tells if it has ended already
	must(t, cmd.Wait())
}

package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// dialogue is a program that says lines and is told what to do.
type dialogue struct {
	cmd   *exec.Cmd
	to    io.WriteCloser
	lines chan string // closed when it has ended
	err   error       // of its end
	at    programState
}

// programState is where a program is in its dialogue.
type programState int

const (
	absent programState = iota
	working
	asking // how its transaction is to end
	ending // it was told
)

func (d *dialogue) state() programState {
	if d == nil {
		return absent
	}
	return d.at
}

var errGone, errSilent = errors.New("it ended"), errors.New("it hangs")

func (f *flow) group() string { return f.out + "-group" }

// launch starts an instance of a flow's program.
func (c *campaign) launch(f *flow, mode string) error {
	cmd := f.command(c.tools)
	cmd.Args = append(cmd.Args, mode)
	cmd.Env = append(append(os.Environ(), cmd.Env...), "BOOTSTRAP="+c.broker.addr,
		"IN="+f.in, "OUT="+f.out, "GROUP="+f.group(), "TXN="+f.out, "FOREIGN=", "PREFIX=")
	log, err := os.OpenFile(filepath.Join(c.logs, "transform-"+strings.ReplaceAll(f.client, " ", "-")+".log"),
		os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	var complaints bytes.Buffer
	cmd.Stderr = io.MultiWriter(log, &complaints)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	d := &dialogue{cmd: cmd, lines: make(chan string, 1000)}
	out, err := cmd.StdoutPipe()
	if err == nil {
		d.to, err = cmd.StdinPipe()
	}
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		_ = log.Close()
		return err
	}
	f.now = d
	go func() {
		for s := bufio.NewScanner(out); s.Scan(); {
			fmt.Fprintln(log, "said", s.Text())
			d.lines <- s.Text()
		}
		if d.err = cmd.Wait(); d.err != nil {
			d.err = fmt.Errorf("%w: %s", d.err, lastLines(complaints.String(), 10))
		}
		_ = log.Close()
		close(d.lines)
	}()
	return nil
}

// instance starts one that will have transactions, and waits until it may begin.
func (c *campaign) instance(f *flow) error {
	if err := c.launch(f, "run"); err != nil {
		return err
	}
	_, err := f.now.expect("READY")
	return err
}

func (d *dialogue) say(word string) {
	if _, _ = fmt.Fprintln(d.to, word); d.at == asking {
		d.at = ending
	}
}

// expect waits for a line that begins with one of these words. A program that is idle goes on, unless it
// is waited for.
func (d *dialogue) expect(words ...string) (string, error) {
	late := time.After(patience)
	for {
		select {
		case line, more := <-d.lines:
			if !more {
				return "", fmt.Errorf("%w instead of saying %v: %v", errGone, words, d.err)
			}
			if d.at = working; strings.HasPrefix(line, "OPEN") {
				d.at = asking
			}
			for _, w := range words {
				if strings.HasPrefix(line, w) {
					return line, nil
				}
			}
			if line != "IDLE" {
				return "", fmt.Errorf("it said %s, want %v", line, words)
			}
			d.say("go")
		case <-late:
			return "", fmt.Errorf("%w: within %v it did not say %v", errSilent, patience, words)
		}
	}
}

// left waits for the end of a program that has nothing more to do.
func (d *dialogue) left() error {
	late := time.After(patience)
	for {
		select {
		case line, more := <-d.lines:
			if !more {
				d.at = absent
				return d.err
			}
			return errors.New("it goes on: " + line)
		case <-late:
			return fmt.Errorf("it does not end within %v", patience)
		}
	}
}

// kill is kill -9; it waits for the end. Of none that was started it does nothing.
func (d *dialogue) kill() {
	if d == nil {
		return
	}
	_ = syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL)
	for range d.lines { // until it is closed
	}
	d.at = absent
}

// open waits until a transaction has everything but its end.
func (f *flow) open() error {
	line, err := f.now.expect("OPEN")
	f.opened(line)
	return err
}

func (f *flow) opened(line string) { _, _ = fmt.Sscanf(line, "OPEN %d", &f.pending) }

// end lets the next transaction end in one of both ways.
func (f *flow) end(how string) error {
	if err := f.open(); err != nil {
		return err
	}
	f.now.say(how)
	if how == "commit" {
		return f.ended()
	}
	_, err := f.now.expect("ABORTED")
	return err
}

// ended waits for the end of a transaction that is to be committed. A client may abort it, for a member that
// came or went, say; then the same records come again.
func (f *flow) ended() error {
	for {
		word, err := f.now.expect("COMMITTED", "ABORTED")
		if err != nil {
			return err
		}
		if word == "COMMITTED" {
			f.committed += f.pending
			return nil
		}
		if err := f.open(); err != nil {
			return err
		}
		f.now.say("commit")
	}
}

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"millrace/test/docs"
)

const (
	exampleLimit = 5 * time.Minute  // Maven fetches a good deal, once
	stopLimit    = 20 * time.Second // from Ctrl-C to the end
)

// examples runs the folders of examples/ by the commands that their READMEs show, and the program in
// the project's README. What a producer says it delivered, its consumer has to say it read.
func (c *campaign) examples(ctx context.Context) {
	for _, name := range []string{"python", "java", "go", "node"} {
		dir, err := c.tools.copyExample(name)
		if err != nil {
			c.verdict("example "+name, "copy", err, 0)
			continue
		}
		c.example(ctx, name, dir)
	}
	_ = c.judge("README", "kafka-python", func() error { return c.firstProgram(ctx) })
}

// copyExample leaves the tree clean: what the commands install stays in the cache.
func (t *tools) copyExample(name string) (string, error) {
	from, to := filepath.Join(t.repo, "examples", name), filepath.Join(t.cache, "examples", name)
	return to, filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if slices.Contains([]string{".venv", "node_modules", "target", "__pycache__"}, d.Name()) {
			return filepath.SkipDir
		}
		at := filepath.Join(to, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(at, 0o755)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(at, data, 0o644)
	})
}

func (c *campaign) example(ctx context.Context, name, dir string) {
	blocks, err := docs.Blocks(c.tools.repo, "examples/"+name+"/README.md")
	if err != nil || len(blocks) == 0 {
		c.verdict("example "+name, "README", errors.Join(err, errors.New("no commands")), 0)
		return
	}
	var delivered []string
	for command := range strings.SplitSeq(strings.TrimSpace(blocks[0].Text), "\n") {
		start := time.Now()
		x := c.shell(dir, command)
		what, err := "install", error(nil)
		switch {
		case strings.Contains(command, "consumer"):
			// All are of one group. Who loses its LeaveGroup stays for a session, which each new coordinator
			// begins anew.
			resume := c.broker.holdRestarts()
			what, err = "consumer", x.until(ctx, delivered)
			resume()
		case strings.Contains(command, "producer"):
			what, err = "producer", x.until(ctx, nil)
			if delivered = x.orders(); err == nil && len(delivered) != 10 {
				err = fmt.Errorf("%d orders were delivered, not 10: %s", len(delivered), x.out.String())
			}
		default:
			if err = runGroup(ctx, x.cmd, exampleLimit); err != nil {
				err = fmt.Errorf("%w: %s", err, x.errors.String())
			}
		}
		c.verdict("example "+name, what, err, time.Since(start))
		if err != nil {
			return
		}
	}
}

// firstProgram is the one in the README, with the address of this broker.
func (c *campaign) firstProgram(ctx context.Context) error {
	blocks, err := docs.Blocks(c.tools.repo, "README.md")
	i := slices.IndexFunc(blocks, func(b docs.Block) bool { return b.Lang == "python" })
	if err != nil || i < 0 {
		return errors.Join(err, errors.New("no program in Python"))
	}
	file := filepath.Join(c.tools.cache, "readme.py")
	text := strings.ReplaceAll(blocks[i].Text, "localhost:9092", c.broker.addr)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	return c.shell(c.tools.cache, "exec "+c.tools.python+" -u "+file).until(ctx, []string{"{'hello': 'world'}"})
}

// program is a command as a terminal runs it: in a group of its own, which gets Ctrl-C.
type program struct {
	cmd         *exec.Cmd
	out, errors lockedBuffer
}

func (c *campaign) shell(dir, command string) *program {
	x := &program{cmd: exec.Command("bash", "-c", command)}
	x.cmd.Dir = dir
	x.cmd.Env = slices.Concat(os.Environ(), ownModule, []string{"BOOTSTRAP_SERVERS=" + c.broker.addr})
	x.cmd.Stdout, x.cmd.Stderr = &x.out, &x.errors
	x.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return x
}

// until runs the program until it has said all of these lines, and ends it by Ctrl-C; without lines
// until it ends. It may not complain. Its exit code after Ctrl-C is that of the tool around it
// (Maven, npm, go run), so only the time counts.
func (x *program) until(ctx context.Context, lines []string) error {
	if err := x.cmd.Start(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- x.cmd.Wait() }()
	defer func() { _ = syscall.Kill(-x.cmd.Process.Pid, syscall.SIGKILL) }()
	late, tick := time.After(exampleLimit), time.NewTicker(100*time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			if err == nil && lines != nil {
				err = errors.New("it ended by itself")
			}
			return x.complaint(err)
		case <-ctx.Done():
			return ctx.Err()
		case <-late:
			return x.complaint(fmt.Errorf("not done within %v: %s", exampleLimit, x.out.String()))
		case <-tick.C:
		}
		said := strings.Split(x.out.String(), "\n")
		if lines == nil || slices.ContainsFunc(lines, func(l string) bool { return !slices.Contains(said, l) }) {
			continue
		}
		err := x.complaint(nil)
		_ = syscall.Kill(-x.cmd.Process.Pid, syscall.SIGINT)
		select {
		case <-done:
		case <-time.After(stopLimit):
			err = errors.Join(err, fmt.Errorf("it goes on for %v after Ctrl-C", stopLimit))
		}
		return err
	}
}

// colours are what Maven ends with, on any terminal.
var colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// complaint adds what stands on standard error, but for the news of go run's downloads.
func (x *program) complaint(err error) error {
	for l := range strings.SplitSeq(colours.ReplaceAllString(x.errors.String(), ""), "\n") {
		if l != "" && !strings.HasPrefix(l, "go: downloading") {
			err = errors.Join(err, errors.New(l))
		}
	}
	return err
}

// orders are the lines that tell of a record: TOPIC-PARTITION@OFFSET KEY VALUE.
func (x *program) orders() []string {
	return slices.DeleteFunc(strings.Split(x.out.String(), "\n"),
		func(l string) bool { return !strings.HasPrefix(l, "orders-") })
}

// lockedBuffer can be read while a program writes it.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

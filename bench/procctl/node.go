package procctl

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"millrace/bench/kafka"
	"millrace/bench/process"
)

// Node is one broker with a data directory of its own.
type Node struct {
	Name string
	Addr string // once it was started
	// Admin is the address that tells how a broker of ours works; "": there is none.
	Admin string
	Dir   string
	JVM   bool

	*process.Process // of this life
	launch           func(ctx context.Context) (*process.Process, string, error)
	began            time.Time
	first            time.Duration // from then until it answered anything
}

// Millrace is our broker with more arguments of serve.
func Millrace(binary, dir, name string, args ...string) *Node {
	n := &Node{Name: name, Dir: dir}
	n.launch = func(context.Context) (*process.Process, string, error) {
		addr := fmt.Sprintf("127.0.0.1:%d", portLikeDefault())
		n.Admin = fmt.Sprintf("127.0.0.1:%d", process.FreePort())
		p, err := process.Start(exec.Command(binary, append([]string{"serve", "--data", filepath.Join(dir, "data"),
			"--listen", addr, "--admin", n.Admin, "--stop-timeout", patience.String()}, args...)...),
			filepath.Join(dir, "broker.log"))
		return p, addr, err
	}
	return n
}

// Program is a server that listens on the address which it gets as its last argument.
func Program(binary, dir, name string, args ...string) *Node {
	n := &Node{Name: name, Dir: dir}
	n.launch = func(context.Context) (*process.Process, string, error) {
		addr := fmt.Sprintf("127.0.0.1:%d", portLikeDefault())
		p, err := process.Start(exec.Command(binary, append(args, addr)...), filepath.Join(dir, "server.log"))
		return p, addr, err
	}
	return n
}

// Kafka is a real Apache Kafka.
func Kafka(jars *kafka.Jars, dir, name string, extra map[string]string) *Node {
	n := &Node{Name: name, Dir: dir, JVM: true}
	fresh := true
	n.launch = func(ctx context.Context) (*process.Process, string, error) {
		o := kafka.Options{Dir: dir, Heap: "1g", Extra: extra, Wipe: fresh, Wait: patience}
		fresh = false
		b, err := jars.Start(ctx, o)
		if err != nil {
			return nil, "", err
		}
		return b.Process, b.Addr, nil
	}
	return n
}

// patience bounds a start and a stop.
const patience = 10 * time.Minute

// Start makes the process and waits until probe succeeds. It returns how long that took.
func (n *Node) Start(ctx context.Context, probe Probe) (time.Duration, error) {
	if err := os.MkdirAll(n.Dir, 0o755); err != nil {
		return 0, err
	}
	n.began = time.Now()
	var err error
	if n.Process, n.Addr, err = n.launch(ctx); err != nil {
		return 0, err
	}
	n.first = 0
	for {
		err := n.try(ctx, probe)
		took := time.Since(n.began)
		if err == nil {
			return took, nil
		}
		select {
		case <-n.Done():
			return took, fmt.Errorf("procctl: %s ended at its start: %w\n%s", n.Name, err, n.LastWords())
		case <-ctx.Done():
			return took, ctx.Err()
		case <-time.After(3 * time.Millisecond):
		}
		if took > patience {
			return took, fmt.Errorf("procctl: %s does not serve: %w\n%s", n.Name, err, n.LastWords())
		}
	}
}

func (n *Node) try(ctx context.Context, probe Probe) error {
	if n.first == 0 {
		if err := Answers(ctx, n.Addr); err != nil {
			return err
		}
		n.first = time.Since(n.began)
	}
	return probe(ctx, n.Addr)
}

// Answered is how long the last start took until any request was answered.
func (n *Node) Answered() time.Duration { return n.first }

// Stop ends it with SIGTERM and says how long that took. Of a node that was not started it does nothing.
func (n *Node) Stop() (time.Duration, error) {
	if n.Process == nil {
		return 0, nil
	}
	begin := time.Now()
	_, err := n.Process.Stop(patience)
	return time.Since(begin), err
}

// Kill ends the process of the latest start, also where it is deferred before that start.
func (n *Node) Kill() { n.Process.Kill() }

// Files is how many descriptors the process has open.
func (n *Node) Files() int {
	all, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	return len(all)
}

// portLikeDefault is a free port with which a broker pins its cores as it does with 9092, where the port decides that
// (package sched). Which processors they have is worth up to a third of the requests.
func portLikeDefault() int {
	for {
		if port := process.FreePort(); port == 0 || (port-9092)%runtime.NumCPU() == 0 {
			return port
		}
	}
}

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"millrace/bench/kafka"
	"millrace/bench/process"
)

// broker is what the suites talk to. Its data survives stop and start.
type broker struct {
	what   string // one line for the report
	addr   string
	logDir string                                              // where partitions' directories are
	launch func(ctx context.Context) (*process.Process, error) // nil: somebody else runs it
	run    *process.Process
	end    func() error // of a cluster, which has no one process

	aided      bool        // of three: clients that do not get over a restart are helped
	restarting *sync.Mutex // of three: none is restarted while it is held
}

func (b *broker) start(ctx context.Context) (err error) {
	if b.launch != nil {
		b.run, err = b.launch(ctx)
	}
	return err
}

// exitSigterm is how a JVM ends after SIGTERM.
const exitSigterm = 143

// stop is a clean one.
func (b *broker) stop() error {
	if b.run == nil {
		return nil
	}
	code, err := b.run.Stop(30 * time.Second)
	if err == nil && code != 0 && code != exitSigterm {
		err = fmt.Errorf("the broker left with exit code %d: %s", code, b.run.LastWords())
	}
	return err
}

// close is the last stop.
func (b *broker) close() error {
	if b.rolls() {
		return b.end()
	}
	return b.stop()
}

// command is a broker started by a command line with {port}, {admin} and {data} in it; what it says goes
// to log.
func command(what, dir, log string, words ...string) *broker {
	port, data := process.FreePort(), filepath.Join(dir, "data")
	b := &broker{what: what, addr: fmt.Sprintf("127.0.0.1:%d", port), logDir: filepath.Join(data, "log")}
	replace := strings.NewReplacer("{port}", fmt.Sprint(port), "{admin}", fmt.Sprint(process.FreePort()),
		"{data}", data)
	b.launch = func(ctx context.Context) (*process.Process, error) {
		argv := make([]string, len(words))
		for i, a := range words {
			argv[i] = replace.Replace(a)
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
		p, err := process.Start(exec.Command(argv[0], argv[1:]...), log)
		if err == nil {
			err = kafka.WaitPort(ctx, b.addr, p.Done(), 30*time.Second)
		}
		if err != nil {
			p.Kill()
			return p, fmt.Errorf("compat: broker: %w\n%s", err, p.LastWords())
		}
		return p, nil
	}
	return b
}

// apache is a real Kafka: the oracle for the suites themselves.
func apache(t *tools, dir string) *broker {
	port := process.FreePort()
	return &broker{what: "Apache Kafka " + kafka.Version, addr: fmt.Sprintf("127.0.0.1:%d", port),
		logDir: filepath.Join(dir, "data"), launch: func(ctx context.Context) (*process.Process, error) {
			b, err := t.oracle.Start(ctx, kafka.Options{Dir: dir, Port: port, Heap: "512m", Extra: soon})
			if err != nil {
				return nil, err
			}
			return b.Process, nil
		}}
}

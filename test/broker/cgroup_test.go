package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/process"
	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/test/wire"
)

// A broker in a group of its own, as under systemd, knows that group's limit. Readers that stand still are all
// answered, though their batches lie in more pages than the limit allows.
func TestStalledReadersInACgroup(t *testing.T) {
	const limit, batches, apart = 256 << 20, 400, 3
	program := confined(t, limit)
	onEngines(t, func(t *testing.T, io string) {
		p, _ := withOldSegment(t, io, batches, 2*vfs.PageWindow/apart-100_000)
		p.confine(t, program, io, limit)
		var readers []func() error
		for offset := int64(0); offset < batches; offset += apart {
			readers = append(readers, slowReader(t, p.Dial(t), offset))
		}
		closed := 0
		for _, finish := range readers {
			err := finish()
			if errors.Is(err, wire.ErrClosed) && firstVersion() == "" { // the second has no room for all sockets (0066)
				closed, err = closed+1, nil
			}
			must(t, err)
		}
		if t.Logf("%d of %d were closed", closed, len(readers)); closed == len(readers) {
			t.Error("nobody is served")
		}
		p.Stop(t)
	})
}

// Sockets have room for more than the limit, and in a group of the second version that counts. The broker lives, and
// serves one more than the readers that stand still.
func TestReadersSocketsInACgroup(t *testing.T) {
	inASmallGroup(t, func(t *testing.T, p *Process) {
		for range manySockets {
			slowReader(t, p.Dial(t), 0)
		}
		must(t, slowReader(t, p.Dial(t), 1)())
	})
}

// And more writers than it has memory for, which have to wait.
func TestWritersSocketsInACgroup(t *testing.T) {
	inASmallGroup(t, func(t *testing.T, p *Process) {
		frame, ended := frameOf(produceOne("old", socketBatch)), make(chan error, manySockets)
		for range manySockets {
			conn := p.Dial(t)
			must(t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
			go func() {
				_, err := conn.Write(frame)
				if err == nil {
					_, err = conn.Read(make([]byte, 1))
				}
				ended <- err
			}()
		}
		for range manySockets {
			must(t, <-ended)
		}
	})
}

// And producers that write once to each partition, whose states would be twice the limit. It starts again after a kill,
// and knows the retry of another topic's producer that was there before them all.
func TestShortLivedProducersInACgroup(t *testing.T) {
	const limit, partitions, producers = 256 << 20, 250, 10_000
	program := confined(t, limit)
	onEngines(t, func(t *testing.T, io string) {
		p := Start(t, t.TempDir(), "--io", io)
		createTopic(t, client(t, p), "flooded", partitions, nil)
		createTopic(t, client(t, p), "calm", 1, nil)
		p.confine(t, program, io, limit)
		p.firstBatches(t, "calm", 1, 1)
		p.firstBatches(t, "flooded", partitions, producers)
		if p.metric(t, "millrace_producers_evicted_active_total") == 0 ||
			!strings.Contains(p.Log(), "too many producer ids") {
			t.Error("nobody is told")
		}
		p.Kill()
		p.serveConfined(t, program, io, limit)
		if offset := p.firstBatches(t, "calm", 1, 1); offset != 0 {
			t.Errorf("a retry was appended at %d", offset)
		}
		p.Stop(t)
	})
}

// firstBatches has the producers 0 … n−1 send theirs to each partition, and returns the last offset.
func (p *Process) firstBatches(t *testing.T, topic string, partitions, n int) (offset int64) {
	const inFlight = 50
	c, err := wire.Dial(p.Addr, 5*time.Minute)
	must(t, err)
	defer c.Close()
	for id := range n + inFlight {
		if id < n {
			var b batch.Builder
			b.Reset(batch.Options{Idempotent: true, ProducerID: int64(id)})
			b.Add(time.Now().UnixMilli(), nil, nil, nil)
			v, err := b.Finish()
			must(t, err)
			must(t, c.Send(produceOf(topic, slices.Repeat([][]byte{v}, partitions)...)))
		}
		if id >= inFlight {
			resp, err := c.Take()
			must(t, err)
			for _, part := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
				if offset = part.BaseOffset; part.ErrorCode != 0 {
					t.Fatalf("error code %d", part.ErrorCode)
				}
			}
		}
	}
	return offset
}

const manySockets, socketBatch = 300, 1_500_000

// inASmallGroup tests each engine with two such batches in "old", and less memory than one for each socket.
func inASmallGroup(t *testing.T, test func(*testing.T, *Process)) {
	const limit = 256 << 20
	program := confined(t, limit)
	onEngines(t, func(t *testing.T, io string) {
		p, _ := withOldSegment(t, io, 2, socketBatch)
		p.confine(t, program, io, limit)
		test(t, p)
		p.Stop(t)
	})
}

// confine starts it again as a program that confined has made.
func (p *Process) confine(t *testing.T, program, io string, limit int) {
	p.Stop(t)
	p.serveConfined(t, program, io, limit)
}

func (p *Process) serveConfined(t *testing.T, program, io string, limit int) {
	var err error
	p.Broker, err = process.Serve(t.Context(), program, p.Dir, "", readyWait, "--cores", "1", "--io", io)
	must(t, err)
	await(t, "it has sized itself by the limit", func() bool {
		return strings.Contains(p.Log(), fmt.Sprint("core_memory=", limit/2))
	})
}

// confined is the broker's program in a new group with so many bytes of memory. That is below the test's, where the
// kernel allows it: in the second version only the root has both processes and groups with limits.
func confined(t *testing.T, bytes int) (program string) {
	above, limit := "/sys/fs/cgroup", "memory.max"
	if own := firstVersion(); own != "" {
		above, limit = filepath.Join(above, "memory", own), "memory.limit_in_bytes"
	} else if on, _ := os.ReadFile(above + "/cgroup.subtree_control"); !strings.Contains(string(on), "memory") {
		t.Skip("no memory controller")
	}
	group, err := os.MkdirTemp(above, "millrace")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { must(t, os.Remove(group)) })
	must(t, os.WriteFile(filepath.Join(group, limit), fmt.Append(nil, bytes), 0))
	program = filepath.Join(t.TempDir(), "millrace")
	script := fmt.Sprintf("#!/bin/sh\necho $$ > '%s/cgroup.procs' && exec '%s' \"$@\"\n", group, Binary(t))
	must(t, os.WriteFile(program, []byte(script), 0o700))
	return program
}

// firstVersion is the test's group, if the memory controller is of that version.
func firstVersion() string {
	own, _ := os.ReadFile("/proc/self/cgroup")
	if m := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own); m != nil {
		return string(m[1])
	}
	return ""
}

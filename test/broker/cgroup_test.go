package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"millrace/bench/process"
	"millrace/internal/vfs"
)

// A broker in a group of its own, as under systemd, knows that group's limit. Readers that stand still are all
// answered, though their batches lie in more pages than the limit allows.
func TestStalledReadersInACgroup(t *testing.T) {
	const limit, batches, apart = 256 << 20, 400, 3
	program := confined(t, limit)
	onEngines(t, func(t *testing.T, io string) {
		p, _ := withOldSegment(t, io, batches, 2*vfs.PageWindow/apart-100_000)
		p.Stop(t)
		var err error
		p.Broker, err = process.Serve(t.Context(), program, p.Dir, "", readyWait, "--cores", "1", "--io", io)
		must(t, err)
		await(t, "it has sized itself by the limit", func() bool {
			return strings.Contains(p.Log(), fmt.Sprint("core_memory=", limit/2))
		})
		var readers []func() error
		for offset := int64(0); offset < batches; offset += apart {
			readers = append(readers, slowReader(t, p.Dial(t), offset))
		}
		for _, finish := range readers {
			must(t, finish())
		}
		p.Stop(t)
	})
}

// confined is the broker's program in a new group below the test's, with so many bytes of memory.
func confined(t *testing.T, bytes int) (program string) {
	own, _ := os.ReadFile("/proc/self/cgroup")
	m := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own)
	if m == nil {
		t.Skip("no memory controller of the first version")
	}
	group, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", string(m[1])), "millrace")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { must(t, os.Remove(group)) })
	must(t, os.WriteFile(filepath.Join(group, "memory.limit_in_bytes"), fmt.Append(nil, bytes), 0))
	program = filepath.Join(t.TempDir(), "millrace")
	script := fmt.Sprintf("#!/bin/sh\necho $$ > '%s/cgroup.procs' && exec '%s' \"$@\"\n", group, Binary(t))
	must(t, os.WriteFile(program, []byte(script), 0o700))
	return program
}

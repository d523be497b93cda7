package sched

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Server is what decides where its cores run.
type Server struct {
	Cores int
	Port  int // servers of one host begin at different processors, by their ports
	// Dir is where it makes its writes durable; "": nowhere, or its peers may share the host and the disk.
	Dir string
}

// Processors has one for each core. −1: the process may use too few to leave one over, and the kernel had better
// choose. Of two processors a core takes the one that its disk interrupts, so that no commit wakes the other:
// docs/decisions/0004-default-cores.md.
func (s Server) Processors() []int {
	var set unix.CPUSet
	_ = unix.SchedGetaffinity(0, &set) // none, if that fails
	var allowed []int
	for cpu := range len(set) * 64 {
		if set.IsSet(cpu) {
			allowed = append(allowed, cpu)
		}
	}
	return s.among(allowed, diskProcessor)
}

func (s Server) among(allowed []int, ofDisk func(dir string) int) []int {
	if len(allowed) <= s.Cores {
		return slices.Repeat([]int{-1}, s.Cores)
	}
	if len(allowed) == 2 && s.Dir != "" {
		if cpu := ofDisk(s.Dir); slices.Contains(allowed, cpu) {
			return []int{cpu}
		}
	}
	cpus := make([]int, s.Cores)
	for i := range cpus {
		cpus[i] = allowed[(len(allowed)-1-i+s.Port)%len(allowed)]
	}
	return cpus
}

// diskProcessor is the one that takes the interrupts of a directory's disk; −1: not known, or several do.
func diskProcessor(dir string) int {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return -1
	}
	block := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	device, err := os.Readlink(block + "/device")
	if err != nil {
		device, err = os.Readlink(block + "/../device") // of a partition
	}
	if err != nil {
		return -1
	}
	table, _ := os.ReadFile("/proc/interrupts")
	return interrupted(string(table), filepath.Base(device))
}

// interrupted is the processor that has had nine tenths of a device's interrupts, by the text of /proc/interrupts;
// −1: none has. Their names are the device's and that of a queue: virtio1, virtio1-req.0, nvme0q1.
func interrupted(table, device string) int {
	head, rows, _ := strings.Cut(table, "\n")
	cpus := strings.Fields(head) // those that are online
	counts, all := make([]uint64, len(cpus)), uint64(0)
	for row := range strings.Lines(rows) {
		f := strings.Fields(row)
		if len(f) <= len(cpus)+1 {
			continue
		}
		queue, ours := strings.CutPrefix(f[len(f)-1], device)
		if !ours || queue != "" && queue[0] != '-' && queue[0] != 'q' {
			continue
		}
		for i := range cpus {
			n, _ := strconv.ParseUint(f[1+i], 10, 64)
			counts[i], all = counts[i]+n, all+n
		}
	}
	for i, n := range counts {
		if cpu, err := strconv.Atoi(strings.TrimPrefix(cpus[i], "CPU")); err == nil && n > all-all/10 {
			return cpu
		}
	}
	return -1
}

// Pin keeps the calling thread on a processor; −1: on none. Its goroutine must be locked to it.
func Pin(cpu int) {
	if cpu >= 0 {
		var set unix.CPUSet
		set.Set(cpu)
		_ = unix.SchedSetaffinity(0, &set) // a wish: a container may forbid it
	}
}

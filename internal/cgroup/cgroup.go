package cgroup

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Limits are the tightest on the way from a process's group to the root.
type Limits struct {
	CPUs   float64 // processors' worth of time; 0: no limit
	Memory int64   // bytes above which it is killed or throttled; 0: no limit
	Free   int64   // of those: unused, or page cache that the kernel gives up at once

	Sockets bool // their buffers count against Memory, as in the second version
}

// unlimited and more is what the first version says where there is no limit.
const unlimited = 1 << 60

// Read has the limits of this process.
func Read(root fs.FS) (l Limits) {
	for _, dir := range dirs(root) {
		g := group{root, dir}
		if cpus := g.cpus(); cpus > 0 && (l.CPUs == 0 || cpus < l.CPUs) {
			l.CPUs = cpus
		}
		limit, sockets := g.memory()
		l.Sockets = l.Sockets || sockets
		switch {
		case limit == unlimited:
		case l.Memory == 0:
			l.Memory, l.Free = limit, max(limit-g.used(), 0)
		default: // others may have used up a wider one
			l.Memory, l.Free = min(l.Memory, limit), min(l.Free, max(limit-g.used(), 0))
		}
	}
	return l
}

// dirs are the groups that count. Controllers of the first version have a hierarchy each, the second has one for all.
// Where only a part is mounted, the inner ones are not there and the root stands for them.
func dirs(root fs.FS) (all []string) {
	for line := range strings.Lines(cmp.Or(group{root, "proc/self"}.text("cgroup"), "0::/")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		names := strings.Split(fields[1], ",")
		if fields[0] != "0" && !slices.Contains(names, "cpu") && !slices.Contains(names, "memory") {
			continue
		}
		for dir := path.Clean("/" + fields[2]); ; dir = path.Dir(dir) {
			if all = append(all, path.Join("sys/fs/cgroup", fields[1], dir)); dir == "/" {
				break
			}
		}
	}
	return all
}

// group is a directory of the kernel's.
type group struct {
	root fs.FS
	dir  string
}

// text is that of the first of these files that has some.
func (g group) text(names ...string) string {
	for _, name := range names {
		if b, _ := fs.ReadFile(g.root, path.Join(g.dir, name)); len(b) > 0 {
			return strings.TrimSpace(string(b))
		}
	}
	return ""
}

// number is 0 where there is none, as in "max".
func number(text string) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return n
}

func (g group) cpus() float64 {
	quota, period, both := strings.Cut(g.text("cpu.max", "cpu.cfs_quota_us"), " ")
	if number(quota) <= 0 {
		return 0
	}
	if !both {
		period = g.text("cpu.cfs_period_us")
	}
	if number(period) <= 0 {
		return 0
	}
	return float64(number(quota)) / float64(number(period))
}

// memory is the group's limit, and whether sockets count against it.
func (g group) memory() (limit int64, sockets bool) {
	limit = unlimited
	for _, name := range []string{"memory.max", "memory.high"} {
		if n := number(g.text(name)); n > 0 {
			limit, sockets = min(limit, n), true
		}
	}
	if n := number(g.text("memory.limit_in_bytes")); n > 0 {
		limit = min(limit, n)
		if above := g.stat("hierarchical_memory_limit"); above > 0 { // also of groups that a container does not see
			limit = min(limit, above)
		}
	}
	return limit, sockets
}

// stat is the largest of these figures of memory.stat.
func (g group) stat(names ...string) (n int64) {
	for line := range strings.Lines(g.text("memory.stat")) {
		if name, value, _ := strings.Cut(line, " "); slices.Contains(names, name) {
			n = max(n, number(value))
		}
	}
	return n
}

func (g group) used() int64 {
	// The first version has the groups below only in the total.
	inactive := g.stat("inactive_file", "total_inactive_file")
	return max(number(g.text("memory.current", "memory.usage_in_bytes"))-inactive, 0)
}

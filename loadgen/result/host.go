package result

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"millrace/internal/cgroup"
)

// ReadHost tells what this machine is, and what lies below dir. What cannot be found out stays
// empty: a report must not fail for it.
func ReadHost(dir string) Host {
	h := files{"/"}.host()
	h.Name, _ = os.Hostname()
	var set unix.CPUSet
	if unix.SchedGetaffinity(0, &set) == nil {
		h.Cores = set.Count()
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil && limit.Cur != unix.RLIM_INFINITY {
		h.OpenFiles = int64(min(limit.Cur, 1<<62))
	}
	h.Disk = readDisk(dir)
	return h
}

// files reads the kernel's files below a root.
type files struct{ root string }

// text is a file's content without white space around it; "" when there is none.
func (f files) text(name string) string {
	data, err := os.ReadFile(filepath.Join(f.root, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// field is what follows the name in the first line of a file that begins with it.
func (f files) field(file, name, separators string) string {
	for line := range strings.SplitSeq(f.text(file), "\n") {
		if rest, found := strings.CutPrefix(line, name); found {
			if value := strings.TrimLeft(rest, separators); value != rest {
				return strings.TrimSpace(value)
			}
		}
	}
	return ""
}

func (f files) host() Host {
	h := Host{
		CPU:      f.field("proc/cpuinfo", "model name", "\t: "),
		Cores:    strings.Count("\n"+f.text("proc/cpuinfo"), "\nprocessor\t"),
		Kernel:   f.text("proc/sys/kernel/osrelease"),
		System:   strings.Trim(f.field("etc/os-release", "PRETTY_NAME", "="), `"`),
		Governor: f.text("sys/devices/system/cpu/cpu0/cpufreq/scaling_governor"),
	}
	if h.System == "" {
		h.System = strings.Trim(f.field("usr/lib/os-release", "PRETTY_NAME", "="), `"`)
	}
	kib, _, _ := strings.Cut(f.field("proc/meminfo", "MemTotal", ": "), " ")
	if n, err := strconv.ParseInt(kib, 10, 53); err == nil {
		h.Memory = n << 10
	}
	flags := " " + f.field("proc/cpuinfo", "flags", "\t: ") + " "
	if strings.Contains(flags, " hypervisor ") {
		h.Hypervisor = strings.TrimSpace(f.text("sys/class/dmi/id/sys_vendor") + " " +
			f.text("sys/class/dmi/id/product_name"))
		if h.Hypervisor == "" {
			h.Hypervisor = "a virtual machine"
		}
	}
	limits := cgroup.Read(os.DirFS(f.root))
	h.CPULimit, h.MemLimit = limits.CPUs, limits.Memory
	return h
}

func readDisk(dir string) *Disk {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil
	}
	var st unix.Stat_t
	var fs unix.Statfs_t
	if unix.Stat(dir, &st) != nil || unix.Statfs(dir, &fs) != nil {
		return nil
	}
	d := files{"/"}.disk(dir, unix.Major(st.Dev), unix.Minor(st.Dev))
	d.Size = int64(fs.Blocks) * fs.Bsize
	d.Free = int64(fs.Bavail) * fs.Bsize
	return d
}

// disk finds the mount of a directory by its device, or by its path where the filesystem makes up
// devices of its own, and the block device below it.
func (f files) disk(dir string, major, minor uint32) *Disk {
	d := &Disk{Directory: dir}
	number := strconv.Itoa(int(major)) + ":" + strconv.Itoa(int(minor))
	longest := -1
	for line := range strings.SplitSeq(f.text("proc/self/mountinfo"), "\n") {
		head, tail, found := strings.Cut(line, " - ")
		a, b := strings.Fields(head), strings.Fields(tail)
		if !found || len(a) < 6 || len(b) < 2 {
			continue
		}
		mount := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`).Replace(a[4])
		inside := mount == "/" || dir == mount || strings.HasPrefix(dir, mount+"/")
		fit := len(mount)
		if a[2] == number {
			fit += 1 << 16
		}
		if inside && fit >= longest {
			longest = fit
			d.Filesystem, d.Device, d.Options = b[0], b[1], a[5]
			if a[2] != number {
				number = a[2]
			}
		}
	}
	f.device(d, number)
	return d
}

// device reads what the kernel tells of a block device, or of the disk that a partition is on.
func (f files) device(d *Disk, number string) {
	at := filepath.Join("sys/dev/block", number)
	path, err := filepath.EvalSymlinks(filepath.Join(f.root, at))
	if err != nil {
		return
	}
	if f.text(filepath.Join(at, "partition")) != "" {
		path = filepath.Dir(path)
	}
	block := files{path}
	if n := filepath.Base(path); d.Device == "" || d.Device == "/dev/root" {
		d.Device = "/dev/" + n
	}
	d.Rotational = block.text("queue/rotational") == "1"
	d.Cache = block.text("queue/write_cache")
	d.Model = block.text("device/model")
	for word := range strings.FieldsSeq(block.text("queue/scheduler")) {
		if in, chosen := strings.CutPrefix(word, "["); chosen {
			d.Scheduler = strings.TrimSuffix(in, "]")
		}
	}
}

package result

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Usage is what a process has used since it was started.
type Usage struct {
	At   time.Time
	Cost // cumulative, but for RSS, which is of now
}

// Since is what was used between two readings.
func (u Usage) Since(from Usage) *Cost {
	c := u.Cost
	take(&c, &from.Cost) // threads that have ended take their switches with them
	c.Seconds, c.RSS, c.Source = u.At.Sub(from.At).Seconds(), u.RSS, ""
	c.Work = u.Work.since(from.Work)
	return &c
}

// CostSource reads what a broker has used: its process on this machine, or what it tells of itself.
type CostSource struct {
	Client *http.Client // asks the admin address

	pid   int
	start uint64 // of the process, as the kernel counts: a pid may be used again
	url   string
}

// readTimeout is how long an admin address may take to answer.
const readTimeout = 3 * time.Second

// NewCostSource reads a process if pid is not 0, and http://admin/metrics where there is no process or
// where that tells more; nil when neither is given.
func NewCostSource(pid int, admin string) (*CostSource, error) {
	if pid == 0 && admin == "" {
		return nil, nil
	}
	s := &CostSource{Client: http.DefaultClient, pid: pid}
	if pid != 0 {
		stat, err := processStat(pid)
		if err != nil {
			return nil, err
		}
		s.start = stat.Starttime
	}
	if admin != "" {
		if !strings.Contains(admin, "://") {
			admin = "http://" + admin
		}
		if !strings.HasSuffix(admin, "/metrics") {
			admin = strings.TrimSuffix(admin, "/") + "/metrics"
		}
		s.url = admin
	}
	return s, nil
}

// Local says whether the broker runs on this machine, as far as its address tells.
func (s *CostSource) Local() bool {
	if s.pid != 0 {
		return true
	}
	u, err := url.Parse(s.url)
	return err == nil && Here(u.Hostname())
}

// Here says whether a host's name or address is one of this machine.
func Here(host string) bool {
	found, _ := net.LookupIP(host)
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(found, func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}

// Name says where figures come from.
func (s *CostSource) Name() string {
	if s.pid != 0 {
		return "pid " + strconv.Itoa(s.pid)
	}
	return s.url
}

// Read reads what was used until now. The admin address takes a broker some milliseconds of work;
// a process is read without it noticing.
func (s *CostSource) Read(ctx context.Context) (Usage, error) {
	if s.pid == 0 {
		return s.scrape(ctx)
	}
	stat, err := processStat(s.pid)
	if err != nil {
		return Usage{}, err
	}
	if stat.Starttime != s.start {
		return Usage{}, fmt.Errorf("result: process %d is another one now", s.pid)
	}
	u := Usage{At: time.Now()}
	u.User, u.System = float64(stat.UTime)/ticks, float64(stat.STime)/ticks
	u.CPUSeconds = u.User + u.System
	// The clock of the process is exact where the ticks of /proc are hundredths; an unprivileged
	// reader may look at it, too.
	var ts unix.Timespec
	if unix.ClockGettime(processClock(s.pid), &ts) == nil {
		u.CPUSeconds = float64(ts.Nano()) / 1e9
	}
	u.files(stat)
	u.switches(s.pid)
	return u, nil
}

const ticks = 100 // USER_HZ, the unit of /proc: the same on every Linux

// processClock is the kernel's id of the CPU clock of a process.
func processClock(pid int) int32 { return int32(^uint32(pid)<<3 | 2) }

func processStat(pid int) (stat procfs.ProcStat, err error) {
	p, err := procfs.NewProc(pid)
	if err == nil {
		stat, err = p.Stat()
	}
	if errors.Is(err, os.ErrNotExist) {
		return stat, fmt.Errorf("result: no process %d: %w", pid, err)
	}
	if err != nil {
		return stat, fmt.Errorf("result: process %d: %w", pid, err)
	}
	return stat, nil
}

// files is what a process has in memory and what went to the storage layer, which only the owner and
// root may read.
func (u *Usage) files(stat procfs.ProcStat) {
	u.RSS = int64(stat.ResidentMemory())
	p, err := procfs.NewProc(stat.PID)
	if err == nil {
		var disk procfs.ProcIO
		disk, err = p.IO()
		u.DiskWritten, u.DiskRead = int64(disk.WriteBytes), int64(disk.ReadBytes)
	}
	if err != nil {
		u.Unknown = append(u.Unknown, "disk_written_bytes", "disk_read_bytes")
	}
}

// switches adds up those of all threads: the kernel keeps no sum.
func (u *Usage) switches(pid int) {
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		u.Unknown = append(u.Unknown, "voluntary_switches", "involuntary_switches")
	}
	for _, t := range threads {
		if s, err := t.NewStatus(); err == nil { // else it has ended
			u.VoluntarySwitches += int64(s.VoluntaryCtxtSwitches)
			u.InvoluntarySwitches += int64(s.NonVoluntaryCtxtSwitches)
		}
	}
}

// exported are the metrics that tell what a broker has used, and the fields of Cost that they are,
// with their names in JSON. The first two are what every Prometheus client exports; Kafka's JMX
// exporter, too.
var exported = []struct {
	metric, field string
	set           func(*Usage, float64)
}{
	{cpuMetric, "cpu_seconds", func(u *Usage, v float64) { u.CPUSeconds = v }},
	{"process_resident_memory_bytes", "rss_bytes", func(u *Usage, v float64) { u.RSS = int64(v) }},
	{"millrace_process_user_seconds_total", "user_seconds", func(u *Usage, v float64) { u.User = v }},
	{"millrace_process_system_seconds_total", "system_seconds", func(u *Usage, v float64) { u.System = v }},
	{"millrace_process_voluntary_switches_total", "voluntary_switches",
		func(u *Usage, v float64) { u.VoluntarySwitches = int64(v) }},
	{"millrace_process_involuntary_switches_total", "involuntary_switches",
		func(u *Usage, v float64) { u.InvoluntarySwitches = int64(v) }},
	{"millrace_process_disk_written_bytes_total", "disk_written_bytes",
		func(u *Usage, v float64) { u.DiskWritten = int64(v) }},
	{"millrace_process_disk_read_bytes_total", "disk_read_bytes",
		func(u *Usage, v float64) { u.DiskRead = int64(v) }},
}

const cpuMetric = "process_cpu_seconds_total"

func (s *CostSource) scrape(ctx context.Context) (Usage, error) {
	var names []string
	for _, x := range exported {
		names = append(names, x.metric)
	}
	told, err := s.Scrape(ctx, names...)
	if err != nil {
		return Usage{}, err
	}
	if _, ok := told[cpuMetric]; !ok {
		return Usage{}, fmt.Errorf("result: %s does not tell %s", s.url, cpuMetric)
	}
	u := Usage{At: time.Now()}
	for _, x := range exported {
		if v, ok := told[x.metric]; ok {
			x.set(&u, v)
		} else {
			u.Unknown = append(u.Unknown, x.field)
		}
	}
	slices.Sort(u.Unknown)
	return u, nil
}

// maxScrape is the most that is read of an answer.
const maxScrape = 64 << 20

// Scrape reads these metrics of the admin address, each summed over its labels.
func (s *CostSource) Scrape(ctx context.Context, names ...string) (map[string]float64, error) {
	url := s.url
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, fmt.Errorf("result: admin address: %w", err)
	}
	answer, err := s.Client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("result: admin address: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("result: admin address: %s: %s", url, answer.Status)
	}
	out := map[string]float64{}
	lines := bufio.NewScanner(io.LimitReader(answer.Body, maxScrape))
	lines.Buffer(make([]byte, 64<<10), 1<<20)
	for lines.Scan() {
		line := lines.Text()
		end := strings.IndexAny(line, "{ ")
		if end < 0 || !slices.Contains(names, line[:end]) {
			continue
		}
		metric, value := line[:end], strings.TrimSpace(line[max(end, strings.LastIndexByte(line, '}')+1):])
		word, _, _ := strings.Cut(value, " ") // a time may follow
		v, err := strconv.ParseFloat(word, 64)
		if err != nil || !(v >= 0 && v < 1e18) {
			return nil, fmt.Errorf("result: %s: %s is %.40q", url, metric, value)
		}
		out[metric] += v
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("result: %s: %w", url, err)
	}
	return out, nil
}

// SelfUsage is what this process has used.
func SelfUsage() Usage {
	u := Usage{At: time.Now()}
	var ru unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &ru) != nil {
		return u
	}
	u.User, u.System = float64(ru.Utime.Nano())/1e9, float64(ru.Stime.Nano())/1e9
	u.CPUSeconds = u.User + u.System
	u.VoluntarySwitches, u.InvoluntarySwitches = ru.Nvcsw, ru.Nivcsw
	if stat, err := processStat(os.Getpid()); err == nil {
		u.files(stat)
	}
	return u
}

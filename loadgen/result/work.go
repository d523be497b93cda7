package result

import (
	"context"
	"maps"

	"github.com/prometheus/procfs"
)

// Work is what a process did in counts that do not depend on how fast its host is, by their names in
// JSON. What its source does not tell is not there.
type Work map[string]int64

// The counts.
const (
	SystemCalls    = "system_calls"
	ReadWriteCalls = "read_write_calls" // of system calls, what /proc counts: read, write and their kin
	Wakes          = "wakes"            // times that a core slept and was woken
	IOs            = "ios"              // reads, writes and syncs of files
	GroupCommits   = "group_commits"    // writes of the journal: flushes, where acknowledgements wait for them
	PageFaults     = "page_faults"      // one for a huge page, too
	FreshBytes     = "fresh_bytes"      // memory used for the first time since the kernel gave it
	CopiedBytes    = "copied_bytes"     // in memory, by kernel and broker; those of sendfile are not copied
)

// Count is one of them for people.
type Count struct {
	Name, Title string
	Bytes       bool
}

// Works are all in the order in which they are shown.
var Works = []Count{
	{SystemCalls, "system calls", false},
	{ReadWriteCalls, "read and write calls", false},
	{Wakes, "wakes", false},
	{IOs, "I/Os", false},
	{GroupCommits, "group commits", false},
	{PageFaults, "page faults", false},
	{FreshBytes, "fresh memory", true},
	{CopiedBytes, "bytes copied", true},
}

// metrics are those of Millrace that add up to each count.
var metrics = map[string][]string{
	SystemCalls:  {"millrace_core_system_calls_total", helperFileOps},
	Wakes:        {"millrace_core_wakeups_total"},
	IOs:          {"millrace_core_file_operations_total", helperFileOps},
	GroupCommits: {"millrace_commits_total"},
	PageFaults:   {"millrace_process_page_faults_total"},
	FreshBytes:   {"millrace_core_fresh_memory_bytes_total"},
	CopiedBytes:  {"millrace_core_copied_bytes_total"},
}

const helperFileOps = "millrace_helper_file_operations_total"

// since is the work after from, as far as both tell it.
func (w Work) since(from Work) Work {
	if w == nil || from == nil {
		return nil
	}
	out := Work{}
	for name, n := range w {
		if before, told := from[name]; told {
			out[name] = max(0, n-before)
		}
	}
	return out
}

// and is the work of two processes, as far as both tell it.
func (w Work) and(o Work) Work {
	if w == nil || o == nil {
		return nil
	}
	out := Work{}
	for name, n := range w {
		if more, told := o[name]; told {
			out[name] = n + more
		}
	}
	return out
}

// ReadWork adds to a reading what was done until now. Of Millrace the admin address tells all, which is some
// milliseconds of work itself: so this is for the ends of a measurement, not for every interval.
func (s *CostSource) ReadWork(ctx context.Context, u *Usage) error {
	if s.url == "" {
		u.Work = workOf(s.pid)
		return nil
	}
	var names []string
	for _, list := range metrics {
		names = append(names, list...)
	}
	told, err := s.Scrape(ctx, names...)
	if err != nil {
		return err
	}
	u.Work = Work{}
	for name, list := range metrics {
		sum, all := int64(0), true
		for _, metric := range list {
			v, ok := told[metric]
			sum, all = sum+int64(v), all && ok
		}
		if all {
			u.Work[name] = sum
		}
	}
	if len(u.Work) == 0 && s.pid != 0 { // an older build
		maps.Copy(u.Work, workOf(s.pid))
	}
	return nil
}

// workOf is what the kernel tells of any process on this machine.
func workOf(pid int) Work {
	w := Work{}
	p, err := procfs.NewProc(pid)
	if err != nil {
		return w
	}
	if stat, err := p.Stat(); err == nil {
		w[PageFaults] = int64(stat.MinFlt + stat.MajFlt)
	}
	if calls, err := p.IO(); err == nil { // only the owner and root may
		w[ReadWriteCalls] = int64(calls.SyscR + calls.SyscW)
	}
	return w
}

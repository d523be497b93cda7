package workspace

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Rest lets deleted files go for a pause, syncs, and waits until the disks are idle, at most for as
// long as patience or until ctx ends: where freed blocks are discarded, removing gigabytes occupies a
// disk for seconds.
//
// Idle is no more than a few writes, no discard and nothing in flight for a second, of all disks
// together. Large discards take long and are few: counting requests alone would not see them.
//
// A guest that gives free memory back to its hypervisor must be done with that, too: the disk stands
// still for tenths of a second meanwhile, and only who flushes pays for the page cache that another has freed.
func Rest(ctx context.Context, pause, patience time.Duration) {
	time.Sleep(pause)
	unix.Sync()
	const calm = 50 // writes a second are no load: a broker's timers, the kernel's journal
	began := time.Now()
	last, reported := readDisks(), began
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		now := readDisks()
		if now.reports != last.reports {
			reported = time.Now()
		}
		idle := now.writes-last.writes <= calm && now.discards == last.discards && now.inFlight+last.inFlight == 0
		reporting := now.reports > 0 && time.Since(reported) < reportsEvery && time.Since(began) < reportsMost
		if !reporting && (idle || time.Since(began) >= patience) {
			return
		}
		last = now
	}
}

const (
	// reportsEvery is a little more than the kernel's pause between reports of free pages (mm/page_reporting.c).
	reportsEvery = 2500 * time.Millisecond
	// reportsMost is how long their end is waited for, whatever the patience.
	reportsMost = 40 * time.Second
)

type disks struct{ writes, discards, inFlight, reports int64 }

// Reports is how often a guest has given free pages back to its hypervisor; 0 on other hosts.
func Reports() int64 {
	b, _ := os.ReadFile("/proc/interrupts")
	return countReports(string(b))
}

// countReports is how many reports of free pages a virtio balloon has answered, by the text of /proc/interrupts.
func countReports(interrupts string) (sum int64) {
	for line := range strings.Lines(interrupts) {
		if strings.HasSuffix(strings.TrimSpace(line), "-reporting_vq") {
			for field := range strings.FieldsSeq(line) {
				n, _ := strconv.ParseInt(field, 10, 64) // only the processors' counts are bare numbers
				sum += n
			}
		}
	}
	return sum
}

// readDisks sums up what all disks have completed and what they are at (/proc/diskstats,
// fields 8, 15 and 12 of a line; Documentation/admin-guide/iostats.rst).
func readDisks() (d disks) {
	d.reports = Reports()
	b, _ := os.ReadFile("/proc/diskstats")
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) < 15 {
			continue
		}
		for i, to := range map[int]*int64{7: &d.writes, 14: &d.discards, 11: &d.inFlight} {
			n, _ := strconv.ParseInt(f[i], 10, 64)
			*to += n
		}
	}
	return d
}

package workspace

import (
	"context"
	"fmt"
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
	before := readDisks()
	time.Sleep(pause)
	rest(ctx, before, patience)
}

// DropCache empties the page cache, where the right to do so is there, and rests: old data shall come from the disk,
// Kafka's too.
func DropCache(ctx context.Context, patience time.Duration) {
	unix.Sync()
	before := readDisks()
	_ = os.WriteFile("/proc/sys/vm/drop_caches", []byte("1"), 0)
	rest(ctx, before, patience)
}

func rest(ctx context.Context, before disks, patience time.Duration) {
	unix.Sync()
	const calm = 50 // writes a second are no load: a broker's timers, the kernel's journal
	began, last := time.Now(), readDisks()
	reporting := max(reportsEvery, last.reportsFor(before)) // since began
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		now, waited := readDisks(), time.Since(began)
		reporting = min(max(reporting, waited+now.reportsFor(last)), reportsMost)
		idle := now.writes-last.writes <= calm && now.discards == last.discards && now.inFlight+last.inFlight == 0
		if (now.reports == 0 || waited >= reporting) && (idle || waited >= patience) {
			return
		}
		last = now
	}
}

const (
	// reportsEvery is a little more than the kernel's pause between reports of free pages (mm/page_reporting.c).
	reportsEvery = 2500 * time.Millisecond
	// reportsLate is how long after their release small pages may be reported. Only large blocks are, and a single page
	// on a processor's own list keeps its block from forming. Those lists were seen to be emptied every 15 s.
	reportsLate = 16*time.Second + reportsEvery
	// reportsMost is how long the end of reports is waited for, whatever the patience.
	reportsMost = 40 * time.Second
	// manyPages is the least page cache, in KiB, whose release is waited for: what one report takes.
	manyPages = 128 << 10
)

type disks struct {
	writes, discards, inFlight, reports int64
	cached                              int64 // KiB
}

// reportsFor is for how long reports of free pages are to be expected, after what has happened since another reading.
func (d disks) reportsFor(since disks) time.Duration {
	switch {
	case since.cached-d.cached >= manyPages:
		return reportsLate
	case d.reports != since.reports:
		return reportsEvery
	}
	return 0
}

// pageCache is its size in KiB, by the text of /proc/meminfo.
func pageCache(meminfo string) (kib int64) {
	_, line, _ := strings.Cut(meminfo, "\nCached:")
	_, _ = fmt.Sscan(line, &kib)
	return kib
}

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
	memory, _ := os.ReadFile("/proc/meminfo")
	d.reports, d.cached = Reports(), pageCache(string(memory))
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

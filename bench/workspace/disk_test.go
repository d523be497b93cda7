package workspace

import (
	"testing"
	"time"
)

func TestCountReports(t *testing.T) {
	const interrupts = `           CPU0       CPU1
  31:          0       1314  PCI-MSIX-0000:00:01.0    3-edge      virtio0-stats
  32:       1680          7  PCI-MSIX-0000:00:01.0    4-edge      virtio0-reporting_vq
  36:          0    8217515  PCI-MSIX-0000:00:02.0    1-edge      virtio1-req.0
`
	if n := countReports(interrupts); n != 1687 {
		t.Fatal(n)
	}
}

func TestPageCache(t *testing.T) {
	if n := pageCache("MemTotal:  9000 kB\nSwapCached:  7 kB\nCached:   1234 kB\nActive:  5 kB\n"); n != 1234 {
		t.Fatal(n)
	}
}

// Page cache that was freed is waited for also when nothing of it has been reported yet.
func TestReportsFor(t *testing.T) {
	const gib = 1 << 20
	before := disks{reports: 5, cached: 3 * gib}
	for now, want := range map[disks]time.Duration{
		{reports: 5, cached: 3*gib - 900}: 0,
		{reports: 5, cached: 4 * gib}:     0,
		{reports: 6, cached: 3 * gib}:     reportsEvery,
		{reports: 5, cached: 2 * gib}:     reportsLate,
		{reports: 9, cached: 2 * gib}:     reportsLate,
	} {
		if got := now.reportsFor(before); got != want {
			t.Errorf("%+v: %s, want %s", now, got, want)
		}
	}
}

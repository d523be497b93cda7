package top

import (
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"millrace/internal/admin/status"
)

func busy(name string) *model {
	return &model{trend: []status.Point{{}, {BytesIn: 4}, {BytesIn: 7}}, overview: status.Overview{
		Version: name,
		Now:     status.Point{MessagesIn: 999_600, BytesIn: 1380e3, Produce: status.Latency{P50: 250, P99: 4100}},
		Cores:   []status.CoreLoad{{Busy: 0.5}, {Core: 1, Busy: 1.2}},
		Disk:    status.Room{Used: 90e9, Total: 100e9}, DiskDaysLeft: 0.5,
		Busiest: slices.Repeat([]status.TopicLoad{{Name: name, Bytes: 2000}}, 10),
		Groups:  slices.Repeat([]status.GroupLag{{Name: name, Lag: 1500, LagSeconds: 600, Partial: true}}, 10),

		Refusals: []status.Refusal{{Client: name, Error: "MESSAGE_TOO_LARGE", Count: 3}},
		Alarms:   []status.Alarm{{Critical: true, What: strings.Repeat(name+" ", 12), Do: "Add a disk."}},
	}}
}

func TestEverythingFitsASmallTerminal(t *testing.T) {
	var words []string
	for _, l := range busy("orders").render(80, 24) {
		words = append(words, strings.Fields(l.text)...)
	}
	for _, want := range []string{
		"CRITICAL: orders", "Add a disk.", "produce 250 µs 4.1 ms - 1 M 1.38 MB ▁▅█", "core 0 █████░░░░░ 50 %",
		"90 GB of 100 GB, full in 12 h", "orders 10 min ≥ 1.5 k", "0 B 2 kB", "MESSAGE_TOO_LARGE 3 orders",
	} {
		if got := strings.Join(words, " "); !strings.Contains(got, want) {
			t.Errorf("%q is not in %q", want, got)
		}
	}
}

func FuzzNamesAndSizes(f *testing.F) {
	f.Add("\x1b]0;title\a\u009b2J\n\t\xff\u202e", uint8(79), uint8(40))
	f.Add(strings.Repeat("界", 300), uint8(0), uint8(1))
	f.Fuzz(func(t *testing.T, name string, width, height uint8) {
		for i, l := range busy(name).render(int(width)+1, int(height)) {
			if i >= int(height) || utf8.RuneCountInString(l.text) > int(width)+1 ||
				strings.ContainsFunc(l.text, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Fatalf("line %d: %q", i, l.text)
			}
		}
	})
}

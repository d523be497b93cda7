package top

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"millrace/internal/admin/status"
	"millrace/internal/cli"
)

// Styles are SGR parameters (ECMA-48).
const (
	bold    = "1"
	inverse = "7"
	red     = "1;31"
	yellow  = "33"
)

// Widths in columns, chosen for a terminal of 80.
const (
	trendWidth = 12
	nameWidth  = 32
)

type line struct{ style, text string }

// frame is the lines of a screen, the most urgent first.
type frame struct {
	width int
	rows  int // of each list, at most
	lines []line
}

// model is what is known of a broker.
type model struct {
	overview status.Overview
	trend    []status.Point // the newest last
	stale    error          // why the overview could not be renewed
}

// render shortens the lists until everything fits into the height, or cuts off the end.
func (m *model) render(width, height int) []line {
	o := &m.overview
	for rows := min(height, max(len(o.Busiest), len(o.Groups), len(o.Refusals))); ; rows-- {
		f := frame{width: width, rows: rows}
		f.head(o, m.stale)
		f.traffic(o.Now, m.trend)
		f.resources(o)
		f.lists(o)
		if len(f.lines) <= height || rows <= 1 {
			return f.lines[:min(len(f.lines), height)]
		}
	}
}

func (f *frame) add(style, text string) {
	f.lines = append(f.lines, line{style, cut(text, f.width)})
}

// flow adds as many items to each line as fit.
func (f *frame) flow(style, gap string, items []string) {
	for len(items) > 0 {
		text, n := items[0], 1
		for ; n < len(items) && utf8.RuneCountInString(text+gap+items[n]) <= f.width; n++ {
			text += gap + items[n]
		}
		f.add(style, text)
		items = items[n:]
	}
}

// table aligns cells that are separated by tabs.
func (f *frame) table(head string, rows ...string) {
	if len(rows) == 0 {
		return
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, head, "\n", strings.Join(rows, "\n"))
	_ = w.Flush()
	f.add("", "")
	style := inverse
	for text := range strings.SplitSeq(b.String(), "\n") {
		f.add(style, strings.TrimRight(text, " "))
		style = ""
	}
}

func (f *frame) head(o *status.Overview, stale error) {
	f.add(bold, fmt.Sprintf("millrace %s  node %d  io %s  up %s  %s", o.Version, o.NodeID, o.IO,
		span(o.UptimeSeconds), o.Now.At.Local().Format(time.TimeOnly)))
	if stale != nil {
		why, _, _ := strings.Cut(stale.Error(), "\n")
		f.flow(red, " ", strings.Fields("OLD FIGURES: "+why))
	}
	f.add("", fmt.Sprintf("brokers %d  topics %d  partitions %d  under-replicated %d  offline %d",
		o.Brokers, o.Topics, o.Partitions, o.UnderReplicated, o.Offline))
	for _, a := range o.Alarms {
		style, word := yellow, "WARNING: "
		if a.Critical {
			style, word = red, "CRITICAL: "
		}
		f.flow(style, " ", strings.Fields(word+a.What+" "+a.Do))
	}
}

func (f *frame) traffic(now status.Point, trend []status.Point) {
	var in, out []float64
	for _, p := range trend {
		in, out = append(in, p.BytesIn), append(out, p.BytesOut)
	}
	row := func(name string, l status.Latency) string {
		return fmt.Sprintf("%s\t%7s\t%7s\t%7s\t", name, micros(l.P50), micros(l.P99), micros(l.P999))
	}
	rates := func(messages, bytes float64, trend []float64) string {
		return fmt.Sprintf("%7s\t%7s\t%s", scaled(messages, ""), scaled(bytes, "B"), sparkline(trend))
	}
	f.table("TRAFFIC\t    P50\t    P99\t  P99.9\t  MSG/S\tBYTES/S\t",
		row("produce", now.Produce)+rates(now.MessagesIn, now.BytesIn, in),
		row("fetch", now.Fetch)+rates(now.MessagesOut, now.BytesOut, out),
		row("end-to-end", now.EndToEnd))
}

func (f *frame) resources(o *status.Overview) {
	room := func(name string, r status.Room) string {
		return meter(name, r.Share()) + "  " + scaled(float64(r.Used), "B") + " of " + scaled(float64(r.Total), "B")
	}
	var cores []string
	for _, c := range o.Cores {
		cores = append(cores, meter(fmt.Sprint("core ", c.Core), c.Busy))
	}
	disk := room("disk", o.Disk)
	if o.DiskDaysLeft >= 0 {
		disk += ", full in " + span(o.DiskDaysLeft*secondsPerDay)
	}
	f.add("", "")
	f.add("", disk)
	f.add("", room("memory", o.Memory))
	f.add("", room("journal", o.Journal))
	f.flow("", "  ", cores)
}

func (f *frame) lists(o *status.Overview) {
	width := max(nameWidth, f.width-80+nameWidth)
	list(f, "GROUP\tBEHIND\tLAG\tMEMBERS\tSTATE", o.Groups, func(g status.GroupLag) string {
		lag := scaled(float64(g.Lag), "")
		if g.Partial {
			lag = "≥ " + lag
		}
		return fmt.Sprintf("%s\t%s\t%s\t%d\t%s", cut(g.Name, width), span(g.LagSeconds), lag, g.Members, g.State)
	})
	list(f, "TOPIC\t  MSG/S\t   IN/S\t  OUT/S\t   SIZE", o.Busiest, func(t status.TopicLoad) string {
		return fmt.Sprintf("%s\t%7s\t%7s\t%7s\t%7s", cut(t.Name, width), scaled(t.MessagesIn, ""),
			scaled(t.BytesIn, "B"), scaled(t.BytesOut, "B"), scaled(float64(t.Bytes), "B"))
	})
	list(f, "REFUSED\tBATCHES\tCLIENT\tHOST\tTOPIC", o.Refusals, func(r status.Refusal) string {
		return fmt.Sprintf("%s\t%d\t%s\t%s\t%s", r.Error, r.Count, cut(r.Client, width/2), r.Host, cut(r.Topic, width))
	})
}

func list[T any](f *frame, head string, items []T, row func(T) string) {
	var rows []string
	for _, item := range items[:min(len(items), f.rows)] {
		rows = append(rows, row(item))
	}
	f.table(head, rows...)
}

// cut makes text printable (T1) and at most width characters long.
func cut(text string, width int) string {
	runes := []rune(cli.Printable(text))
	if len(runes) > width {
		runes = append(runes[:width-1], '…')
	}
	return string(runes)
}

package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"millrace/internal/admin"
	"millrace/internal/admin/status"
)

func overview(v *visit) {
	v.Live, v.Commands = true, []string{"millrace top"}
	v.nodeTabs()
	o, err := ask[*status.Overview](v, v.Node, question{What: "overview"})
	if v.failed(err) {
		return
	}
	v.Lead = fmt.Sprintf("Broker %d of cluster %s · %s · %s", o.NodeID, o.ClusterID, o.Version, o.IO)
	alarms := o.Alarms
	if o.Brokers <= 1 {
		v.worst = o.Groups
	} else {
		if time.Since(v.worstAt) > 10*tick {
			v.survey(o)
		}
		alarms = append(slices.DeleteFunc(slices.Clone(alarms), ofGroup), v.alarms...)
	}
	state := v.add(&block{Bare: true, Alarms: alarms, Tiles: tiles(o)})
	if len(state.Alarms) == 0 {
		state.Text = []string{"Nothing needs attention. Up for " + lasting(o.UptimeSeconds) + "."}
	}
	v.charts(append(slices.Clip(o.History), o.Now))
	v.add(&block{Title: "Resources", Half: true, Bars: resources(o)})

	var lagging, busiest, refused [][]cell
	for _, g := range v.worst {
		lagging = append(lagging, slices.Delete(groupRow(g), 1, 3))
	}
	counted := func(b *block) {
		b.Half, b.Notes = true, append(b.Notes, "With many partitions this may be half a minute old.")
	}
	counted(v.table("Groups furthest behind", "No group lags.", lagging, "Group", "Members", "Lag", "Behind"))
	for _, t := range o.Busiest[:min(len(o.Busiest), max(len(lagging), 5))] {
		busiest = append(busiest, []cell{v.topicCell(t.Name), figure(byteRate(t.BytesIn)),
			figure(byteRate(t.BytesOut)), figure(size(t.Bytes))})
	}
	counted(v.table("Busiest topics", noTopics, busiest, "Topic", "In", "Out", "Size"))
	for _, r := range o.Refusals {
		refused = append(refused, []cell{text(r.Client), text(r.Host), {Text: r.Topic, To: named("/topic/configs",
			r.Topic)}, text(r.Error), figure(size(r.Bytes)), figure(r.Count),
			figure(lasting(o.Now.At.Sub(time.UnixMilli(r.Last)).Seconds()) + " ago")})
	}
	v.table("Refused batches", "None in the last hour.", refused,
		"Client", "Address", "Topic", "Error", "Largest", "Times", "Last")
}

func ofGroup(a status.Alarm) bool { return a.Of == status.OfGroup }

// survey asks all brokers for groups and alarms. Who does not answer is an alarm, too, so that it stays on a live page
// for as long as what the others have said.
func (v *visit) survey(own *status.Overview) {
	shown := len(v.Blocks)
	groups, overviews := v.allGroups(), askAll[*status.Overview](v, "overview")
	v.worst, v.alarms, v.worstAt = status.Lagging(groups, 10), admin.LagAlarms(groups), time.Now()
	for _, failure := range v.Blocks[shown:] {
		a := status.Alarm{What: "Figures are missing: " + failure.Error + ".", Do: "Look at that broker's own console."}
		if !slices.Contains(v.alarms, a) {
			v.alarms = append(v.alarms, a)
		}
	}
	v.Blocks = v.Blocks[:shown]
	for _, o := range overviews {
		for _, a := range o.Alarms {
			known := a.Of == status.OfCluster && slices.Contains(own.Alarms, a)
			if o.NodeID != own.NodeID && !known && !ofGroup(a) {
				a.What = fmt.Sprintf("Broker %d: %s", o.NodeID, a.What)
				v.alarms = append(v.alarms, a)
			}
		}
	}
}

func tiles(o *status.Overview) []tile {
	parts := tile{Label: "Partitions", Value: grouped(o.Partitions),
		Note: fmt.Sprintf("%d under-replicated, %d offline", o.UnderReplicated, o.Offline)}
	if o.UnderReplicated+o.Offline > 0 {
		parts.Class = "warn"
	}
	disk := tile{Label: "Disk free", Value: size(o.Disk.Total - o.Disk.Used), Note: "not filling"}
	if o.DiskDaysLeft > 999 {
		disk.Note = "lasts for years"
	} else if o.DiskDaysLeft >= 0 {
		disk.Note = "full in " + lasting(o.DiskDaysLeft*24*3600) + " at " + byteRate(o.DiskGrowth)
	}
	return []tile{{Label: "Messages in", Value: countRate(o.Now.MessagesIn), Note: byteRate(o.Now.BytesIn)},
		{Label: "Messages out", Value: countRate(o.Now.MessagesOut), Note: byteRate(o.Now.BytesOut)}, parts, disk}
}

func resources(o *status.Overview) (bars []bar) {
	for _, c := range o.Cores {
		bars = append(bars, bar{Label: fmt.Sprint("Core ", c.Core), Value: fmt.Sprintf("%.0f %% CPU", 100*c.Busy),
			Width: 100 * c.Busy})
	}
	room := func(label string, r status.Room) bar {
		return bar{Label: label, Value: size(r.Used) + " of " + size(r.Total), Width: 100 * r.Share()}
	}
	return append(bars, room("Journal backlog", o.Journal), room("Memory", o.Memory), room("Disk", o.Disk))
}

// chart is lines in a box of 1000 by 100.
type chart struct {
	Top, From string
	Lines     []line
}

type line struct{ Name, Now, Path string }

func (v *visit) charts(points []status.Point) {
	type values = [3]float64
	end := points[len(points)-1].At
	span := max(end.Sub(points[0].At).Seconds(), 30)
	draw := func(title string, unit func(float64) string, names []string, of func(p *status.Point) values) {
		top := 1.0
		for i := range points {
			y := of(&points[i])
			top = max(top, y[0], y[1], y[2])
		}
		digit := math.Pow(10, math.Floor(math.Log10(top)))
		top = math.Ceil(top/digit) * digit
		c := &chart{Top: unit(top), From: lasting(span) + " ago"}
		for n, name := range names {
			path, y := []byte("M"), 0.0
			for i := range points {
				y = of(&points[i])[n]
				path = fmt.Appendf(path, "%d %d ", int(1000-1000*end.Sub(points[i].At).Seconds()/span),
					int(100.5-100*y/top))
			}
			c.Lines = append(c.Lines, line{name, unit(y), string(path)})
		}
		v.add(&block{Title: title, Chart: c})
	}
	ways, ranks := []string{"in", "out"}, []string{"p50", "p99", "p99.9"}
	ranked := func(l status.Latency) values { return values{float64(l.P50), float64(l.P99), float64(l.P999)} }
	draw("Messages", countRate, ways, func(p *status.Point) values { return values{p.MessagesIn, p.MessagesOut} })
	draw("Bytes", byteRate, ways, func(p *status.Point) values { return values{p.BytesIn, p.BytesOut} })
	draw("Produce latency", micros, ranks, func(p *status.Point) values { return ranked(p.Produce) })
	draw("Fetch latency, with long polls", micros, ranks, func(p *status.Point) values { return ranked(p.Fetch) })
	draw("End to end", micros, ranks, func(p *status.Point) values { return ranked(p.EndToEnd) })
}

// stages has each one's name and what it means for a produce request and for a fetch; "": it has no such stage.
var stages = [status.Stages][3]string{
	{"Receive", "from its first bytes to its last", "from its first bytes to its last"},
	{"Wait", "for the partition's core, and for room", "for records to come: the client asked for that"},
	{"Read", "", "from other cores and from the disk"},
	{"Step", "the core's turn that checks and appends it", "the core's turn that answers it"},
	{"Journal", "until it is durable here", ""},
	{"Replicas", "until the replicas in sync have it", ""},
	{"Send", "until the kernel has the response", "until the kernel has the response"},
}

func waterfall(v *visit) {
	v.Live, v.Commands = true, []string{"millrace top  # the totals only"}
	v.Lead = "Where requests spend their time. They are sampled only while this page is open."
	v.nodeTabs()
	all, err := ask[[]status.Sample](v, v.Node, question{What: "samples"})
	if v.failed(err) {
		return
	}
	for kind, title := range []string{"Produce", "Fetch"} {
		samples := slices.DeleteFunc(slices.Clone(all), func(s status.Sample) bool { return s.Fetch != (kind == 1) })
		if len(samples) == 0 {
			v.add(&block{Title: title, Half: true, Notes: []string{"Waiting for requests."}})
			continue
		}
		v.fall(title, kind, samples)
	}
}

func (v *visit) fall(title string, kind int, samples []status.Sample) {
	total := func(s status.Sample) (sum float64) {
		for _, d := range s.Stages {
			sum += float64(d) / 1e3
		}
		return sum
	}
	n, whole, from := float64(len(samples)), math.SmallestNonzeroFloat32, 0.0
	for _, s := range samples {
		whole += total(s) / n
	}
	var bars []bar
	var rows [][]cell
	for i, stage := range stages {
		if stage[1+kind] == "" {
			continue
		}
		times, mean := make([]float64, len(samples)), 0.0
		for j, s := range samples {
			times[j] = float64(s.Stages[i]) / 1e3
			mean += times[j] / n
		}
		slices.Sort(times)
		bars = append(bars, bar{Label: stage[0], Value: micros(mean), From: min(99.4, 100*from/whole),
			Width: max(0.6, 100*mean/whole)})
		rows = append(rows, []cell{{Text: stage[0], Note: stage[1+kind]}, figure(micros(times[int(n/2)])),
			figure(micros(times[int(n*0.99)]))})
		from += mean
	}
	slowest := slices.MaxFunc(samples, func(a, b status.Sample) int { return cmp.Compare(total(a), total(b)) })
	b := v.table(title+": "+micros(whole)+" on average", "", rows, "Stage", "p50", "p99")
	b.Half, b.Bars, b.Notes = true, bars, []string{fmt.Sprintf("%d samples. The slowest took %s, for client %s.",
		len(samples), micros(total(slowest)), clip(slowest.Client, 80))}
}

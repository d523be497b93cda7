package admin

import (
	"slices"
	"strconv"

	"millrace/internal/admin/status"

	"github.com/prometheus/client_golang/prometheus"
)

// family is the series about one kind of thing of which there may be any number. Each has
// a budget of its own (metrics.max.series), which the first series get for all things before
// the next ones get any: what is needed most comes first.
type family struct {
	name   string
	items  int
	series []func(i int) // one series of one item
	nobody int           // series of items that cannot be shown at all
}

// show writes a family as far as its budget goes, and says how many series were left out.
func (e *emitter) show(f *family) (dropped int) {
	left := e.most
	for _, one := range f.series {
		n := min(left, f.items)
		for i := range n {
			one(i)
		}
		left -= n
		dropped += f.items - n
	}
	return dropped + f.nobody
}

// maxName is the longest group name that becomes a label: the limit of topics'
// names. The protocol allows 32 KiB.
const maxName = 249

func shown(groups []status.Group) (short []status.Group, long int) {
	short = slices.DeleteFunc(slices.Clone(groups), func(g status.Group) bool { return len(g.Name) > maxName })
	return short, len(groups) - len(short)
}

// groups are the figures of whole groups.
func groups(e *emitter, all []status.Group) family {
	list, long := shown(all)
	f := family{name: "groups", items: len(list)}
	add := func(typ prometheus.ValueType, name, help string, value func(g *status.Group) float64) {
		f.series = append(f.series, func(i int) {
			if v := value(&list[i]); v >= 0 { // else it is not known
				e.emit(typ, "millrace_group_"+name, help, v, lab("group", list[i].Name))
			}
		})
	}
	gauge, counter := prometheus.GaugeValue, prometheus.CounterValue
	add(gauge, "total_lag_records", "Lag of all partitions together.", func(g *status.Group) float64 {
		if !lagIsKnown(g) {
			return -1
		}
		sum := int64(0)
		for i := range g.Offsets {
			sum += max(0, g.Offsets[i].Lag)
		}
		return float64(sum)
	})
	add(gauge, "max_lag_seconds", "Lag of the partition that is furthest behind in time; estimated beyond memory.",
		func(g *status.Group) float64 {
			if !lagIsKnown(g) {
				return -1
			}
			most := 0.0
			for i := range g.Offsets {
				most = max(most, g.Offsets[i].LagTime, g.Offsets[i].Age)
			}
			return most
		})
	add(gauge, "members", "Members of the group.", func(g *status.Group) float64 { return float64(g.Members) })
	add(counter, "rebalances_total", "Rebalances that began since this process coordinates the group.",
		func(g *status.Group) float64 { return float64(g.Rebalances) })
	f.series = append(f.series, func(i int) {
		e.gauge("millrace_group_info", "Always 1; the state is a label.", 1, "group", list[i].Name,
			"state", list[i].State)
	})
	f.nobody = long * len(f.series)
	return f
}

// lagIsKnown says so of one of its partitions at least, if it has any.
func lagIsKnown(g *status.Group) bool {
	return len(g.Offsets) == 0 || slices.ContainsFunc(g.Offsets, func(o status.GroupOffset) bool { return o.Lag >= 0 })
}

// lags are the commits of groups, by partition.
func lags(e *emitter, all []status.Group) family {
	list, _ := shown(all)
	type commit struct {
		*status.GroupOffset
		at labels
	}
	var commits []commit
	total := 0
	for i := range all {
		total += len(all[i].Offsets)
	}
	for i := range list {
		g := &list[i]
		for j := range g.Offsets {
			o := &g.Offsets[j]
			commits = append(commits, commit{o, lab("group", g.Name, "topic", o.Topic,
				"partition", strconv.Itoa(int(o.Partition)))})
		}
	}
	f := family{name: "group_partitions", items: len(commits)}
	add := func(name, help string, value func(o *status.GroupOffset) float64) {
		f.series = append(f.series, func(i int) {
			if v := value(commits[i].GroupOffset); v >= 0 { // else it is not known
				e.emit(prometheus.GaugeValue, "millrace_group_"+name, help, v, commits[i].at)
			}
		})
	}
	add("lag_records", "Records between commit and high watermark.",
		func(o *status.GroupOffset) float64 { return float64(o.Lag) })
	add("lag_seconds", "Age of the first record not yet read.",
		func(o *status.GroupOffset) float64 { return o.LagTime })
	add("committed_offset", "Offset committed.",
		func(o *status.GroupOffset) float64 { return float64(o.Committed) })
	f.nobody = (total - len(commits)) * len(f.series)
	return f
}

// topics are each topic's sums, internal topics last.
func topics(e *emitter, s *status.Snapshot) family {
	list := topicTotals(s)
	f := family{name: "topics", items: len(list)}
	add := func(typ prometheus.ValueType, name, help string, value func(t *topic) float64) {
		f.series = append(f.series, func(i int) {
			e.emit(typ, name, help, value(&list[i]), lab("topic", list[i].name))
		})
	}
	gauge, counter := prometheus.GaugeValue, prometheus.CounterValue
	messages := func(t *topic) float64 { return float64(t.MessagesIn) }
	in := func(t *topic) float64 { return float64(t.BytesIn) }
	out := func(t *topic) float64 { return float64(t.BytesOut) }
	add(counter, "millrace_topic_messages_in_total", "Records appended.", messages)
	add(counter, "millrace_topic_bytes_in_total", "Bytes appended.", in)
	add(counter, "millrace_topic_bytes_out_total", "Bytes sent to consumers.", out)
	add(gauge, "millrace_topic_log_bytes", "Bytes kept, all partitions.",
		func(t *topic) float64 { return float64(t.bytes) })
	add(gauge, "millrace_topic_stable_offset_lag_records", "Records kept from readers of committed ones, in the "+
		"partition that has most of them.", func(t *topic) float64 { return float64(t.unstable) })
	add(counter, kafkaTopic+"messagesin_total", helpKafka, messages)
	add(counter, kafkaTopic+"bytesin_total", helpKafka, in)
	add(counter, kafkaTopic+"bytesout_total", helpKafka, out)
	add(gauge, "millrace_topic_partitions", "Partitions of the topic.",
		func(t *topic) float64 { return float64(t.partitions) })
	add(gauge, "millrace_topic_high_watermarks", "High watermarks of the partitions, added up.",
		func(t *topic) float64 { return float64(t.high) })
	add(gauge, "millrace_topic_log_start_offsets", "First offsets of the partitions, added up.",
		func(t *topic) float64 { return float64(t.start) })
	return f
}

// partitions are the offsets and size of each log, internal topics last.
func partitions(e *emitter, parts []status.Partition) family {
	list := slices.Clone(parts)
	slices.SortStableFunc(list, func(a, b status.Partition) int { return internalLast(a.Internal, b.Internal) })
	f := family{name: "partitions", items: len(list)}
	add := func(name, help string, value func(p *status.Partition) int64) {
		f.series = append(f.series, func(i int) {
			p := &list[i]
			e.gauge(name, help, float64(value(p)), "topic", p.Topic, "partition", strconv.Itoa(int(p.Partition)))
		})
	}
	start := func(p *status.Partition) int64 { return p.Start }
	size := func(p *status.Partition) int64 { return p.Bytes }
	add("millrace_partition_high_watermark", "Offset up to which consumers may read.",
		func(p *status.Partition) int64 { return p.High })
	add("millrace_partition_log_start_offset", "First offset that is kept.", start)
	add("millrace_partition_log_bytes", "Bytes kept.", size)
	add(kafkaLog+"logendoffset", helpKafka, func(p *status.Partition) int64 { return p.End })
	add(kafkaLog+"logstartoffset", helpKafka, start)
	add(kafkaLog+"size", helpKafka, size)
	return f
}

func internalLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

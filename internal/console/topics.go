package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"millrace/internal/admin"
	"millrace/internal/admin/status"
	"millrace/raftmeta/configdef"
)

const noTopics = "No topics yet. Create one under Topics, or: echo hello | millrace topic produce greetings"

func (v *visit) topicCell(name string) cell {
	if v.Caller.Role < v.c.reader() {
		return cell{Text: name, To: named("/topic", name)}
	}
	return cell{Text: name, To: named("/topic/messages", name)}
}

func topics(v *visit) {
	type row struct {
		Name                 string
		Partitions, Replicas int
	}
	var list []row
	v.search("Search", field{Name: "sort", Label: "Order", Choices: []string{"name", "size", "traffic"}},
		field{Name: "internal", Label: "Internal topics", Choices: []string{"hide", "show"}})
	v.offer("", "create-topic")
	args := []string{"topic", "list"}
	if v.query.Get("internal") == "show" {
		args = append(args, "--internal")
	}
	if !v.load(&list, args...) {
		return
	}
	loads := make(map[string]status.TopicLoad)
	for _, c := range askAll[*admin.Census](v, "census") {
		v.Lead = "In and out are means over the last " + lasting(c.Over.Seconds()) + "."
		for _, t := range c.Topics {
			l := loads[t.Name]
			l.Bytes, l.BytesIn, l.BytesOut = l.Bytes+t.Bytes, l.BytesIn+t.BytesIn, l.BytesOut+t.BytesOut
			loads[t.Name] = l
		}
	}
	slices.SortStableFunc(list, func(a, b row) int {
		switch x, y := loads[a.Name], loads[b.Name]; v.query.Get("sort") {
		case "size":
			return cmp.Compare(y.Bytes, x.Bytes)
		case "traffic":
			return cmp.Compare(y.BytesIn+y.BytesOut, x.BytesIn+x.BytesOut)
		}
		return 0
	})
	var rows [][]cell
	for _, t := range list {
		l := loads[t.Name]
		rows = append(rows, []cell{v.topicCell(t.Name), figure(grouped(t.Partitions)), figure(t.Replicas),
			figure(byteRate(l.BytesIn)), figure(byteRate(l.BytesOut)), figure(size(l.Bytes))})
	}
	v.table("", noTopics, rows, "Topic", "Partitions", "Replicas", "In", "Out", "Size, all replicas")
}

// topicTabs begins a page of a topic.
func (v *visit) topicTabs() (name string) {
	name = v.query.Get("name")
	v.Title = clip(name, 249)
	for _, to := range v.Routes {
		if to.Under == "Topics" {
			v.Tabs = append(v.Tabs, link{to.Title, named(to.Path, name), to.Path == v.Route.Path})
		}
	}
	return name
}

func topic(v *visit) {
	var described []struct {
		Parts []struct {
			Partition, Leader int32
			Replicas, ISR     []int32
			Start             int64 `json:"log_start_offset"`
			High              int64 `json:"high_watermark"`
			Error             string
		} `json:"partition_details"`
	}
	var dirs []struct {
		Partition int32
		Size      int64
	}
	name := v.topicTabs()
	if !v.load(&described, "topic", "describe", "--", name) || len(described) == 0 {
		return
	}
	v.offer(name, "add-partitions", "delete-topic")
	v.load(&dirs, "cluster", "logdirs", "--topics="+name)
	sizes, bytes, records := make(map[int32]int64), int64(0), int64(0)
	for _, d := range dirs {
		sizes[d.Partition], bytes = max(sizes[d.Partition], d.Size), bytes+d.Size
	}
	var rows [][]cell
	ids := func(list []int32) cell {
		return text(strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ", "))
	}
	for _, p := range described[0].Parts {
		state := cell{Text: "in sync", Class: "good"}
		if p.Leader < 0 {
			state = cell{Text: "offline", Class: "bad"}
		} else if p.Error != "" {
			state = cell{Text: p.Error, Class: "bad"}
		} else if len(p.ISR) < len(p.Replicas) {
			state = cell{Text: "under-replicated", Class: "warn"}
		}
		records += p.High - p.Start
		rows = append(rows, []cell{
			{Text: fmt.Sprint(p.Partition), To: fmt.Sprint(named("/topic/messages", name), "&partition=", p.Partition)},
			state, text(p.Leader), ids(p.Replicas), ids(p.ISR), figure(p.Start), figure(p.High),
			figure(size(sizes[p.Partition]))})
	}
	v.add(&block{Bare: true, Tiles: []tile{{Label: "Partitions", Value: grouped(len(rows))},
		{Label: "Offsets held", Value: grouped(records)}, {Label: "Size, all replicas", Value: size(bytes)}}})
	v.table("", "", rows, "Partition", "State", "Leader", "Replicas", "ISR", "Start", "End", "Size")
}

func topicConfigs(v *visit) {
	name := v.topicTabs()
	v.offer(name, "set-topic", "unset-topic")
	v.configs("topic", name, configdef.Topic)
}

func settings(v *visit) {
	v.nodeTabs()
	v.offer(fmt.Sprint(v.Node), "set-broker", "unset-broker")
	v.offer("default", "set-cluster", "unset-cluster")
	v.configs("broker", fmt.Sprint(v.Node), configdef.Broker)
}

// configs shows what DescribeConfigs tells, which hides secrets: first what is set, last what has no effect.
func (v *visit) configs(kind, name string, define func(string) *configdef.Def) {
	var list []struct {
		Name, Value, Source string
		ReadOnly            bool `json:"read_only"`
	}
	if v.search("Search"); !v.load(&list, "config", "describe", "--", kind, name) {
		return
	}
	var ranks [3][][]cell
	for _, c := range list {
		row, rank := []cell{text(c.Name), {Text: clip(c.Value, 500), Class: "code"},
			text(heading(strings.TrimSuffix(c.Source, "_CONFIG"))), text("dynamic")}, 1
		if c.ReadOnly {
			row[3] = cell{Text: "at a restart", Class: "tight"}
		}
		if d := define(c.Name); d != nil {
			if row[0].Note = d.Doc(); !d.Acts() {
				row[3], rank = cell{Text: "no effect here", Class: "tight"}, 2
			}
		}
		if c.Source != "DEFAULT_CONFIG" {
			row[2].Class, rank = "good", 0
		}
		ranks[rank] = append(ranks[rank], row)
	}
	v.table("", "", slices.Concat(ranks[:]...), "Name", "Value", "Source", "Changes")
}

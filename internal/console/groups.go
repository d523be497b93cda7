package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"millrace/internal/admin"
	"millrace/internal/admin/status"
	"millrace/internal/cli"
)

// complete asks broker after broker for the lags that are not known. Where none answers they stay so.
func (v *visit) complete(offsets []status.GroupOffset) {
	for _, node := range v.c.Broker.Nodes() {
		var places []int
		q := question{What: "lags"}
		for i, o := range offsets {
			if o.Lag < 0 {
				places, q.Offsets = append(places, i), append(q.Offsets, o)
			}
		}
		if places == nil {
			return
		}
		if got, _ := ask[[]status.GroupOffset](v, node, q); len(got) == len(places) {
			for i, at := range places {
				offsets[at] = got[i]
			}
		}
	}
}

func (v *visit) allGroups() (all []status.GroupLag) {
	var offsets []status.GroupOffset
	var owners []int
	for _, c := range askAll[*admin.Census](v, "census") {
		for _, g := range c.Groups {
			for _, o := range c.Elsewhere[g.Name] {
				offsets, owners, g.Partial = append(offsets, o), append(owners, len(all)), false
			}
			all = append(all, g)
		}
	}
	v.complete(offsets)
	for i, o := range offsets {
		all[owners[i]].Add(o)
	}
	slices.SortStableFunc(all, status.WorstFirst)
	return all
}

func groupRow(g status.GroupLag) []cell {
	state, least := text(g.State), ""
	if g.State == "Stable" {
		state.Class = "good"
	} else if g.Members > 0 {
		state.Class = "warn"
	}
	if g.Partial {
		least = "≥ "
	}
	return []cell{{Text: cmp.Or(clip(g.Name, 200), "(no name)"), To: named("/group", g.Name)}, text(g.Type), state,
		figure(g.Members), figure(least + grouped(g.Lag)), figure(least + lasting(g.LagSeconds))}
}

func groups(v *visit, shares bool) {
	v.search("Search")
	v.Commands = []string{"millrace group list"}
	var rows [][]cell
	for _, g := range v.allGroups() {
		if g.Type == "share" == shares {
			rows = append(rows, groupRow(g))
		}
	}
	v.table("", "None yet: a group appears when its first consumer joins.", rows,
		"Group", "Type", "State", "Members", "Lag", "Behind")
}

// position is a row of millrace group describe.
type position struct {
	Topic, Host string
	Partition   int32
	Current     *int64 `json:"current_offset"`
	End         int64  `json:"log_end_offset"`
	Lag         *int64
	Error       string
	Member      string `json:"member_id"`
	Client      string `json:"client_id"`
}

// lag is −1 if it is not known.
func (p *position) lag() int64 { return *cmp.Or(p.Lag, new(int64(-1))) }

// completeState gives a coordinator's account the lags of all partitions, of which it knows only those on its broker.
func (v *visit) completeState(s *status.GroupState, all []position) {
	all = slices.DeleteFunc(slices.Clone(all), func(p position) bool { return p.Current == nil && p.Lag != nil })
	s.Offsets, s.Behind = nil, nil
	for _, p := range all {
		s.Offsets = append(s.Offsets, status.GroupOffset{Topic: p.Topic, Partition: p.Partition,
			Committed: *cmp.Or(p.Current, new(int64(-1))), Lag: -1})
	}
	v.complete(s.Offsets)
	most := int64(0)
	for i, p := range all {
		if s.Offsets[i].Lag = p.lag(); p.lag() > most {
			if most, s.Behind = p.lag(), nil; p.Member != "" {
				s.Behind = []status.GroupMember{{ID: p.Member, Client: p.Client, Host: p.Host}}
			}
		}
	}
}

func group(v *visit) {
	var described []struct {
		Coordinator     int32
		State, Balancer string
		Members         int
		Lag             int64 `json:"total_lag"`
		Offsets         []position
	}
	name := v.query.Get("name")
	if v.Title = clip(name, 200); !v.load(&described, "group", "describe", "--", name) || len(described) == 0 {
		return
	}
	g, ages, least := described[0], make(map[string]string), ""
	if slices.ContainsFunc(g.Offsets, func(p position) bool { return p.Lag == nil }) {
		least = "≥ "
	}
	v.add(&block{Bare: true, Tiles: []tile{{Label: "State", Value: g.State},
		{Label: "Members", Value: grouped(g.Members), Note: g.Balancer}, {Label: "Lag", Value: least + grouped(g.Lag)},
		{Label: "Coordinator", Value: fmt.Sprint("Broker ", g.Coordinator)}}})
	if s, err := ask[*status.GroupState](v, g.Coordinator, question{What: "explain", Name: name}); !v.failed(err) {
		v.Commands = append(v.Commands, shell([]string{"group", "explain", "--", name}))
		v.completeState(s, g.Offsets)
		v.add(&block{Title: "What is going on", Text: cli.Explained(v.Title, s)})
		for _, o := range s.Offsets {
			if o.Lag == 0 || o.Age > 0 {
				ages[fmt.Sprint(o.Topic, "/", o.Partition)] = lasting(o.Age)
			}
		}
		if s.Type != "share" {
			v.offer(name, "seek")
		}
	}
	v.offer(name, "delete-group")
	slices.SortStableFunc(g.Offsets, func(a, b position) int { return cmp.Compare(b.lag(), a.lag()) })
	var rows, members [][]cell
	owned := make(map[string][]position)
	for _, o := range g.Offsets {
		at, lag := figure("–"), cmp.Or(o.Error, "–")
		if o.Lag != nil {
			lag = grouped(*o.Lag)
		}
		if o.Current != nil {
			at = figure(*o.Current)
			at.To = fmt.Sprint(named("/topic/messages", o.Topic), "&partition=", o.Partition, "&from=", *o.Current)
		}
		rows = append(rows, []cell{v.topicCell(o.Topic), figure(o.Partition), at, figure(o.End),
			figure(lag), figure(cmp.Or(ages[fmt.Sprint(o.Topic, "/", o.Partition)], "–")),
			text(clip(o.Client, 80))})
		owned[o.Member] = append(owned[o.Member], o)
	}
	delete(owned, "")
	for _, id := range slices.Sorted(maps.Keys(owned)) {
		o := owned[id]
		members = append(members, []cell{text(clip(id, 200)), text(clip(o[0].Client, 80)), text(o[0].Host),
			figure(len(o))})
	}
	v.table("Partitions", "Nothing is committed or assigned.", rows,
		"Topic", "Partition", "Committed", "End", "Lag", "Behind", "Client")
	v.table("Members with partitions", "None.", members, "Member", "Client", "Address", "Partitions")
}

func transactions(v *visit) {
	v.search("Search")
	v.offer("", "abort")
	v.show("Transactional ids", "No producer uses transactions.", "txn", "list")
	if v.query.Has("blocking") { // it asks every partition
		v.show("What holds readers up", "Nothing.", "txn", "blocking")
	} else {
		v.add(&block{Title: "What holds readers up",
			Links: []link{{Text: "Look in all partitions", To: v.with("blocking", 1)}}})
	}
}

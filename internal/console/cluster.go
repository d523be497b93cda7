package console

import (
	"fmt"
	"strings"

	"millrace/internal/admin"
	"millrace/internal/admin/status"
)

func (v *visit) brokerTabs() {
	v.Title = "Brokers"
	v.Tabs = []link{{"Cluster", "/brokers", v.Route.Path == "/brokers"},
		{fmt.Sprint("Cores of broker ", v.c.Node), "/cores", v.Route.Path == "/cores"}}
}

func brokers(v *visit) {
	v.brokerTabs()
	v.offer("", "balance", "drain", "cancel-moves")
	var layout struct {
		Brokers []struct {
			ID                int32
			Rack              string
			Fenced            bool
			Leaders, Replicas int
			InSync            int `json:"in_sync"`
			Bytes             int64
		}
		Quorum []struct {
			ID   int32
			Role string
		}
	}
	v.load(&layout, "cluster", "status")
	roles := make(map[int32]string)
	for _, q := range layout.Quorum {
		roles[q.ID] = q.Role
	}
	var rows, running [][]cell
	for _, b := range layout.Brokers {
		state := cell{Text: "active", Class: "good"}
		if b.Fenced {
			state = cell{Text: "fenced", Class: "bad"}
		}
		rows = append(rows, []cell{{Text: fmt.Sprint("Broker ", b.ID), To: fmt.Sprint("/?node=", b.ID)}, state,
			text(roles[b.ID]), text(b.Rack), figure(grouped(b.Leaders)), figure(grouped(b.Replicas)),
			figure(grouped(b.InSync)), figure(size(b.Bytes))})
	}
	v.table("Members", "", rows, "Broker", "State", "Role in raft", "Rack", "Leads", "Replicas", "In sync", "Size")
	for _, c := range askAll[*admin.Census](v, "census") {
		b, k := &c.Broker, &c.Broker.Cluster
		running = append(running, []cell{text(b.NodeID), {Text: strings.Join(b.Listeners, " "), Class: "code"},
			text(b.Version), figure(lasting(c.At.Sub(b.Started).Seconds())), figure(size(b.DiskFree)),
			figure(k.Leader), figure(k.Term), figure(k.Last), figure(k.Committed)})
	}
	v.table("As each sees itself", "", running,
		"Broker", "Listeners", "Version", "Up", "Disk free", "Raft leader", "Term", "Last entry", "Committed")
	v.show("Moves between brokers", "No partition is moving.", "cluster", "moves")
}

func cores(v *visit) {
	v.brokerTabs()
	v.search("Search")
	v.offer("", "move")
	if o, err := ask[*status.Overview](v, v.c.Node, question{What: "overview"}); !v.failed(err) {
		b := v.add(&block{Bare: true})
		for _, c := range o.Cores {
			b.Tiles = append(b.Tiles, tile{Label: fmt.Sprint("Partitions of core ", c.Core),
				Value: grouped(c.Partitions),
				Note:  fmt.Sprintf("%.0f %% CPU, %d connections", 100*c.Busy, c.Connections)})
		}
	}
	v.show("", "No partitions.", "cluster", "cores")
}

func security(v *visit) {
	v.search("Search")
	v.offer("", "create-user", "update-user", "delete-user", "create-acl", "delete-acl", "set-quota", "delete-quota")
	v.show("Users", "No SCRAM users.", "user", "list")
	if v.c.Authorizes {
		v.show("ACLs", "No ACLs.", "acl", "list")
	} else {
		v.table("ACLs", "No authorizer is set (authorizer.class.name): every client may do everything.", nil)
	}
	v.show("Quotas", "No quotas.", "quota", "list")
}

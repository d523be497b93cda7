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
	var rows, quorum [][]cell
	for _, c := range askAll[*admin.Census](v, "census") {
		b, k := &c.Broker, &c.Broker.Cluster
		rows = append(rows, []cell{
			{Text: fmt.Sprint("Broker ", b.NodeID), To: fmt.Sprint("/?node=", b.NodeID)},
			{Text: strings.Join(b.Listeners, " "), Class: "code"}, text(b.Version), figure(grouped(k.Leads)),
			figure(grouped(k.Lacking)), figure(size(b.DiskFree)), figure(lasting(c.At.Sub(b.Started).Seconds()))})
		quorum = append(quorum, []cell{text(b.NodeID), figure(k.Leader), figure(k.Term), figure(k.Last),
			figure(k.Committed)})
	}
	v.table("Running", "", rows, "Broker", "Listeners", "Version", "Leads", "Under-replicated", "Disk free", "Up")
	v.show("Roles in the metadata quorum", "", "cluster", "voters")
	v.Blocks[len(v.Blocks)-1].Half = true
	v.table("Raft, as each sees it", "", quorum, "Broker", "Leader", "Term", "Last", "Committed").Half = true
	v.show("Moves between brokers", "No partition is moving.", "cluster", "moves")
	v.Commands = append(v.Commands, "millrace cluster status")
}

func cores(v *visit) {
	v.brokerTabs()
	v.search("Search")
	v.offer("", "move")
	if o, err := ask[*status.Overview](v, v.c.Node, "overview", ""); !v.failed(err) {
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

package admin

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/protocol"
)

// alarms says what is wrong, and what to do about it.
func alarms(v *status.Overview, c *Census, cores []status.Core) (all []status.Alarm) {
	const makeRoom = "Shorten the retention of the largest topics, delete some, or grow the disk."
	b, critical := &c.Broker, true
	about := func(of status.Scope) func(is bool, what, do string) {
		return func(is bool, what, do string) {
			if is {
				all = append(all, status.Alarm{Critical: critical, What: what, Do: do, Of: of})
			}
		}
	}
	when, ofAll := about(status.OfBroker), about(status.OfCluster)
	when(slices.ContainsFunc(cores, func(k status.Core) bool { return k.Waits }),
		"Storage waits for room, or for a disk that hangs; producers are stopped once the journal is full.",
		"/readyz says which. "+makeRoom)
	ofAll(b.Cluster.Leader < 0, "The metadata quorum has no leader: nothing can be changed or fail over.",
		"Start a majority of the voters.")
	ofAll(v.Offline > 0, fmt.Sprintf("Partitions without a leader: %d.", v.Offline),
		"Start the brokers that have their replicas: millrace cluster status shows which are fenced.")
	when(b.OfflineLogs > 0, fmt.Sprintf("Partitions set aside because of their files: %d.", b.OfflineLogs),
		"/readyz names them, and millrace dump --verify shows the damage.")
	when(b.Cluster.UnderMin > 0, fmt.Sprintf("Partitions below min.insync.replicas: %d.", b.Cluster.UnderMin),
		"They refuse acks=all until their other replicas are back: start those brokers.")

	critical = false
	when(v.Disk.Share() > 0.9, fmt.Sprintf("The disk is %.0f %% full.", 100*v.Disk.Share()), makeRoom)
	when(v.DiskDaysLeft >= 0 && v.DiskDaysLeft < 2,
		fmt.Sprintf("At the present rate the disk is full in %.1f hours.", 24*v.DiskDaysLeft), makeRoom)
	ofAll(b.Cluster.Fenced > 0, fmt.Sprintf("Brokers that are down or cut off: %d.", b.Cluster.Fenced),
		"Start them; drain and unregister one that is gone for good.")
	off := max(b.Cluster.ClockAhead, -b.Cluster.ClockAhead)
	when(off > clock.Slack, fmt.Sprintf("This broker's clock differs by %v from those of most others.",
		clock.Millis(off).Round(time.Second)), "Check the time service of all hosts: timestamps go by it.")
	ofAll(v.UnderReplicated > 0, fmt.Sprintf("Under-replicated partitions: %d.", v.UnderReplicated),
		"Stop no further broker until their replicas have caught up.")
	when(slices.ContainsFunc(v.Cores, func(k status.CoreLoad) bool { return k.Busy > 0.9 }), "A core is saturated.",
		"Move its busiest partitions to another (millrace cluster move), or have producers send larger batches.")
	when(c.OpenSince > 0 && c.At.Sub(time.UnixMilli(c.OpenSince)) > 5*time.Minute,
		"A transaction has been open for more than five minutes; read_committed consumers wait for it.",
		"millrace txn blocking names it.")
	for _, t := range c.TLS {
		when(t.Stale, "The new certificates of listener "+t.Listener+" cannot be loaded.", "The log says why.")
		for _, kind := range slices.Sorted(maps.Keys(t.Expires)) {
			when(t.Expires[kind].Sub(c.At) < 7*24*time.Hour, fmt.Sprintf("The %s of listener %s is valid until %s.",
				kind, t.Listener, t.Expires[kind].Format(time.DateOnly)), "Replace its file: that takes no restart.")
		}
	}
	all = append(all, LagAlarms(c.Groups)...)
	for _, r := range v.Refusals {
		when(r.Error == protocol.MessageTooLarge.String() && v.Now.At.Sub(time.UnixMilli(r.Last)) < 5*time.Minute,
			fmt.Sprintf("Client %q at %s sends batches that are too large for %s: up to %d bytes.",
				r.Client, r.Host, r.Topic, r.Bytes),
			"Have it send smaller ones, or raise max.message.bytes of the topic.")
	}
	return all
}

// LagAlarms are those of groups, which are given the worst first.
func LagAlarms(groups []status.GroupLag) (all []status.Alarm) {
	for _, g := range groups {
		if g.Members > 0 && g.LagSeconds > 300 && len(all) < 3 { // abandoned ones are furthest behind
			all = append(all, status.Alarm{Of: status.OfGroup, Do: "millrace group explain says why.",
				What: fmt.Sprintf("Group %.80q is %.0f minutes behind.", g.Name, g.LagSeconds/60)})
		}
	}
	return all
}

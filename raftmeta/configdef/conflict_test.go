package configdef

import (
	"testing"

	"millrace/protocol"
	"millrace/raftmeta"
)

// The codes and words are those of Kafka 4.3.1.
func TestConflictingChanges(t *testing.T) {
	const set, remove, perIP = 0, 1, "max.connections.per.ip"
	q := world(t)
	r := NewResolver(1, map[string]string{
		"group.consumer.min.session.timeout.ms": "1000", "group.share.min.session.timeout.ms": "1000",
		"group.streams.min.session.timeout.ms": "1000"})
	group := raftmeta.Resource{Type: raftmeta.ResourceGroup, Name: "g"}
	own, all := raftmeta.Resource{Type: raftmeta.ResourceBroker, Name: "1"}, raftmeta.Resource{Type: raftmeta.ResourceBroker}
	short := func(kind string) raftmeta.Item {
		return bad(protocol.InvalidConfig, kind+".session.timeout.ms must be greater than "+kind+".heartbeat.interval.ms")
	}
	nobody := bad(protocol.InvalidRequest, "requirement failed: max.connections.per.ip can be set to zero only if "+
		"max.connections.per.ip.overrides property is set.")
	var ok raftmeta.Item
	for _, s := range []struct {
		of          raftmeta.Resource
		op          int8
		name, value string
		want        raftmeta.Item
	}{
		{group, set, "consumer.session.timeout.ms", "5000", short("consumer")},
		{group, set, "share.session.timeout.ms", "3000", short("share")},
		{group, set, "streams.session.timeout.ms", "3000", short("streams")},
		{group, set, "consumer.session.timeout.ms", "5001", ok},
		{group, set, "consumer.heartbeat.interval.ms", "5001", short("consumer")},
		{all, set, "group.share.assignment.interval.ms", "15000", ok},
		{all, set, "group.share.assignment.interval.ms", "20000", bad(protocol.InvalidRequest,
			"group.share.assignment.interval.ms must be less than or equal to group.share.max.assignment.interval.ms")},
		{all, set, perIP, "0", nobody},
		{own, set, perIP, "0", nobody},
		{all, set, perIP + ".overrides", "10.0.0.1:5", ok},
		{own, set, perIP, "0", ok},
		{all, remove, perIP + ".overrides", "", nobody},
		{own, remove, perIP, "", ok},
		{all, remove, perIP + ".overrides", "", ok},
	} {
		e, it := r.PlanAlter(q.Image(), s.of, []Alter{{s.op, Wanted{s.name, &s.value}}})
		if it != s.want {
			t.Fatalf("%+v:\n got %v", s, it)
		}
		if it == ok {
			one(t, q, raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{e}})
		}
	}

	// As an earlier build may have stored it.
	one(t, q, raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{{Resource: all,
		Edits: []raftmeta.ConfigEdit{{Op: raftmeta.OpSet, Name: "group.share.assignment.interval.ms", Value: "20000"}}}}})
	if _, it := r.PlanAlter(q.Image(), all, []Alter{{set, Wanted{"log.retention.ms", str("5")}}}); it != ok {
		t.Error("beside an earlier conflict:", it)
	}
	if _, it := r.PlanAlter(q.Image(), all, []Alter{{set, Wanted{perIP, str("0")}}}); it != nobody {
		t.Error("a second conflict:", it)
	}
}

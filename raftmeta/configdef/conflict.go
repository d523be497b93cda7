package configdef

import (
	"slices"
	"strconv"
	"strings"

	"millrace/protocol"
	"millrace/raftmeta"
)

// groupKinds are the groups whose members are told by the broker how often to send heartbeats.
var groupKinds = []string{"consumer", "share", "streams"}

// Conflicts says, in Kafka's words, why configs of a broker that are possible one by one cannot work together. The
// first layer that has a name decides. Unlike Kafka it lets a broker's own heartbeats and sessions pass the bounds for
// single groups, for they act as they are.
func Conflicts(layers ...map[string]string) (all []string) {
	text := func(name string) string {
		for _, values := range layers {
			if s, given := values[name]; given {
				return strings.TrimSpace(s)
			}
		}
		s, _ := Broker(name).Default()
		return s
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(text(name), 10, 64)
		return n
	}
	for _, kind := range groupKinds {
		heartbeat, session := "group."+kind+".heartbeat.interval.ms", "group."+kind+".session.timeout.ms"
		if number(heartbeat) >= number(session) {
			all = append(all, heartbeat+" must be less than "+session)
		}
		interval := kind + ".assignment.interval.ms"
		if why := groupLimit(interval, text(groupSynonym(interval)), number); why != "" {
			all = append(all, "group."+why)
		}
	}
	const perIP = "max.connections.per.ip"
	if number(perIP) == 0 && text(perIP+".overrides") == "" {
		all = append(all,
			"requirement failed: "+perIP+" can be set to zero only if "+perIP+".overrides property is set.")
	}
	return all
}

// brokerFits refuses values for a broker, or for all, that make a conflict. One that was there before does not stand
// in the way of other changes.
func (r *Resolver) brokerFits(m *raftmeta.Image, res raftmeta.Resource, values map[string]string) raftmeta.Item {
	level := r.view(m).all
	if res.Name == "" {
		level = r.view(m).own
	}
	other := level.Map()
	for _, why := range Conflicts(values, other, r.static) {
		if !slices.Contains(Conflicts(m.Configs(res).Map(), other, r.static), why) {
			return bad(protocol.InvalidRequest, why)
		}
	}
	return raftmeta.Item{}
}

// sessionsFit refuses a group whose members would time out between two heartbeats. Either time can be the broker's.
func sessionsFit(values map[string]string, broker func(name string) int64) raftmeta.Item {
	millis := func(name string) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(values[name]), 10, 64); err == nil {
			return n
		}
		return broker(groupSynonym(name))
	}
	for _, kind := range groupKinds {
		heartbeat, session := kind+".heartbeat.interval.ms", kind+".session.timeout.ms"
		if millis(heartbeat) >= millis(session) {
			return bad(protocol.InvalidConfig, session+" must be greater than "+heartbeat)
		}
	}
	return raftmeta.Item{}
}

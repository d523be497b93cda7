package configdef

import (
	"cmp"
	"strconv"
	"strings"

	"millrace/protocol"
	"millrace/raftmeta"
)

// Wanted is a value that a client asks for; a nil Value is null on the wire.
type Wanted struct {
	Name  string
	Value *string
}

// Alter is one step of IncrementalAlterConfigs.
type Alter struct {
	Op int8 // as on the wire
	Wanted
}

// PlanTopic judges the configs of a topic to be created and makes what NewTopic takes.
// Names that older Kafkas had are dropped.
func (r *Resolver) PlanTopic(m *raftmeta.Image, list []Wanted) ([]raftmeta.Config, raftmeta.Item) {
	if len(list) == 0 { // as in Kafka, it is made even where the broker's own configs are at odds
		return nil, raftmeta.Item{}
	}
	values := map[string]string{}
	for _, w := range list {
		if w.Value == nil {
			return nil, bad(protocol.InvalidConfig,
				"Null value not supported for topic configs: "+w.Name)
		}
		values[w.Name] = *w.Value
	}
	of := raftmeta.Resource{Type: raftmeta.ResourceTopic}
	if it := r.validate(m, of, values, values); it.Code != protocol.None {
		return nil, it
	}
	var out []raftmeta.Config
	for _, name := range sorted(values) {
		if d := Topic(name); d != nil {
			v, _ := d.Parse(values[name])
			out = append(out, raftmeta.Config{Name: name, Value: v})
		}
	}
	return out, raftmeta.Item{}
}

// PlanAlter judges an incremental change of one resource against the image and makes the
// edits for raftmeta.SetConfigs.
func (r *Resolver) PlanAlter(m *raftmeta.Image, res raftmeta.Resource, list []Alter) (
	raftmeta.ResourceEdits, raftmeta.Item) {
	e := raftmeta.ResourceEdits{Resource: res}
	defs, it := r.editable(m, res)
	if it.Code != protocol.None {
		return e, it
	}
	after, touched, seen := m.Configs(res).Map(), map[string]string{}, map[string]bool{}
	for _, a := range list { // as in Kafka, before any value is looked at
		if seen[a.Name] {
			return e, bad(protocol.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[a.Name] = true
	}
	for _, a := range list {
		edit, it := r.edit(m, res, defs, a)
		if it.Code != protocol.None {
			return e, it
		}
		if removedTopic[a.Name] != "" && res.Type == raftmeta.ResourceTopic {
			if it := dropped(a.Name, edit.Value); it.Code != protocol.None && edit.Op != raftmeta.OpDelete {
				return e, it
			}
			continue
		}
		switch edit.Op {
		case raftmeta.OpDelete:
			delete(after, a.Name)
		case raftmeta.OpSet:
			after[a.Name], touched[a.Name] = edit.Value, edit.Value
		default:
			now, ok := after[a.Name]
			if !ok {
				now = edit.Default
			}
			now = raftmeta.EditList(now, edit.Op, edit.Value)
			if edit.Op == raftmeta.OpAppend && len(now) > protocol.MaxString { // no answer could describe it
				return e, bad(protocol.InvalidConfig, "The value of "+a.Name+" would be longer than 32767 bytes.")
			}
			after[a.Name], touched[a.Name] = now, now
		}
		e.Edits = append(e.Edits, edit)
	}
	return e, r.validate(m, res, after, touched)
}

// edit turns one wire step into an edit.
func (r *Resolver) edit(m *raftmeta.Image, res raftmeta.Resource, defs finder, a Alter) (
	raftmeta.ConfigEdit, raftmeta.Item) {
	edit := raftmeta.ConfigEdit{Op: raftmeta.ConfigOp(a.Op), Name: a.Name}
	d := defs(a.Name)
	word := "append"
	switch edit.Op {
	case raftmeta.OpDelete:
		return edit, raftmeta.Item{}
	case raftmeta.OpSet, raftmeta.OpAppend:
	case raftmeta.OpSubtract:
		word = "subtract"
	default:
		return edit, bad(protocol.InvalidRequest, "Unknown config operation "+
			strconv.Itoa(int(a.Op)))
	}
	if a.Value == nil {
		return edit, bad(protocol.InvalidRequest, "Null value not supported for : "+a.Name)
	}
	edit.Value = *a.Value
	if edit.Op == raftmeta.OpSet {
		if d != nil {
			if v, why := d.Parse(edit.Value); why == "" {
				edit.Value = v
			}
		}
		return edit, raftmeta.Item{}
	}
	switch isBroker := res.Type == raftmeta.ResourceBroker; {
	case d == nil && isBroker:
		return edit, bad(protocol.InvalidConfig, "Unknown config name: "+a.Name)
	case d != nil && d.typ == List:
	case isBroker:
		return edit, bad(protocol.InvalidConfig, "Config value "+word+
			" is not allowed for config key: "+a.Name)
	default:
		return edit, bad(protocol.InvalidConfig, "Can't "+strings.ToUpper(word)+" to key "+a.Name+
			" because its type is not LIST.")
	}
	edit.Default = r.listDefault(m, res, d)
	return edit, raftmeta.Item{}
}

// PlanReplace judges the full set of values of AlterConfigs.
func (r *Resolver) PlanReplace(m *raftmeta.Image, res raftmeta.Resource, list []Wanted) (
	raftmeta.ResourceEdits, raftmeta.Item) {
	e := raftmeta.ResourceEdits{Resource: res, Replace: true}
	defs, it := r.editable(m, res)
	if it.Code != protocol.None {
		return e, it
	}
	values := map[string]string{}
	for _, w := range list {
		if _, twice := values[w.Name]; twice {
			return e, bad(protocol.InvalidRequest, "Error due to duplicate config keys")
		}
		edit, it := r.edit(m, res, defs, Alter{int8(raftmeta.OpSet), w})
		if it.Code != protocol.None {
			return e, it
		}
		values[w.Name] = edit.Value
		if removedTopic[w.Name] == "" || res.Type != raftmeta.ResourceTopic {
			e.Edits = append(e.Edits, edit)
		}
	}
	return e, r.validate(m, res, values, values)
}

type finder func(name string) *Def

// editable says whether the resource can have configs, and how its names are found.
func (r *Resolver) editable(m *raftmeta.Image, res raftmeta.Resource) (finder, raftmeta.Item) {
	empty := func(kind string) raftmeta.Item {
		return bad(protocol.InvalidRequest, "Default "+kind+" resources are not allowed.")
	}
	switch res.Type {
	case raftmeta.ResourceTopic:
		if res.Name == "" {
			return nil, empty("topic")
		}
		return Topic, m.Configurable(res)
	case raftmeta.ResourceBroker:
		return dynamicBroker, m.Configurable(res)
	case raftmeta.ResourceGroup:
		if res.Name == "" {
			return nil, empty("group")
		}
		return Group, raftmeta.Item{}
	case raftmeta.ResourceClientMetrics:
		if res.Name == "" {
			return nil, bad(protocol.InvalidRequest, "Subscription name can't be empty")
		}
		return ClientMetrics, raftmeta.Item{}
	}
	return nil, bad(protocol.InvalidRequest, "Unexpected resource type "+
		strconv.Itoa(int(res.Type)))
}

// validate judges what a resource would have, of which touched is new.
func (r *Resolver) validate(m *raftmeta.Image, res raftmeta.Resource,
	values, touched map[string]string) raftmeta.Item {
	if r.Unflushed {
		for _, p := range Flushes(touched) {
			return bad(protocol.InvalidConfig, p.Name+" promises that "+p.What+
				", and this broker runs with durability=write")
		}
	}
	switch res.Type {
	case raftmeta.ResourceTopic:
		it := ValidateTopic(values)
		if it.Code == protocol.None {
			it = r.lagsFit(m, values)
		}
		return it
	case raftmeta.ResourceBroker:
		for _, p := range Replicas(touched) {
			if !r.Clustered {
				return bad(protocol.InvalidConfig, p.Name+" promises that "+p.What+", which this broker does not do")
			}
		}
		for _, name := range []string{raftmeta.MinInSync, raftmeta.UncleanElection} {
			if r.Clustered && res.Name != "" && touched[name] != "" {
				return bad(protocol.InvalidConfig, name+" is set for a topic or for all brokers, not for one.")
			}
		}
		// The brokers' files would show in its place, and not be in force.
		if _, was := m.Configs(res).Get(raftmeta.MinInSync); was && r.Clustered && res.Name == "" &&
			values[raftmeta.MinInSync] == "" {
			return bad(protocol.InvalidConfig, "The cluster's "+raftmeta.MinInSync+" can be changed, but not removed.")
		}
		// What else is set was judged when it was set.
		it := ValidateBroker(touched)
		if it.Code == protocol.None {
			it = cmp.Or(r.cleanerFits(m, touched), r.brokerFits(m, res, values))
		}
		return it
	case raftmeta.ResourceGroup:
		return ValidateGroup(values, r.static64)
	}
	return ValidateClientMetrics(values)
}

// lagsFit refuses a topic whose records would have to be compacted before they may be. Either bound can be the
// broker's.
func (r *Resolver) lagsFit(m *raftmeta.Image, values map[string]string) raftmeta.Item {
	lag := func(name string) int64 {
		s, own := values[name]
		if !own {
			s, _, _ = r.inherited(r.view(m), Topic(name))
		}
		n, _ := strconv.ParseInt(strings.TrimSpace(s), 10, 64)
		return n
	}
	if least, most := lag("min.compaction.lag.ms"), lag("max.compaction.lag.ms"); least > most {
		return bad(protocol.InvalidConfig, "conflict topic config setting "+
			"min.compaction.lag.ms ("+strconv.FormatInt(least, 10)+") > "+
			"max.compaction.lag.ms ("+strconv.FormatInt(most, 10)+")")
	}
	return raftmeta.Item{}
}

// cleanerFits holds the log cleaner's threads against how many there are, and their memory
// against the threads.
func (r *Resolver) cleanerFits(m *raftmeta.Image, touched map[string]string) raftmeta.Item {
	const threads, memory = "log.cleaner.threads", "log.cleaner.dedupe.buffer.size"
	now, size := r.Int64(m, threads), r.Int64(m, memory)
	if touched[threads]+touched[memory] == "" {
		return raftmeta.Item{}
	}
	want := now
	if v, err := strconv.ParseInt(touched[threads], 10, 64); err == nil {
		want = v
	}
	if v, err := strconv.ParseInt(touched[memory], 10, 64); err == nil {
		size = v
	}
	how := ""
	if want > 2*now {
		how = "increased to more than double"
	} else if want < now/2 {
		how = "reduced to less than half"
	}
	if how != "" {
		return notDynamically("Log cleaner threads cannot be " + how + " the current value " +
			strconv.FormatInt(now, 10))
	}
	if size/max(want, 1) <= 1<<20 {
		return bad(protocol.InvalidRequest, "requirement failed: "+memory+
			" must be at least 1MB per cleaner thread.")
	}
	return raftmeta.Item{}
}

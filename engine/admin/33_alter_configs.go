package admin

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// AlterConfigs replaces all values of resources (deprecated, still used).
func (k *Cluster) AlterConfigs(rq *request.Request, req *kmsg.AlterConfigsRequest) {
	a := alteration{validateOnly: req.ValidateOnly}
	for i := range req.Resources {
		a.resources = append(a.resources, resourceOf(req.Resources[i].ResourceType, req.Resources[i].ResourceName))
	}
	k.alter(&a, func(i int) (raftmeta.ResourceEdits, raftmeta.Item) {
		var list []configdef.Wanted
		for _, e := range req.Resources[i].Configs {
			if w := (configdef.Wanted{Name: e.Name, Value: e.Value}); !k.reloads(&a, i, w) {
				list = append(list, w)
			}
		}
		return k.Configs.PlanReplace(k.core.Image(), a.resources[i], list)
	}, func() {
		resp := kmsg.NewPtrAlterConfigsResponse()
		for i := range req.Resources {
			rr := kmsg.NewAlterConfigsResponseResource()
			rr.ResourceType, rr.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
			rr.ErrorCode, rr.ErrorMessage = errorOf(a.items[i])
			resp.Resources = append(resp.Resources, rr)
		}
		rq.Answer(resp)
	})
}

// IncrementalAlterConfigs changes single values of resources (KIP-339).
func (k *Cluster) IncrementalAlterConfigs(rq *request.Request, req *kmsg.IncrementalAlterConfigsRequest) {
	a := alteration{validateOnly: req.ValidateOnly, loggers: true, local: k.Local(req)}
	for i := range req.Resources {
		a.resources = append(a.resources, resourceOf(req.Resources[i].ResourceType, req.Resources[i].ResourceName))
	}
	var level *slog.Level // nil: none is asked for
	k.alter(&a, func(i int) (edits raftmeta.ResourceEdits, it raftmeta.Item) {
		r := &req.Resources[i]
		if r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			name := func(e *kmsg.IncrementalAlterConfigsRequestResourceConfig) string { return e.Name }
			for e, again := range once(r.Configs, name) {
				wanted, it := wantedLevel(e, again)
				if level = &wanted; it.Code != protocol.None {
					level = nil
					return edits, it
				}
			}
			return edits, it
		}
		var list []configdef.Alter
		for _, e := range r.Configs {
			w := configdef.Wanted{Name: e.Name, Value: e.Value}
			if e.Op != kmsg.IncrementalAlterConfigOpSet || !k.reloads(&a, i, w) {
				list = append(list, configdef.Alter{Op: int8(e.Op), Wanted: w})
			}
		}
		return k.Configs.PlanAlter(k.core.Image(), a.resources[i], list)
	}, func() {
		resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
		for i := range req.Resources {
			rr := kmsg.NewIncrementalAlterConfigsResponseResource()
			rr.ResourceType, rr.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
			rr.ErrorCode, rr.ErrorMessage = errorOf(a.items[i])
			resp.Resources = append(resp.Resources, rr)
		}
		if level != nil && !req.ValidateOnly {
			k.core.SetLogLevel(*level, func() { rq.Answer(resp) })
			return
		}
		rq.Answer(resp)
	})
}

// Local says that a request only sets this broker's log level or has it read its certificates again. That needs no
// controller, and may be what brings one back.
func (k *Cluster) Local(req kmsg.Request) bool {
	alter, is := req.(*kmsg.IncrementalAlterConfigsRequest)
	if !is {
		return false
	}
	for _, r := range alter.Resources {
		res := resourceOf(r.ResourceType, r.ResourceName)
		changes := func(e kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return e.Op != kmsg.IncrementalAlterConfigOpSet || k.ReloadTLS == nil ||
				!k.Configs.Reloads(res, configdef.Wanted{Name: e.Name, Value: e.Value})
		}
		reloads := len(r.Configs) > 0 && !slices.ContainsFunc(r.Configs, changes)
		if !reloads && res.Type != raftmeta.ResourceBrokerLogger {
			return false
		}
	}
	return true
}

func resourceOf(t kmsg.ConfigResourceType, name string) raftmeta.Resource {
	return raftmeta.Resource{Type: raftmeta.ResourceType(t), Name: name}
}

// alteration is one request that changes configs.
type alteration struct {
	resources    []raftmeta.Resource
	items        []raftmeta.Item // what becomes of each
	validateOnly bool
	loggers      bool           // it may change levels of the log
	local        bool           // there is nothing to agree on
	reload       *raftmeta.Item // of this broker, if it is to read its certificates again
}

// reloads takes a value that is no change but the wish for that.
func (k *Cluster) reloads(a *alteration, i int, w configdef.Wanted) bool {
	if k.ReloadTLS == nil || !k.Configs.Reloads(a.resources[i], w) {
		return false
	}
	a.reload = &a.items[i]
	return true
}

// alter judges the change of each resource by plan, and has those agreed on that are good.
func (k *Cluster) alter(a *alteration, plan func(i int) (raftmeta.ResourceEdits, raftmeta.Item), answer func()) {
	seen := make(map[raftmeta.Resource]int)
	for _, res := range a.resources {
		seen[res]++
	}
	a.items = make([]raftmeta.Item, len(a.resources))
	var cmd raftmeta.SetConfigs
	var at []int // places of cmd's resources
	for i, res := range a.resources {
		if a.items[i] = k.refusal(res, seen[res] > 1, a.loggers); a.items[i].Code != protocol.None {
			continue
		}
		edits, it := plan(i)
		if a.items[i] = it; it.Code == protocol.None && res.Type != raftmeta.ResourceBrokerLogger {
			cmd.Resources, at = append(cmd.Resources, edits), append(at, i)
		}
	}
	decide := func(failed any) {
		if why, ok := failed.(string); ok {
			*a.reload = raftmeta.Item{Code: protocol.InvalidRequest, Message: why}
			i := slices.IndexFunc(at, func(i int) bool { return &a.items[i] == a.reload })
			cmd.Resources, at = slices.Delete(cmd.Resources, i, i+1), slices.Delete(at, i, i+1)
		}
		k.decide(cmd, len(at), a.validateOnly || a.local, func(_ *raftmeta.Image, i int, it raftmeta.Item) {
			a.items[at[i]] = it
		}, answer)
	}
	if a.reload == nil || a.reload.Code != protocol.None || a.validateOnly {
		decide(nil)
		return
	}
	k.core.Work(func() any {
		if err := k.ReloadTLS(); err != nil {
			return err.Error()
		}
		return nil
	}, decide)
}

// refusal is what stands in the way before values are looked at.
func (k *Cluster) refusal(res raftmeta.Resource, again, loggers bool) raftmeta.Item {
	invalid := func(format string, args ...any) raftmeta.Item {
		return raftmeta.Item{Code: protocol.InvalidRequest, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case again:
		return invalid("Each resource must appear at most once.")
	case res.Type == raftmeta.ResourceTopic:
		if why := raftmeta.InvalidTopicName(res.Name); why != "" && res.Name != "" {
			return raftmeta.Item{Code: protocol.InvalidTopicException, Message: why}
		}
	case res.Type == raftmeta.ResourceBroker && res.Name == "": // of all brokers
	case res.Type == raftmeta.ResourceBroker, res.Type == raftmeta.ResourceBrokerLogger && loggers:
		id, err := strconv.ParseInt(res.Name, 10, 32)
		if err != nil {
			return invalid("Node id must be an integer, but it is: %s", request.Short(res.Name))
		}
		if protocol.NodeID(id) != k.Node && res.Type == raftmeta.ResourceBrokerLogger {
			return invalid("Unexpected node id. Expected %d, but received %d", k.Node, id)
		}
		if protocol.NodeID(id) != k.Node {
			return invalid("Unexpected broker id, expected %d, but received %s", k.Node, res.Name)
		}
	case res.Type != raftmeta.ResourceGroup && res.Type != raftmeta.ResourceClientMetrics:
		return invalid("Unknown resource type %d", res.Type)
	}
	return raftmeta.Item{}
}

package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// CreateTopics creates topics, or says whether it could.
func (k *Cluster) CreateTopics(rq *request.Request, req *kmsg.CreateTopicsRequest) {
	resp := kmsg.NewPtrCreateTopicsResponse()
	var list []placement[raftmeta.NewTopic]
	tooMany := k.partitionsAsked(req) > raftmeta.MaxPartitionsPerRequest
	for t, again := range once(req.Topics, func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic }) {
		nt, it := raftmeta.NewTopic{}, excessive
		if !tooMany {
			nt, it = k.wantedTopic(t, again)
		}
		if it.Code == protocol.None && !req.ValidateOnly && !rq.Mutate(len(nt.Replicas), rq.Version >= 6) {
			it = itemOf(protocol.ThrottlingQuotaExceeded)
		}
		rt := kmsg.NewCreateTopicsResponseTopic()
		rt.Topic, rt.NumPartitions, rt.ReplicationFactor = t.Topic, -1, -1
		rt.ErrorCode, rt.ErrorMessage = errorOf(it)
		rt.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		if at := len(resp.Topics); it.Code == protocol.None {
			list = append(list, placement[raftmeta.NewTopic]{
				planned: nt,
				replan:  func() (raftmeta.NewTopic, raftmeta.Item) { return k.wantedTopic(t, false) },
				settle: func(img *raftmeta.Image, nt *raftmeta.NewTopic, it raftmeta.Item) {
					rt := &resp.Topics[at]
					if rt.ErrorCode, rt.ErrorMessage = errorOf(it); it.Code == protocol.None {
						k.describeCreated(img, rt, nt, rq.Version)
					}
				},
			})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	place(k, list, newTopics, req.ValidateOnly, func() { rq.Answer(resp) })
}

// excessive refuses a request as a whole.
var excessive = raftmeta.Item{Code: protocol.PolicyViolation,
	Message: "Excessively large number of partitions per request."}

// partitionsAsked is how many a request would create. What is too much is refused as a whole,
// as in Kafka: no half of it is made.
func (k *Cluster) partitionsAsked(req *kmsg.CreateTopicsRequest) (n int) {
	for i := range req.Topics {
		t := &req.Topics[i]
		switch {
		case len(t.ReplicaAssignment) > 0:
			n += len(t.ReplicaAssignment)
		case t.NumPartitions == -1:
			n += int(k.Defaults().Partitions)
		default:
			n += int(max(t.NumPartitions, 1)) // judging a wrong one takes as long
		}
	}
	return n
}

// wantedTopic judges one topic in Kafka's order: name, configs, numbers.
func (k *Cluster) wantedTopic(t *kmsg.CreateTopicsRequestTopic, again bool) (
	raftmeta.NewTopic, raftmeta.Item) {
	if again {
		return raftmeta.NewTopic{}, raftmeta.Item{Code: protocol.InvalidRequest,
			Message: "Duplicate topic name."}
	}
	if t.Topic == raftmeta.ClusterMetadata {
		return raftmeta.NewTopic{}, raftmeta.Item{Code: protocol.InvalidRequest,
			Message: "Creation of internal topic " + t.Topic + " is prohibited."}
	}
	img, id := k.core.Image(), k.newTopicID()
	probe := raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{
		{ID: id, Name: t.Topic, Replicas: [][]protocol.NodeID{{k.Node}}},
	}}
	if it := raftmeta.Check(img, probe).Items[0]; it.Code != protocol.None &&
		it.Code != protocol.InvalidReplicaAssignment { // this broker may be on its way out
		return raftmeta.NewTopic{}, it
	}
	wanted := make([]configdef.Wanted, 0, len(t.Configs))
	for _, e := range t.Configs {
		wanted = append(wanted, configdef.Wanted{Name: e.Name, Value: e.Value})
	}
	configs, it := k.Configs.PlanTopic(img, wanted)
	if it.Code != protocol.None {
		return raftmeta.NewTopic{}, it
	}
	spec := raftmeta.TopicSpec{Name: t.Topic, Partitions: t.NumPartitions,
		Replication: t.ReplicationFactor, Configs: configs}
	if len(t.ReplicaAssignment) > 0 {
		spec.Assignment = make(map[int32][]protocol.NodeID, len(t.ReplicaAssignment))
		for _, a := range t.ReplicaAssignment {
			if _, twice := spec.Assignment[a.Partition]; twice {
				return raftmeta.NewTopic{}, raftmeta.Item{Code: protocol.InvalidReplicaAssignment,
					Message: "Found multiple manual partition assignments for partition " +
						strconv.Itoa(int(a.Partition))}
			}
			spec.Assignment[a.Partition] = a.Replicas
		}
	}
	if n := len(img.Brokers()); raftmeta.InternalTopic(t.Topic) && n < min(int(t.ReplicationFactor), k.Size) {
		return raftmeta.NewTopic{}, raftmeta.Item{Code: protocol.InvalidReplicationFactor, // Plan would lower it
			Message: fmt.Sprintf("%d brokers of %d have registered.", n, k.Size)}
	}
	return raftmeta.Plan(img, spec, id, k.Defaults())
}

// describeCreated fills in what a topic is like that was created, or would be.
func (k *Cluster) describeCreated(img *raftmeta.Image, rt *kmsg.CreateTopicsResponseTopic, nt *raftmeta.NewTopic,
	version int16) {
	rt.TopicID = nt.ID
	rt.NumPartitions, rt.ReplicationFactor = int32(len(nt.Replicas)), int16(len(nt.Replicas[0]))
	if version < 5 {
		return
	}
	entries, _ := k.Configs.Describe(img, configdef.Ask{
		Resource: raftmeta.Resource{Type: raftmeta.ResourceTopic, Name: nt.Name}})
	slices.SortFunc(entries, func(a, b configdef.Entry) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range entries {
		row := kmsg.NewCreateTopicsResponseTopicConfig()
		row.Name, row.Value, row.ReadOnly = e.Name, e.Value, e.ReadOnly
		row.Source, row.IsSensitive = int8(e.Source), e.Sensitive
		rt.Configs = append(rt.Configs, row)
	}
}

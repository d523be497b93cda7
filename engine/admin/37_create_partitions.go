package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// CreatePartitions adds partitions to topics.
func (k *Cluster) CreatePartitions(rq *request.Request, req *kmsg.CreatePartitionsRequest) {
	resp := kmsg.NewPtrCreatePartitionsResponse()
	var cmd raftmeta.AddPartitions
	var at []int // places of cmd's topics in the answer
	total := 0
	for t, again := range once(req.Topics, func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic }) {
		rt := kmsg.NewCreatePartitionsResponseTopic()
		rt.Topic = t.Topic
		more, it := k.planPartitions(t, again)
		total += len(more.Replicas)
		if it.Code == protocol.None && total > raftmeta.MaxPartitionsPerRequest {
			it = excessive
		}
		if it.Code == protocol.None && !req.ValidateOnly && !rq.Mutate(len(more.Replicas), rq.Version >= 3) {
			it = itemOf(protocol.ThrottlingQuotaExceeded)
		}
		rt.ErrorCode, rt.ErrorMessage = errorOf(it)
		if it.Code == protocol.None {
			cmd.Topics, at = append(cmd.Topics, more), append(at, len(resp.Topics))
		}
		resp.Topics = append(resp.Topics, rt)
	}
	k.decide(cmd, len(at), req.ValidateOnly, func(_ *raftmeta.Image, i int, it raftmeta.Item) {
		resp.Topics[at[i]].ErrorCode, resp.Topics[at[i]].ErrorMessage = errorOf(it)
	}, func() { rq.Answer(resp) })
}

func (k *Cluster) planPartitions(t *kmsg.CreatePartitionsRequestTopic, again bool) (
	raftmeta.MorePartitions, raftmeta.Item) {
	if again {
		return raftmeta.MorePartitions{}, raftmeta.Item{Code: protocol.InvalidRequest,
			Message: "Duplicate topic name."}
	}
	img := k.core.Image()
	top := img.Topic(t.Topic)
	if top == nil {
		return raftmeta.MorePartitions{}, raftmeta.Item{Code: protocol.UnknownTopicOrPartition}
	}
	var assignment [][]protocol.NodeID
	if t.Assignment != nil {
		assignment = make([][]protocol.NodeID, len(t.Assignment))
		for i := range t.Assignment {
			assignment[i] = t.Assignment[i].Replicas
		}
	}
	return raftmeta.PlanPartitions(img, top, t.Count, assignment)
}

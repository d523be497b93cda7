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
	var list []placement[raftmeta.MorePartitions]
	total := 0
	for t, again := range once(req.Topics, func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic }) {
		rt := kmsg.NewCreatePartitionsResponseTopic()
		rt.Topic = t.Topic
		more, it := raftmeta.MorePartitions{}, excessive
		if total <= raftmeta.MaxPartitionsPerRequest { // each plan may be of that many
			more, it = k.planPartitions(t, again)
		}
		total += len(more.Replicas)
		if it.Code == protocol.None && total > raftmeta.MaxPartitionsPerRequest {
			it = excessive
		}
		if it.Code == protocol.None && !req.ValidateOnly && !rq.Mutate(len(more.Replicas), rq.Version >= 3) {
			it = itemOf(protocol.ThrottlingQuotaExceeded)
		}
		rt.ErrorCode, rt.ErrorMessage = errorOf(it)
		if at := len(resp.Topics); it.Code == protocol.None {
			list = append(list, placement[raftmeta.MorePartitions]{
				planned: more,
				replan:  func() (raftmeta.MorePartitions, raftmeta.Item) { return k.planPartitions(t, false) },
				settle: func(_ *raftmeta.Image, _ *raftmeta.MorePartitions, it raftmeta.Item) {
					resp.Topics[at].ErrorCode, resp.Topics[at].ErrorMessage = errorOf(it)
				},
			})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	place(k, list, morePartitions, req.ValidateOnly, func() { rq.Answer(resp) })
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
	if top.Internal {
		return raftmeta.MorePartitions{}, raftmeta.Item{Code: protocol.InvalidPartitions,
			Message: "The partitions of " + t.Topic + " say where groups and transactions are: with more of them " +
				"their offsets and states would not be found."}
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

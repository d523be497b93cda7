package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Reassign serves AlterPartitionReassignments (KIP-455).
func (k *Cluster) Reassign(rq *request.Request, req *kmsg.AlterPartitionAssignmentsRequest) {
	resp, img := kmsg.NewPtrAlterPartitionAssignmentsResponse(), k.core.Image()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange || rq.Version == 0
	cmd := raftmeta.Reassign{KeepFactor: !resp.AllowReplicationFactorChange}
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new("")
	}
	var rows []*kmsg.AlterPartitionAssignmentsResponseTopicPartition
	for _, t := range req.Topics {
		top, rt := img.Topic(t.Topic), kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		rt.Partitions = make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			row := &rt.Partitions[i]
			switch row.Partition = p.Partition; {
			case top == nil:
				row.ErrorCode, row.ErrorMessage = unknown("Unable to find a topic named %s.", request.Short(t.Topic))
			case !top.Has(p.Partition):
				row.ErrorCode, row.ErrorMessage = unknown("Unable to find partition %s:%d.", t.Topic, p.Partition)
			case p.Replicas != nil && len(p.Replicas) == 0:
				row.ErrorCode = int16(protocol.InvalidReplicaAssignment)
				row.ErrorMessage = Nullable("The manual partition assignment includes an empty replica list.")
			default:
				rows = append(rows, row)
				cmd.Partitions = append(cmd.Partitions, raftmeta.Target{
					Of: protocol.TopicPartition{Topic: top.ID, Partition: p.Partition}, Replicas: p.Replicas})
			}
		}
		resp.Topics = append(resp.Topics, rt)
	}
	k.decide(cmd, len(rows), !img.Clustered(), func(_ *raftmeta.Image, i int, it raftmeta.Item) {
		rows[i].ErrorCode, rows[i].ErrorMessage = errorOf(it)
	}, func() { rq.Answer(resp) })
}

// Reassignments serves ListPartitionReassignments: those that are under way.
func (k *Cluster) Reassignments(rq *request.Request, req *kmsg.ListPartitionReassignmentsRequest) {
	img := k.core.Image()
	rq.AnswerFrom(img.PartitionCount(), func() kmsg.Response {
		resp, asked := kmsg.NewPtrListPartitionReassignmentsResponse(), map[namedPartition]bool{}
		for _, t := range req.Topics {
			for _, n := range t.Partitions {
				asked[namedPartition{t.Topic, n}] = true
			}
		}
		for _, t := range img.Topics() {
			rt := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name}
			for i, p := range t.Partitions {
				if p.Reassigning() && (req.Topics == nil || asked[namedPartition{t.Name, int32(i)}]) {
					rt.Partitions = append(rt.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
						Partition: int32(i), Replicas: p.Replicas,
						AddingReplicas: p.Adding, RemovingReplicas: p.Removing})
				}
			}
			if len(rt.Partitions) > 0 {
				resp.Topics = append(resp.Topics, rt)
			}
		}
		return resp
	})
}

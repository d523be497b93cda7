package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// ElectLeaders gives partitions their preferred leaders, or any to those that have none (KIP-460). Of all partitions
// only those are told that needed it.
func (k *Cluster) ElectLeaders(rq *request.Request, req *kmsg.ElectLeadersRequest) {
	resp, img, all := kmsg.NewPtrElectLeadersResponse(), k.core.Image(), req.Topics == nil
	if req.ElectionType < 0 || req.ElectionType > 1 {
		resp.ErrorCode, all = int16(protocol.InvalidRequest), false
	}
	cmd := raftmeta.ElectLeaders{Unclean: req.ElectionType == 1}
	for i := 0; all && i < img.TopicCount(); i++ {
		t := kmsg.ElectLeadersRequestTopic{Topic: img.Topics()[i].Name}
		for n, p := range img.Topics()[i].Partitions {
			if p.Leader == raftmeta.NoLeader || !cmd.Unclean && p.Leader != p.Replicas[0] {
				t.Partitions = append(t.Partitions, int32(n))
			}
		}
		req.Topics = append(req.Topics, t)
	}
	var rows []*kmsg.ElectLeadersResponseTopicPartition
	for _, t := range req.Topics {
		top, parts := img.Topic(t.Topic), make([]kmsg.ElectLeadersResponseTopicPartition, len(t.Partitions))
		for i, n := range t.Partitions {
			switch row := &parts[i]; {
			case resp.ErrorCode != 0:
				row.ErrorCode = resp.ErrorCode
				row.ErrorMessage = new(fmt.Sprint("Unknown election type ", req.ElectionType))
			case top == nil:
				row.ErrorCode, row.ErrorMessage = unknown("No such topic as %s", request.Short(t.Topic))
			case !top.Has(n):
				row.ErrorCode, row.ErrorMessage = unknown("No such partition as %s-%d", t.Topic, n)
			default:
				rows = append(rows, row)
				cmd.Partitions = append(cmd.Partitions, protocol.TopicPartition{Topic: top.ID, Partition: n})
			}
			parts[i].Partition = n
		}
		resp.Topics = append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: t.Topic, Partitions: parts})
	}
	// Without peers nothing can change, and the log has no such commands.
	k.decide(cmd, len(rows), !img.Clustered(), func(_ *raftmeta.Image, i int, it raftmeta.Item) {
		if it.Code != protocol.None {
			rows[i].ErrorCode, rows[i].ErrorMessage = errorOf(itemOf(it.Code))
		}
	}, func() { rq.Answer(resp) })
}

func unknown(format string, args ...any) (int16, *string) {
	return int16(protocol.UnknownTopicOrPartition), Nullable(fmt.Sprintf(format, args...))
}

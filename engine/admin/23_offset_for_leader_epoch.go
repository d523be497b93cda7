package admin

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/replication"
)

// OffsetForLeaderEpoch says where a leader epoch ended: how consumers notice that the
// log was cut (KIP-320).
func (k *Cluster) OffsetForLeaderEpoch(rq *request.Request, req *kmsg.OffsetForLeaderEpochRequest) {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	resp.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, len(req.Topics))
	var all []PartitionWork
	for i := range req.Topics {
		t, rt := &req.Topics[i], &resp.Topics[i]
		rt.Topic = t.Topic
		rt.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(t.Partitions))
		top := k.core.Image().Topic(t.Topic)
		all = slices.Grow(all, len(t.Partitions))
		for j := range t.Partitions {
			p, rp := &t.Partitions[j], &rt.Partitions[j]
			rp.Default()
			rp.Partition = p.Partition
			if !top.Has(p.Partition) {
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
				continue
			}
			all = append(all, on(top, p.Partition, &rp.ErrorCode, func(part Partition, ok func()) {
				code := cmp.Or(replication.Fence(p.CurrentLeaderEpoch, part.Epoch()), part.Fault())
				if rp.ErrorCode = int16(code); code == protocol.None {
					rp.LeaderEpoch, rp.EndOffset = part.EndOf(p.LeaderEpoch)
				}
				ok()
			}))
		}
	}
	k.core.OnPartitions(all, func() { rq.Answer(resp) })
}

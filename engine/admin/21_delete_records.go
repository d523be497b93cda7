package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
)

// DeleteRecords moves the starts of logs, and answers when that is durable.
func (k *Cluster) DeleteRecords(rq *request.Request, req *kmsg.DeleteRecordsRequest) {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	resp.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(req.Topics))
	var all []PartitionWork
	for i := range req.Topics {
		t, rt := &req.Topics[i], &resp.Topics[i]
		rt.Topic = t.Topic
		rt.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		top := k.core.Image().Topic(t.Topic)
		for j := range t.Partitions {
			p, rp := &t.Partitions[j], &rt.Partitions[j]
			rp.Partition, rp.LowWatermark = p.Partition, -1
			switch {
			case !top.Has(p.Partition):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case top.Internal:
				rp.ErrorCode = int16(protocol.InvalidTopicException)
			default:
				all = append(all, on(top, p.Partition, &rp.ErrorCode, func(part Partition, ok func()) {
					deleteBelow(part, p.Offset, req.TimeoutMillis, rp, ok)
				}))
			}
		}
	}
	k.core.OnPartitions(all, func() { rq.Answer(resp) })
}

func deleteBelow(part Partition, offset int64, timeoutMs int32,
	rp *kmsg.DeleteRecordsResponseTopicPartition, ok func()) {
	m, cfg, code := part.Log().Marks(), part.Log().Config(), part.Fault()
	if offset == -1 {
		offset = m.High
	}
	switch {
	case code != protocol.None:
	case cfg.Compact && !cfg.Delete:
		code = protocol.PolicyViolation
	case offset < 0 || offset > m.High:
		code = protocol.OffsetOutOfRange
	default:
		part.DeleteBefore(offset, timeoutMs, func(low int64, code protocol.Code) {
			rp.LowWatermark, rp.ErrorCode = low, int16(code)
			ok()
		})
		return
	}
	rp.ErrorCode = int16(code)
	ok()
}

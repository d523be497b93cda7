package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment/producer"
)

// DescribeProducers lists the idempotent producers that partitions know.
func (k *Cluster) DescribeProducers(rq *request.Request, req *kmsg.DescribeProducersRequest) {
	resp := kmsg.NewPtrDescribeProducersResponse()
	resp.Topics = make([]kmsg.DescribeProducersResponseTopic, len(req.Topics))
	var all []PartitionWork
	for i := range req.Topics {
		t, rt := &req.Topics[i], &resp.Topics[i]
		rt.Topic = t.Topic
		rt.Partitions = make([]kmsg.DescribeProducersResponseTopicPartition, len(t.Partitions))
		top := k.core.Image().Topic(t.Topic)
		invalid := raftmeta.InvalidTopicName(t.Topic)
		for j, index := range t.Partitions {
			rp := &rt.Partitions[j]
			rp.Partition = index
			switch {
			case invalid != "":
				rp.ErrorCode = int16(protocol.InvalidTopicException)
				rp.ErrorMessage = &invalid
			case top != nil && !top.Has(index): // Kafka says why only of topics
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case top == nil:
				rp.ErrorCode, rp.ErrorMessage = errorOf(itemOf(protocol.UnknownTopicOrPartition))
			case !slices.Contains(top.Partitions[index].Replicas, k.Node): // a former replica has an empty log
				rp.ErrorCode = int16(protocol.NotLeaderOrFollower)
			default:
				all = append(all, on(top, index, &rp.ErrorCode, func(part Partition, ok func()) {
					if part.Log().Fault() != nil {
						rp.ErrorCode = int16(protocol.KafkaStorageError)
					} else {
						rp.ActiveProducers = activeProducers(part)
					}
					ok()
				}))
			}
		}
	}
	k.core.OnPartitions(all, func() { rq.Answer(resp) })
}

func activeProducers(part Partition) (list []kmsg.DescribeProducersResponseTopicPartitionActiveProducer) {
	part.Log().Producers().Each(func(i producer.Info) {
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastSequence = i.PID, int32(i.Epoch), i.LastSeq
		p.LastTimestamp, p.CoordinatorEpoch = i.LastTimestamp, i.CoordinatorEpoch
		p.CurrentTxnStartOffset = i.TxnStartOffset
		list = append(list, p)
	})
	return list
}

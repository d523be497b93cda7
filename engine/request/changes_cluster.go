package request

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tellCluster is tellChanges for what operates a cluster.
func (rq *Request) tellCluster(resp kmsg.Response) {
	ofPartition := func(what, how, topic string, partition int32, code int16, message *string) {
		rq.tell(outcome{what + " " + how, what + " not " + how, code, message,
			[]any{"topic", Short(topic), "partition", partition}})
	}
	switch resp := resp.(type) {
	case *kmsg.AlterClientQuotasResponse:
		rq.tellQuotas(rq.Message.(*kmsg.AlterClientQuotasRequest), resp)
	case *kmsg.AlterReplicaLogDirsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				ofPartition("log directory", "assigned", t.Topic, p.Partition, p.ErrorCode, nil)
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				ofPartition("replicas", "assigned", t.Topic, p.Partition, p.ErrorCode, p.ErrorMessage)
			}
		}
	case *kmsg.ElectLeadersResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				ofPartition("leader", "elected", t.Topic, p.Partition, p.ErrorCode, p.ErrorMessage)
			}
		}
	case *kmsg.UpdateFeaturesResponse:
		req, list := rq.Message.(*kmsg.UpdateFeaturesRequest), new(items)
		for _, u := range req.FeatureUpdates {
			list.add(Short(u.Feature) + "=" + strconv.Itoa(int(u.MaxVersionLevel)))
		}
		if !req.ValidateOnly {
			rq.tell(outcome{"features updated", "features not updated", resp.ErrorCode, resp.ErrorMessage,
				[]any{"features", list.String()}})
		}
	case *kmsg.UnregisterBrokerResponse:
		rq.tell(outcome{"broker unregistered", "broker not unregistered", resp.ErrorCode, resp.ErrorMessage,
			[]any{"broker", rq.Message.(*kmsg.UnregisterBrokerRequest).BrokerID}})
	case *kmsg.AddRaftVoterResponse:
		rq.tell(outcome{"voter added", "voter not added", resp.ErrorCode, resp.ErrorMessage,
			[]any{"broker", rq.Message.(*kmsg.AddRaftVoterRequest).VoterID}})
	case *kmsg.RemoveRaftVoterResponse:
		rq.tell(outcome{"voter removed", "voter not removed", resp.ErrorCode, resp.ErrorMessage,
			[]any{"broker", rq.Message.(*kmsg.RemoveRaftVoterRequest).VoterID}})
	}
}

func (rq *Request) tellQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	if req.ValidateOnly {
		return
	}
	for i, e := range resp.Entries {
		entity, limits := new(items), new(items)
		for _, p := range e.Entity {
			name := "(default)"
			if p.Name != nil {
				name = Short(*p.Name)
			}
			entity.add(Short(p.Type) + "=" + name)
		}
		for _, op := range req.Entries[i].Ops {
			value := "(none)"
			if !op.Remove {
				value = strconv.FormatFloat(op.Value, 'f', -1, 64)
			}
			limits.add(Short(op.Key) + "=" + value)
		}
		rq.tell(outcome{"quotas altered", "quotas not altered", e.ErrorCode, e.ErrorMessage,
			[]any{"entity", entity.String(), "quotas", limits.String()}})
	}
}

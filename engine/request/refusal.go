package request

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Refusal is the answer to a request that changes the cluster or a group, and fails as a whole. It has the code and
// Kafka's words for it wherever clients look: at its top, at each of its items, or both.
func Refusal(req kmsg.Request, code protocol.Code) kmsg.Response {
	resp := req.ResponseKind()
	listTopics(req, resp)
	listPartitions(req, resp)
	listRights(req, resp)
	listGroups(req, resp)
	codesOf[resp.Key()].set(reflect.ValueOf(resp).Elem(), code, new(code.Message()))
	return resp
}

// Item is an element of a list in a message.
type Item[T any] interface {
	*T
	Default()
}

// Add appends an item with the protocol's defaults.
func Add[T any, P Item[T]](list *[]T) P {
	*list = append(*list, *new(T))
	item := P(&(*list)[len(*list)-1])
	item.Default()
	return item
}

// listTopics gives an answer the items of a request that changes topics or configs.
func listTopics(req kmsg.Request, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range req.(*kmsg.CreateTopicsRequest).Topics {
			Add(&resp.Topics).Topic = t.Topic
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range req.(*kmsg.CreatePartitionsRequest).Topics {
			Add(&resp.Topics).Topic = t.Topic
		}
	case *kmsg.DeleteTopicsResponse:
		req := req.(*kmsg.DeleteTopicsRequest)
		for _, name := range req.TopicNames {
			Add(&resp.Topics).Topic = &name
		}
		for _, t := range req.Topics {
			rt := Add(&resp.Topics)
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
		}
	case *kmsg.AlterConfigsResponse:
		for _, r := range req.(*kmsg.AlterConfigsRequest).Resources {
			rr := Add(&resp.Resources)
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, r := range req.(*kmsg.IncrementalAlterConfigsRequest).Resources {
			rr := Add(&resp.Resources)
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
		}
	}
}

// listPartitions does so for what is about replicas and leaders.
func listPartitions(req kmsg.Request, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ListPartitionReassignmentsResponse:
		for _, t := range req.(*kmsg.ListPartitionReassignmentsRequest).Topics {
			rt := Add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				Add(&rt.Partitions).Partition = p
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, t := range req.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
			rt := Add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				Add(&rt.Partitions).Partition = p.Partition
			}
		}
	case *kmsg.ElectLeadersResponse:
		for _, t := range req.(*kmsg.ElectLeadersRequest).Topics {
			rt := Add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				Add(&rt.Partitions).Partition = p
			}
		}
	case *kmsg.AlterReplicaLogDirsResponse:
		for _, dir := range req.(*kmsg.AlterReplicaLogDirsRequest).Dirs {
			for _, t := range dir.Topics {
				rt := Add(&resp.Topics)
				rt.Topic = t.Topic
				for _, p := range t.Partitions {
					Add(&rt.Partitions).Partition = p
				}
			}
		}
	}
}

// listRights does so for what changes ACLs, users or quotas.
func listRights(req kmsg.Request, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.CreateACLsResponse:
		for range req.(*kmsg.CreateACLsRequest).Creations {
			Add(&resp.Results)
		}
	case *kmsg.DeleteACLsResponse:
		for range req.(*kmsg.DeleteACLsRequest).Filters {
			Add(&resp.Results)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		for _, user := range usersOf(req.(*kmsg.AlterUserSCRAMCredentialsRequest)) {
			Add(&resp.Results).User = user
		}
	case *kmsg.AlterClientQuotasResponse:
		for _, e := range req.(*kmsg.AlterClientQuotasRequest).Entries {
			r := Add(&resp.Entries)
			for _, part := range e.Entity {
				rp := Add(&r.Entity)
				rp.Type, rp.Name = part.Type, part.Name
			}
		}
	}
}

// listGroups does so for what changes groups or their offsets.
func listGroups(req kmsg.Request, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range req.(*kmsg.OffsetCommitRequest).Topics {
			rt := Add(&resp.Topics)
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				Add(&rt.Partitions).Partition = p.Partition
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range req.(*kmsg.TxnOffsetCommitRequest).Topics {
			rt := Add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				Add(&rt.Partitions).Partition = p.Partition
			}
		}
	case *kmsg.StreamsGroupHeartbeatResponse:
		resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	}
}

func usersOf(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []string) {
	for _, u := range req.Deletions {
		users = append(users, u.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	slices.Sort(users)
	return slices.Compact(users)
}

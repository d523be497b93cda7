package admin

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// autoCreateMax bounds how many topics one Metadata request may create.
const autoCreateMax = 1000

// metadataKnowsListeners is the first version of Metadata that gets LISTENER_NOT_FOUND.
const metadataKnowsListeners = 6

// Metadata tells brokers, topics and partitions, and creates topics that are asked for
// and absent, where that is allowed. It answers when they exist, so that no client
// sees LEADER_NOT_AVAILABLE.
func (k *Cluster) Metadata(rq *request.Request, req *kmsg.MetadataRequest) {
	may := k.AutoCreate && (rq.Version < 4 || req.AllowAutoTopicCreation)
	missing := k.missingTopics(req, may)
	if len(missing) == 0 {
		k.answerMetadata(rq, req, nil)
		return
	}
	refused := make(map[string]protocol.Code)
	var cmd raftmeta.CreateTopics
	partitions := 0
	for _, name := range missing {
		if partitions >= raftmeta.MaxPartitionsPerRequest {
			refused[name] = protocol.LeaderNotAvailable // the client asks again
			continue
		}
		t, it := k.FirstUse(name)
		if it.Code != protocol.None {
			refused[name] = it.Code
			continue
		}
		partitions += len(t.Replicas)
		rq.Mutate(len(t.Replicas), false)
		cmd.Topics = append(cmd.Topics, t)
	}
	if len(cmd.Topics) == 0 { // clients ask again and again: the quorum's log has no use for that
		k.answerMetadata(rq, req, refused)
		return
	}
	k.core.Propose(cmd, func(o raftmeta.Outcome, err error) {
		for i := range cmd.Topics {
			code := protocol.LeaderNotAvailable // retriable: the quorum did not decide, or the brokers have left
			if err == nil && o.Items[i].Code != protocol.InvalidReplicaAssignment {
				code = o.Items[i].Code
			}
			refused[cmd.Topics[i].Name] = code
			rq.TellFirstUse(cmd.Topics[i].Name, len(cmd.Topics[i].Replicas), code)
		}
		k.answerMetadata(rq, req, refused)
	})
}

// missingTopics are the names to create, each once.
func (k *Cluster) missingTopics(req *kmsg.MetadataRequest, may bool) (names []string) {
	if !may {
		return nil
	}
	seen := make(map[string]bool)
	for i := range req.Topics {
		t := &req.Topics[i]
		if t.Topic == nil || !protocol.TopicID(t.TopicID).IsZero() || seen[*t.Topic] {
			continue
		}
		seen[*t.Topic] = true
		name := *t.Topic
		_, used := k.Internal[name]
		idle := name == raftmeta.ClusterMetadata || raftmeta.InternalTopic(name) && !used // nobody would use it
		if k.core.Image().Topic(name) == nil && raftmeta.ValidTopicName(name) && !idle &&
			len(names) < autoCreateMax {
			names = append(names, name)
		}
	}
	return names
}

func (k *Cluster) answerMetadata(rq *request.Request, req *kmsg.MetadataRequest, refused map[string]protocol.Code) {
	img := k.view(rq.Session)
	all := req.Topics == nil && rq.Version >= 1 || rq.Version == 0 && len(req.Topics) == 0
	resp := kmsg.NewPtrMetadataResponse()
	for _, n := range k.nodes(rq, false) {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = n.ID, n.Host, n.Port, Nullable(n.Rack)
		resp.Brokers = append(resp.Brokers, b)
	}
	cluster := img.ClusterID()
	resp.ClusterID, resp.ControllerID = &cluster, k.core.Controller()
	resp.AuthorizedOperations = noOperations
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = clusterOperations
	}
	ask := metadataAsk{img: img, version: rq.Version, operations: noOperations, refused: refused}
	if req.IncludeTopicAuthorizedOperations {
		ask.operations = topicOperations
	}
	size := img.PartitionCount()
	if !all {
		size = ask.size(req.Topics)
	}
	rq.AnswerFrom(size, func() kmsg.Response {
		if all {
			resp.Topics = make([]kmsg.MetadataResponseTopic, 0, img.TopicCount())
			for _, t := range img.Topics() {
				resp.Topics = append(resp.Topics, ask.topic(t))
			}
		} else {
			resp.Topics = ask.topics(req.Topics)
		}
		return resp
	})
}

// metadataAsk makes the topics of one answer; it only reads immutable data.
type metadataAsk struct {
	img        view
	version    int16
	operations int32
	refused    map[string]protocol.Code
}

// size is how many topics and partitions the answer will have.
func (a *metadataAsk) size(list []kmsg.MetadataRequestTopic) int {
	n := len(list)
	for i := range list {
		if t, _ := a.find(&list[i]); t != nil {
			n += len(t.Partitions)
		}
	}
	return n
}

func (a *metadataAsk) find(t *kmsg.MetadataRequestTopic) (*raftmeta.Topic, protocol.Code) {
	id := protocol.TopicID(t.TopicID)
	switch {
	case !id.IsZero() && a.version < 12, id.IsZero() && t.Topic == nil:
		return nil, protocol.InvalidRequest
	case !id.IsZero():
		if found := a.img.TopicByID(id); found != nil {
			return found, protocol.None
		}
		return nil, protocol.UnknownTopicId
	}
	name := *t.Topic
	if found := a.img.Topic(name); found != nil {
		return found, protocol.None
	}
	if !raftmeta.ValidTopicName(name) {
		return nil, protocol.InvalidTopicException
	}
	if code := a.refused[name]; code != protocol.None && code != protocol.TopicAlreadyExists {
		return nil, code
	}
	return nil, protocol.UnknownTopicOrPartition
}

// topics answers each topic once, however often it was asked for.
func (a *metadataAsk) topics(list []kmsg.MetadataRequestTopic) []kmsg.MetadataResponseTopic {
	out := make([]kmsg.MetadataResponseTopic, 0, len(list))
	done := make(map[*raftmeta.Topic]bool, len(list))
	failed := make(map[string]bool)
	for i := range list {
		ask := &list[i]
		t, code := a.find(ask)
		if t != nil {
			if !done[t] {
				done[t] = true
				out = append(out, a.topic(t))
			}
			continue
		}
		if ask.Topic != nil {
			if failed[*ask.Topic] {
				continue
			}
			failed[*ask.Topic] = true
		}
		out = append(out, a.failure(ask, code))
	}
	return out
}

func (a *metadataAsk) failure(ask *kmsg.MetadataRequestTopic, code protocol.Code) kmsg.MetadataResponseTopic {
	rt := kmsg.NewMetadataResponseTopic()
	rt.ErrorCode, rt.AuthorizedOperations = int16(code), noOperations
	rt.TopicID = ask.TopicID
	if protocol.TopicID(ask.TopicID).IsZero() || a.version < 12 {
		rt.Topic = ask.Topic
	}
	if rt.Topic == nil && a.version < 12 {
		rt.Topic = new(string) // may not be null
	}
	if rt.Topic != nil {
		rt.IsInternal = raftmeta.InternalTopic(*rt.Topic)
		if code != protocol.InvalidRequest {
			rt.AuthorizedOperations = a.operations
		}
	}
	return rt
}

func (a *metadataAsk) topic(t *raftmeta.Topic) kmsg.MetadataResponseTopic {
	rt := kmsg.NewMetadataResponseTopic()
	rt.Topic, rt.TopicID, rt.IsInternal = &t.Name, t.ID, t.Internal
	rt.AuthorizedOperations = a.operations
	rt.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i := range t.Partitions {
		p, rp := &t.Partitions[i], &rt.Partitions[i]
		rp.Default()
		leader, code := a.img.leader(p)
		if code == protocol.ListenerNotFound && a.version < metadataKnowsListeners {
			code = protocol.LeaderNotAvailable
		}
		rp.Replicas, rp.ISR, rp.OfflineReplicas = p.Replicas, p.ISR, a.img.offline(p)
		if a.version == 0 && len(rp.OfflineReplicas) > 0 { // its clients look up every replica among the brokers
			rp.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), a.img.away)
			rp.ISR = slices.DeleteFunc(slices.Clone(p.ISR), a.img.away)
			code = cmp.Or(code, protocol.ReplicaNotAvailable)
		}
		rp.Partition, rp.Leader, rp.LeaderEpoch, rp.ErrorCode = int32(i), leader, p.LeaderEpoch, int16(code)
	}
	return rt
}

package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// DeleteTopics deletes by name, or by id from version 6 on.
func (k *Cluster) DeleteTopics(rq *request.Request, req *kmsg.DeleteTopicsRequest) {
	resp := kmsg.NewPtrDeleteTopicsResponse()
	asked := req.Topics
	if rq.Version < 6 {
		asked = nil
		for i := range req.TopicNames {
			t := kmsg.NewDeleteTopicsRequestTopic()
			t.Topic = &req.TopicNames[i]
			asked = append(asked, t)
		}
	}
	twice := k.namedTwice(asked)
	var cmd raftmeta.DeleteTopics
	var at []int     // places of cmd's ids in the answer
	var named []bool // by name and not by id
	for t, again := range once(asked, refOf) {
		if t.Topic == nil && twice[t.TopicID] {
			continue // it is answered by its name
		}
		rt := kmsg.NewDeleteTopicsResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		found, it := k.topicToDelete(t, rq.Version, again)
		if found != nil && twice[found.ID] {
			rt.TopicID, found = found.ID, nil
			it = raftmeta.Item{Code: protocol.InvalidRequest,
				Message: "The provided topic name maps to an ID that was already supplied."}
		}
		if found != nil && !rq.Mutate(len(found.Partitions), rq.Version >= 5) {
			rt.Topic, rt.TopicID = &found.Name, found.ID
			found, it = nil, itemOf(protocol.ThrottlingQuotaExceeded)
		}
		rt.ErrorCode, rt.ErrorMessage = errorOf(it)
		if found != nil {
			rt.Topic, rt.TopicID = &found.Name, found.ID
			cmd.IDs, at = append(cmd.IDs, found.ID), append(at, len(resp.Topics))
			named = append(named, t.Topic != nil)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	k.decide(cmd, len(at), false, func(_ *raftmeta.Image, i int, it raftmeta.Item) {
		if it.Code == protocol.UnknownTopicId && named[i] { // another request was faster
			it = itemOf(protocol.UnknownTopicOrPartition)
		}
		resp.Topics[at[i]].ErrorCode, resp.Topics[at[i]].ErrorMessage = errorOf(it)
	}, func() { rq.Answer(resp) })
}

// topicRef is what a request names a topic by.
type topicRef struct {
	name  string
	named bool
	id    protocol.TopicID
}

func refOf(t *kmsg.DeleteTopicsRequestTopic) topicRef {
	r := topicRef{id: t.TopicID}
	if t.Topic != nil {
		r.name, r.named = *t.Topic, true
	}
	return r
}

// namedTwice are the topics that a request names by name and by id.
func (k *Cluster) namedTwice(asked []kmsg.DeleteTopicsRequestTopic) map[protocol.TopicID]bool {
	refs, twice := make(map[topicRef]bool), make(map[protocol.TopicID]bool)
	for i := range asked {
		refs[refOf(&asked[i])] = true
	}
	for r := range refs {
		if t := k.core.Image().Topic(r.name); r.named && r.id.IsZero() && t != nil && refs[topicRef{id: t.ID}] {
			twice[t.ID] = true
		}
	}
	return twice
}

// topicToDelete finds the topic, or says why it cannot be deleted.
func (k *Cluster) topicToDelete(t *kmsg.DeleteTopicsRequestTopic, version int16, again bool) (
	found *raftmeta.Topic, it raftmeta.Item) {
	invalid := func(text string) (*raftmeta.Topic, raftmeta.Item) {
		return nil, raftmeta.Item{Code: protocol.InvalidRequest, Message: text}
	}
	id := protocol.TopicID(t.TopicID)
	switch {
	case t.Topic != nil && !id.IsZero():
		return invalid("You may not specify both topic name and topic id.")
	case t.Topic == nil && id.IsZero():
		return invalid("Neither topic name nor id were specified.")
	case again && t.Topic != nil:
		return invalid("Duplicate topic name.")
	case again:
		return invalid("Duplicate topic id.")
	case !k.MayDelete && version < 3:
		return invalid("Topic deletion is disabled.")
	case !k.MayDelete:
		return nil, itemOf(protocol.TopicDeletionDisabled)
	case t.Topic != nil:
		if found = k.core.Image().Topic(*t.Topic); found == nil {
			return nil, itemOf(protocol.UnknownTopicOrPartition)
		}
	default:
		if found = k.core.Image().TopicByID(id); found == nil {
			return nil, itemOf(protocol.UnknownTopicId)
		}
	}
	return found, raftmeta.Item{}
}

// itemOf refuses with Kafka's text for a code.
func itemOf(code protocol.Code) raftmeta.Item {
	return raftmeta.Item{Code: code, Message: code.Message()}
}

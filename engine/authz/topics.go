package authz

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// metadataByID is the first version of Metadata that takes ids.
const metadataByID = 12

func metadata(c check, req *kmsg.MetadataRequest) kmsg.Response {
	creates := c.autoCreate && (req.Version < 4 || req.AllowAutoTopicCreation) && !c.hasCluster(acl.Create)
	denied := strike(&req.Topics, func(i int) bool {
		name, id := req.Topics[i].Topic, protocol.TopicID(req.Topics[i].TopicID)
		if !id.IsZero() {
			t := c.img.TopicByID(id)
			return t != nil && req.Version >= metadataByID && c.hides(t.Name)
		}
		return name != nil &&
			(c.hides(*name) || creates && c.img.Topic(*name) == nil && c.lacks(acl.Create, acl.Topic, *name))
	})
	return amend(c, func(resp *kmsg.MetadataResponse) {
		c.narrow(&resp.AuthorizedOperations, acl.Cluster, acl.ClusterName)
		if len(denied) > 0 && len(req.Topics) == 0 {
			resp.Topics = nil // to version 0 none were all
		}
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return t.ErrorCode == 0 && !c.rights.Describes(*t.Topic)
		})
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.Topic != nil && req.IncludeTopicAuthorizedOperations {
				c.narrow(&t.AuthorizedOperations, acl.Topic, *t.Topic)
			}
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			if rt.ErrorCode, rt.TopicID = topicDenied, t.TopicID; protocol.TopicID(t.TopicID).IsZero() {
				rt.Topic = t.Topic
			}
		}
	})
}

// describeTopicPartitions names the topics to the handler, so that neither a page's end nor its size tells of others.
func describeTopicPartitions(c check, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	atCursor := func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == req.Cursor.Topic }
	all := len(req.Topics) == 0
	resumes := req.Cursor != nil && req.Cursor.Partition >= 0 && (all || slices.ContainsFunc(req.Topics, atCursor))
	if all {
		for _, t := range c.img.Topics() {
			if c.rights.Describes(t.Name) {
				add(&req.Topics).Topic = t.Name
			}
		}
	}
	strike(&req.Topics, func(i int) bool { return resumes && req.Topics[i].Topic < req.Cursor.Topic })
	denied := strike(&req.Topics, func(i int) bool { return !all && c.hides(req.Topics[i].Topic) })
	if resumes && !slices.ContainsFunc(req.Topics, atCursor) {
		req.Cursor = nil
	}
	amend(c, func(resp *kmsg.DescribeTopicPartitionsResponse) {
		for i := range resp.Topics {
			c.narrow(&resp.Topics[i].AuthorizedOperations, acl.Topic, *resp.Topics[i].Topic)
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic, rt.ErrorCode = &t.Topic, topicDenied
		}
	})
	return c.rest(len(req.Topics))
}

func listOffsets(c check, req *kmsg.ListOffsetsRequest) kmsg.Response {
	denied := strike(&req.Topics, func(i int) bool { return c.hides(req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.ListOffsetsResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode = p.Partition, topicDenied
			}
		}
	})
}

func offsetForLeaderEpoch(c check, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	if c.hasCluster(acl.ClusterAction) {
		return nil
	}
	denied := strike(&req.Topics, func(i int) bool { return c.hides(req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.OffsetForLeaderEpochResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode = p.Partition, topicDenied
			}
		}
	})
}

func describeProducers(c check, req *kmsg.DescribeProducersRequest) kmsg.Response {
	denied := strike(&req.Topics, func(i int) bool {
		return raftmeta.ValidTopicName(req.Topics[i].Topic) && c.lacks(acl.Read, acl.Topic, req.Topics[i].Topic)
	})
	return amend(c, func(resp *kmsg.DescribeProducersResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode, rp.ErrorMessage = p, topicDenied, words(topicDenied)
			}
		}
	})
}

func createTopics(c check, req *kmsg.CreateTopicsRequest) kmsg.Response {
	all := c.hasCluster(acl.Create)
	denied := strike(&req.Topics,
		func(i int) bool { return !all && c.lacks(acl.Create, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.CreateTopicsResponse) {
		none := []kmsg.CreateTopicsResponseTopicConfig{}
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == 0 && !c.rights.Allow(acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode, t.NumPartitions, t.ReplicationFactor, t.Configs = topicDenied, -1, -1, none
			}
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic, rt.Configs = t.Topic, none
			rt.ErrorCode, rt.ErrorMessage = topicDenied, new("Authorization failed.")
		}
	})
}

func deleteTopics(c check, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	if c.hasCluster(acl.Delete) {
		return nil
	}
	byName := func(name string) bool { // who may describe it is told that it is not there
		return (c.img.Topic(name) != nil || !c.rights.Describes(name)) &&
			(c.lacks(acl.Delete, acl.Topic, name) || c.hides(name))
	}
	denied := strike(&req.Topics, func(i int) bool {
		if name := req.Topics[i].Topic; name != nil {
			return byName(*name)
		}
		t := c.img.TopicByID(req.Topics[i].TopicID)
		return t != nil && c.lacks(acl.Delete, acl.Topic, t.Name)
	})
	for _, name := range strike(&req.TopicNames, func(i int) bool { return byName(req.TopicNames[i]) }) {
		add(&denied).Topic = &name
	}
	return amend(c, func(resp *kmsg.DeleteTopicsResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic, rt.TopicID, rt.ErrorCode, rt.ErrorMessage = t.Topic, t.TopicID, topicDenied, words(topicDenied)
			if found := c.img.TopicByID(t.TopicID); t.Topic == nil && c.rights.Describes(found.Name) {
				rt.Topic = &found.Name
			}
		}
	})
}

func createPartitions(c check, req *kmsg.CreatePartitionsRequest) kmsg.Response {
	denied := strike(&req.Topics, func(i int) bool { return c.lacks(acl.Alter, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.CreatePartitionsResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic, rt.ErrorCode = t.Topic, topicDenied
		}
	})
}

func deleteRecords(c check, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	denied := strike(&req.Topics, func(i int) bool { return c.lacks(acl.Delete, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.DeleteRecordsResponse) {
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.LowWatermark, rp.ErrorCode = p.Partition, -1, topicDenied
			}
		}
	})
}

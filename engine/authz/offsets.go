package authz

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/raftmeta/acl"
)

// groupCode is the code that refuses a group, or 0.
func (c check) groupCode(op acl.Operation, group string) int16 {
	if c.lacks(op, acl.Group, group) {
		return groupDenied
	}
	return 0
}

func offsetCommit(c check, req *kmsg.OffsetCommitRequest) kmsg.Response {
	whole := c.groupCode(acl.Read, req.Group)
	denied := strike(&req.Topics, func(i int) bool {
		return whole != 0 || c.lacksNamed(acl.Read, req.Topics[i].Topic, req.Topics[i].TopicID)
	})
	if len(denied) == 0 {
		return c.rest(len(req.Topics)) // a commit allocates nothing
	}
	amend(c, func(resp *kmsg.OffsetCommitResponse) {
		for _, t := range denied {
			rt, code := add(&resp.Topics), cmp.Or(whole, c.codeOfNamed(t.TopicID))
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode = p.Partition, code
			}
		}
	})
	return c.rest(len(req.Topics))
}

// Versions of OffsetFetch from which the answer has a code of its own, and from which it is about many groups.
const fetchHasCode, fetchManyGroups = 2, 8

func offsetFetch(c check, req *kmsg.OffsetFetchRequest) kmsg.Response {
	if req.Version < fetchManyGroups {
		return offsetFetchOfOne(c, req)
	}
	groups := strike(&req.Groups, func(i int) bool { return c.lacks(acl.Describe, acl.Group, req.Groups[i].Group) })
	topics := make([][]kmsg.OffsetFetchRequestGroupTopic, len(req.Groups))
	for i := range req.Groups {
		g := &req.Groups[i]
		topics[i] = strike(&g.Topics,
			func(j int) bool { return c.lacksNamed(acl.Describe, g.Topics[j].Topic, g.Topics[j].TopicID) })
	}
	return amend(c, func(resp *kmsg.OffsetFetchResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			strike(&g.Topics, func(j int) bool { return !c.rights.Describes(g.Topics[j].Topic) })
			if g.ErrorCode != 0 {
				continue
			}
			for _, t := range topics[i] {
				rt, code := add(&g.Topics), c.codeOfNamed(t.TopicID)
				rt.Topic, rt.TopicID = t.Topic, t.TopicID
				for _, p := range t.Partitions {
					rp := add(&rt.Partitions)
					rp.Partition, rp.Offset, rp.Metadata, rp.ErrorCode = p, -1, new(""), code
				}
			}
		}
		for _, g := range groups {
			rg := add(&resp.Groups)
			rg.Group, rg.ErrorCode = g.Group, groupDenied
		}
	})
}

func offsetFetchOfOne(c check, req *kmsg.OffsetFetchRequest) kmsg.Response {
	whole := c.groupCode(acl.Describe, req.Group)
	denied := strike(&req.Topics, func(i int) bool { return whole != 0 || c.hides(req.Topics[i].Topic) })
	amend(c, func(resp *kmsg.OffsetFetchResponse) {
		strike(&resp.Topics, func(i int) bool { return !c.rights.Describes(resp.Topics[i].Topic) })
		if resp.ErrorCode != 0 && req.Version >= fetchHasCode {
			return
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.Offset, rp.Metadata, rp.ErrorCode = p, -1, new(""), cmp.Or(resp.ErrorCode, topicDenied)
			}
		}
	})
	if whole != 0 {
		return c.refusal(whole)
	}
	return nil
}

func offsetDelete(c check, req *kmsg.OffsetDeleteRequest) kmsg.Response {
	if no := c.need(acl.Delete, acl.Group, req.Group); no != nil {
		return no
	}
	denied := strike(&req.Topics, func(i int) bool { return c.lacks(acl.Read, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.OffsetDeleteResponse) {
		if resp.ErrorCode != 0 {
			return
		}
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

func describeShareOffsets(c check, req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	groups := strike(&req.Groups, func(i int) bool { return c.lacks(acl.Describe, acl.Group, req.Groups[i].GroupID) })
	topics := make([][]kmsg.DescribeShareGroupOffsetsRequestGroupTopic, len(req.Groups))
	for i := range req.Groups {
		g := &req.Groups[i]
		topics[i] = strike(&g.Topics, func(j int) bool { return c.hides(g.Topics[j].Topic) })
	}
	return amend(c, func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			strike(&g.Topics, func(j int) bool { return !c.rights.Describes(g.Topics[j].Topic) })
			for _, t := range topics[i] {
				rt := add(&g.Topics)
				rt.Topic = t.Topic
				for _, p := range t.Partitions {
					rp := add(&rt.Partitions)
					rp.Partition, rp.StartOffset, rp.ErrorCode, rp.ErrorMessage = p, -1, topicDenied, words(topicDenied)
				}
			}
		}
		for _, g := range groups {
			rg := add(&resp.Groups)
			rg.GroupID, rg.ErrorCode = g.GroupID, groupDenied
		}
	})
}

func alterShareOffsets(c check, req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	if no := c.need(acl.Read, acl.Group, req.GroupID); no != nil {
		return worded(no)
	}
	denied := strike(&req.Topics, func(i int) bool { return c.lacks(acl.Read, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.AlterShareGroupOffsetsResponse) {
		if resp.ErrorCode != 0 {
			return
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode, rp.ErrorMessage = p.Partition, topicDenied, words(topicDenied)
			}
		}
	})
}

func deleteShareOffsets(c check, req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	if no := c.need(acl.Delete, acl.Group, req.GroupID); no != nil {
		return worded(no)
	}
	denied := strike(&req.Topics, func(i int) bool { return c.lacks(acl.Read, acl.Topic, req.Topics[i].Topic) })
	return amend(c, func(resp *kmsg.DeleteShareGroupOffsetsResponse) {
		if resp.ErrorCode != 0 {
			return
		}
		for _, t := range denied {
			rt := add(&resp.Topics)
			rt.Topic, rt.ErrorCode, rt.ErrorMessage = t.Topic, topicDenied, words(topicDenied)
		}
	})
}

package engine

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/record"
	shares "millrace/engine/group/share"
	"millrace/engine/request"
	"millrace/engine/share/state"
	"millrace/protocol"
)

// summaryCost is about what the question for one partition's state holds, beside the group's name.
const summaryCost = 256

// describeShareGroupOffsets tells where groups are, and how many records they have before them.
func (c *Core) describeShareGroupOffsets(rq *request.Request, req *kmsg.DescribeShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	resp.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(req.Groups))
	names := make([]string, len(req.Groups))
	for i := range req.Groups {
		names[i] = req.Groups[i].GroupID
	}
	all := c.answerOfGroups()
	c.gather(c.groupCores(names), func(on *Core, i int, ok func()) {
		to := &resp.Groups[i]
		*to = kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		to.GroupID = names[i]
		var topics []record.Named
		if req.Groups[i].Topics == nil { // all
			if m, code := on.groups.rules.Members(shares.Name, names[i]); m != nil {
				topics = m.(*shares.Group).Initialized()
			} else if stateCode(code) == protocol.CoordinatorNotAvailable { // it is not known that it has none
				to.ErrorCode, to.ErrorMessage = int16(code), errorText(code)
			}
		}
		for _, t := range req.Groups[i].Topics {
			id, _, _ := imageTopics{on}.ByName(t.Topic)
			topics = append(topics, record.Named{Topic: id, Name: t.Topic, Partitions: slices.Clone(t.Partitions)})
		}
		size := 0
		for _, t := range topics {
			size += len(t.Partitions) * (summaryCost + len(names[i]))
		}
		if code := protocol.MessageTooLarge; !all.takes(size) {
			to.ErrorCode, to.ErrorMessage, topics = int16(code), errorText(code), nil
		}
		on.summarize(names[i], topics, to, ok)
	}, func() { rq.Answer(resp) })
}

// summarize fills in where a group is. While a coordinator of its states is not ready, clients are told to ask again:
// an offset of −1 would say that it has none.
func (c *Core) summarize(name string, topics []record.Named, to *kmsg.DescribeShareGroupOffsetsResponseGroup,
	done func()) {
	left, ready := 1, true
	settle := func(known bool) {
		ready = ready && known
		if left--; left > 0 {
			return
		}
		if code := protocol.CoordinatorLoadInProgress; !ready {
			to.Topics, to.ErrorCode, to.ErrorMessage = nil, int16(code), errorText(code)
		}
		done()
	}
	for _, t := range topics {
		row := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopic()
		row.Topic, row.TopicID = t.Name, t.Topic
		row.Partitions = make([]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, len(t.Partitions))
		for j, n := range t.Partitions {
			p := &row.Partitions[j]
			*p = kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
			p.Partition, p.StartOffset = n, -1
			if t.Topic.IsZero() || c.topics.byName[c.shares.topic] == nil {
				continue // there is no such topic, or no state of any
			}
			left++
			c.summary(state.Key{Group: name, Topic: t.Topic, Partition: n}, p, settle)
		}
		to.Topics = append(to.Topics, row)
	}
	settle(true)
}

func (c *Core) summary(k state.Key, p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition,
	done func(known bool)) {
	c.toState(&stateCall{api: protocol.ReadShareGroupStateSummary, key: k}, func(c *Core, resp kmsg.Response) {
		s := &resp.(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0]
		if s.ErrorCode != 0 {
			done(stateCode(protocol.Code(s.ErrorCode)) != protocol.CoordinatorNotAvailable)
			return
		}
		p.StartOffset, p.LeaderEpoch = s.StartOffset, s.LeaderEpoch
		if s.StartOffset < 0 || s.DeliveryCompleteCount < 0 {
			done(true)
			return
		}
		c.toShared(k, false, func(high int64) {
			if p.Lag = -1; high >= 0 {
				p.Lag = high - s.StartOffset - int64(s.DeliveryCompleteCount)
			}
			done(true)
		})
	})
}

// alterShareGroupOffsets has a group without members begin elsewhere.
func (c *Core) alterShareGroupOffsets(rq *request.Request, req *kmsg.AlterShareGroupOffsetsRequest) {
	refuse := func(_ int16, code protocol.Code) kmsg.Response {
		resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
		resp.ErrorCode, resp.ErrorMessage = int16(code), errorText(code)
		return resp
	}
	if req.GroupID == "" {
		rq.Answer(refuse(0, protocol.InvalidGroupId))
		return
	}
	home := c.id
	c.groups.ensureTopic(c, func(c *Core) {
		c.call(c.groups.coreOf(c, req.GroupID), func(on *Core) {
			var begin *shares.Begin
			on.askShares(shareAsk{
				name: req.GroupID, create: true, refuse: refuse,
				serve: func(g *shares.Group, t *group.Turn, req kmsg.Request) (resp kmsg.Response) {
					resp, begin = g.Alter(t, req.(*kmsg.AlterShareGroupOffsetsRequest))
					return resp
				},
			}, req, func(on *Core, resp kmsg.Response) {
				answer := func(on *Core) { on.call(home, func(*Core) { rq.Answer(resp) }) }
				r := resp.(*kmsg.AlterShareGroupOffsetsResponse)
				if r.ErrorCode != 0 || begin == nil {
					answer(on)
					return
				}
				on.beginStates(req.GroupID, begin, func(on *Core, codes stateCodes) {
					for i := range r.Topics {
						for j := range r.Topics[i].Partitions {
							p := &r.Topics[i].Partitions[j]
							place := shares.Place{Topic: r.Topics[i].TopicID, Partition: p.Partition}
							if code := codes[place]; code != protocol.None {
								p.ErrorCode, p.ErrorMessage = int16(code), errorText(code)
							}
						}
					}
					answer(on)
				})
			})
		})
	})
}

// deleteShareOffsets has a group without members forget topics.
func (c *Core) deleteShareOffsets(rq *request.Request, req *kmsg.DeleteShareGroupOffsetsRequest) {
	home := c.id
	c.call(c.groups.coreOf(c, req.GroupID), func(on *Core) {
		resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
		answer := func(on *Core) { on.call(home, func(*Core) { rq.Answer(resp) }) }
		refuse := func(on *Core, code protocol.Code) {
			resp.Topics, resp.ErrorCode, resp.ErrorMessage = nil, int16(code), errorText(code)
			answer(on)
		}
		m, code := on.groups.rules.Members(shares.Name, req.GroupID)
		switch {
		case req.GroupID == "":
			code = protocol.InvalidGroupId
		case code == protocol.None && m.Len() > 0:
			code = protocol.NonEmptyGroup
		}
		if code != protocol.None {
			refuse(on, code)
			return
		}
		known, named := make(map[string]record.Named), make(map[string]bool)
		for _, n := range m.(*shares.Group).States() {
			known[n.Name] = n
		}
		var topics []record.Named
		for _, t := range req.Topics {
			row := kmsg.NewDeleteShareGroupOffsetsResponseTopic()
			row.Topic = t.Topic
			if n, ok := known[t.Topic]; !ok {
				row.ErrorCode = int16(protocol.UnknownTopicOrPartition)
				row.ErrorMessage = errorText(protocol.UnknownTopicOrPartition)
			} else if row.TopicID = n.Topic; !named[t.Topic] {
				topics, named[t.Topic] = append(topics, n), true
			}
			resp.Topics = append(resp.Topics, row)
		}
		if len(topics) == 0 {
			answer(on)
			return
		}
		on.dropStates(req.GroupID, topics, refuse, func(on *Core, codes topicCodes) {
			for i := range resp.Topics {
				if code := codes[resp.Topics[i].TopicID]; code != protocol.None {
					resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = int16(code), errorText(code)
				}
			}
			answer(on)
		})
	})
}

// dropStates notes that states are to go, and then deletes them. If the group does not let them go, refuse gets why.
func (c *Core) dropStates(name string, topics []record.Named, refuse func(c *Core, code protocol.Code),
	then func(c *Core, codes topicCodes)) {
	var refusal protocol.Code
	ends := func(g *shares.Group, t *group.Turn) { refusal = g.Ends(t, topics) }
	c.shareStep(name, ends, func(c *Core, code protocol.Code) {
		if code = cmp.Or(code, refusal); code != protocol.None {
			refuse(c, code)
			return
		}
		c.endStates(name, topics, then)
	})
}

// emptyShares deletes the states of a share group that is to be deleted, if it is one. then goes on, on this
// core; not None: it stays.
func (c *Core) emptyShares(name string, then func(c *Core, code protocol.Code)) {
	m, _ := c.groups.rules.Members(shares.Name, name)
	if m == nil || m.Len() > 0 || len(m.(*shares.Group).States()) == 0 {
		then(c, protocol.None)
		return
	}
	topics := m.(*shares.Group).States()
	c.dropStates(name, topics, then, func(c *Core, codes topicCodes) {
		code := protocol.None
		for i := range topics {
			if of := codes[topics[i].Topic]; of != protocol.UnknownTopicOrPartition { // its states went with it
				code = either(code, of)
			}
		}
		then(c, stateCode(code))
	})
}

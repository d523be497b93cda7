package group

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
)

// removal gathers tombstones and what follows when they are durable.
type removal struct {
	records []Record
	removed []removed // by each of them
	groups  []*group
}

// removed is an offset of a group, or the group itself.
type removed struct {
	g      *group
	change change // slot is nil: the group
}

// offsets adds the slots of g that pick chooses, in order. A slot that only waits to be
// stored is chosen, too: the tombstone comes after it. So is one whose tombstone may yet fail.
func (r *removal) offsets(g *group, pick func(topic string, n int32, s *slot) bool) {
	for _, topic := range sortedKeys(g.offsets.topics) {
		for n, s := range g.offsets.topics[topic].all {
			if pick(topic, n, s) {
				r.removed = append(r.removed, removed{g, g.offsets.reserve(topic, n, true)})
				r.records = append(r.records, Record{Key: offsetKey(g.name, topic, n)})
			}
		}
	}
}

// pending adds those that only open transactions have so far. It comes after offsets.
func (r *removal) pending(g *group, pick func(topic string, n int32, _ *slot) bool) {
	for _, at := range slices.SortedFunc(maps.Keys(g.offsets.pending), place.compare) {
		if g.offsets.topics[at.topic].at(at.partition) == nil && pick(at.topic, at.partition, nil) {
			r.removed = append(r.removed, removed{g, g.offsets.reserve(at.topic, at.partition, true)})
			r.records = append(r.records, Record{Key: offsetKey(g.name, at.topic, at.partition)})
		}
	}
}

// group adds the group itself. Until that is decided nobody gets at its name: it may come back.
func (r *removal) group(g *group) {
	keys := [][]byte{groupKey(g.name)}
	if g.other != nil {
		keys = g.other.keys()
	}
	for _, k := range keys {
		r.records = append(r.records, Record{Key: k})
		r.removed = append(r.removed, removed{g: g})
	}
	g.home.remove(g)
	if g.home.leaving == nil {
		g.home.leaving = make(map[string]bool)
	}
	g.home.leaving[g.name], r.groups = true, append(r.groups, g)
}

func anyOffset(string, int32, *slot) bool { return true }

// write sends the tombstones, the groups' last. What does not fit a batch goes in several: a crash
// between them leaves the group with fewer offsets, and nobody was told that it is gone.
func (r *removal) write(c *Coordinator, p *partition, then func(protocol.Code)) {
	all, records, groups, kept := r.removed, r.records, r.groups, map[*group]bool{}
	*r = removal{}
	c.appendAll(p, records, func(from, to int, code protocol.Code) {
		for i := from; i < to; i++ {
			if all[i].change.slot != nil {
				all[i].change.apply(code)
			} else if code != protocol.None {
				kept[all[i].g] = true
			}
		}
	}, func(code protocol.Code) {
		for _, g := range groups {
			p.left(g, kept[g])
		}
		then(code)
	})
}

// left ends the deletion of a group with what a load would find: itself if its records were kept, else the offsets
// that were.
func (p *partition) left(g *group, kept bool) {
	switch delete(p.leaving, g.name); {
	case p.gone:
	case kept:
		if p.insert(g); g.other != nil {
			g.other.loaded()
		}
	case !g.offsets.none():
		g.c.newGroup(p, g.name).inherit(g.offsets)
	}
}

// Delete deletes one group and its offsets; it replies with a DeleteGroupsResponse of one
// group when that is durable.
func (c *Coordinator) Delete(now clock.Now, tok Token, name string, version int16,
	out *Effects) {
	c.begin(now, out)
	c.remove(tok, name, version)
}

func (c *Coordinator) remove(tok Token, name string, version int16) {
	var s other
	if _, g, _ := c.find(name); g != nil {
		s = g.other
	}
	if s != nil && !s.settled() {
		name = strings.Clone(name)
		s.wait(func() func() { return func() { c.remove(tok, name, version) } })
		return
	}
	resp := kmsg.NewDeleteGroupsResponse()
	resp.Version = version
	one := kmsg.NewDeleteGroupsResponseGroup()
	one.Group = name
	p, g, code := c.find(name)
	switch {
	case code != protocol.None:
	case g == nil:
		code = protocol.GroupIdNotFound
	case !g.isEmpty():
		code = protocol.NonEmptyGroup
	}
	finish := func(code protocol.Code) {
		one.ErrorCode = int16(code)
		resp.Groups = []kmsg.DeleteGroupsResponseGroup{one}
		c.reply(tok, &resp)
	}
	if code != protocol.None {
		finish(code)
		return
	}
	var r removal
	r.offsets(g, anyOffset)
	r.pending(g, anyOffset)
	r.group(g)
	r.write(c, p, func(code protocol.Code) { finish(storeError(code)) })
}

// DeleteOffsets answers OffsetDelete when it is durable.
func (c *Coordinator) DeleteOffsets(now clock.Now, tok Token, req *kmsg.OffsetDeleteRequest,
	out *Effects) {
	c.begin(now, out)
	resp := kmsg.NewOffsetDeleteResponse()
	resp.Version = req.Version
	fail := func(code protocol.Code) {
		resp.ErrorCode, resp.Topics = int16(code), nil
		c.reply(tok, &resp)
	}
	p, g, code := c.deleting(req)
	if code != protocol.None {
		fail(code)
		return
	}
	var r removal
	chosen := map[place]bool{}
	for _, asked := range req.Topics {
		t := kmsg.NewOffsetDeleteResponseTopic()
		t.Topic = asked.Topic
		_, partitions, known := c.o.Topics.ByName(asked.Topic)
		for _, ap := range asked.Partitions {
			to := kmsg.NewOffsetDeleteResponseTopicPartition()
			to.Partition = ap.Partition
			switch {
			case !known || ap.Partition < 0 || ap.Partition >= partitions:
				to.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case g.subscribes(asked.Topic):
				to.ErrorCode = int16(protocol.GroupSubscribedToTopic)
			default:
				chosen[place{asked.Topic, ap.Partition}] = true
			}
			t.Partitions = append(t.Partitions, to)
		}
		resp.Topics = append(resp.Topics, t)
	}
	these := func(topic string, n int32, _ *slot) bool { return chosen[place{topic, n}] }
	r.offsets(g, these)
	r.pending(g, these)
	if len(r.records) == 0 {
		c.reply(tok, &resp)
		return
	}
	r.write(c, p, func(code protocol.Code) {
		if code != protocol.None {
			fail(storeError(code))
			return
		}
		c.reply(tok, &resp)
	})
}

func (c *Coordinator) deleting(req *kmsg.OffsetDeleteRequest) (*partition, *group,
	protocol.Code) {
	if req.Group == "" {
		return nil, nil, protocol.InvalidGroupId
	}
	p, g, code := c.find(req.Group)
	switch {
	case code != protocol.None:
		return nil, nil, code
	case g == nil || g.noOffsets():
		return nil, nil, protocol.GroupIdNotFound
	case g.other == nil && g.state != Empty && g.protocolType != consumerType:
		return nil, nil, protocol.NonEmptyGroup
	}
	return p, g, protocol.None
}

// TopicsDeleted removes the offsets committed for topics that are no more.
func (c *Coordinator) TopicsDeleted(now clock.Now, topics []string, out *Effects) {
	c.begin(now, out)
	gone := make(map[string]bool, len(topics))
	for _, t := range topics {
		gone[t] = true
	}
	these := func(topic string, _ int32, _ *slot) bool { return gone[topic] }
	for _, p := range c.order {
		var r removal
		for _, g := range p.list {
			if g.knowsAny(gone) {
				r.offsets(g, these)
			}
			r.pending(g, these)
			if len(r.records) >= expireRecords {
				r.write(c, p, func(protocol.Code) {})
			}
		}
		if len(r.records) > 0 {
			r.write(c, p, func(protocol.Code) {})
		}
	}
}

// knowsAny goes through the shorter of the two lists.
func (g *group) knowsAny(topics map[string]bool) bool {
	if len(g.offsets.topics) < len(topics) {
		for t := range g.offsets.topics {
			if topics[t] {
				return true
			}
		}
		return false
	}
	for t := range topics {
		if g.offsets.topics[t] != nil {
			return true
		}
	}
	return false
}

// expireNow is a step of offset retention: some groups of a partition, then the next after
// the interval, or at once if the round is not through.
func (p *partition) expireNow(c *Coordinator) {
	var r removal
	for range expireGroups {
		if p.cursor >= len(p.list) || len(r.records) >= expireRecords {
			break
		}
		g := p.list[p.cursor]
		if g.expireOffsets(&r) {
			r.group(g) // another group takes its place in the list
			continue
		}
		p.cursor++
	}
	if len(r.records) > 0 {
		r.write(c, p, func(code protocol.Code) {
			if code != protocol.None && !p.gone {
				p.endExpiry(c) // the groups are back in the list, and the round would never be through
			}
		})
	}
	if p.cursor >= len(p.list) {
		p.endExpiry(c)
		return
	}
	c.arm(&p.expiry, 1) // the rest in the next turn
}

// endExpiry ends a round of offset retention.
func (p *partition) endExpiry(c *Coordinator) {
	p.cursor = 0
	c.arm(&p.expiry, c.o.RetentionCheck)
}

// expireOffsets removes the offsets that expired, and says whether the group can go with them.
// An Empty group's offsets are kept for the retention time from when it became empty; a
// consumer group's that it does not subscribe to, and those of a group that has only
// offsets, from their commit.
func (g *group) expireOffsets(r *removal) (all bool) {
	now, retention := g.c.aged, g.c.o.OffsetsRetention.Milliseconds()
	expires := g.protocolType == "" || g.state == Empty ||
		g.protocolType == consumerType && g.topicsKnown && g.state == Stable
	waits := len(g.pending) + len(g.offsets.pending) + g.home.opened[g.name] // for a join, or the end of a transaction
	all = g.isEmpty() && waits == 0 && (g.other == nil || !g.other.busy())
	all = all && !g.noOffsets()
	r.offsets(g, func(topic string, n int32, s *slot) bool {
		if s.inFlight > 0 || g.offsets.pending[place{topic, n}] != nil {
			return false
		}
		if id, _, ok := g.c.o.Topics.ByName(topic); !s.topicID.IsZero() && (!ok || s.strange(id)) {
			return true // the topic was deleted while nobody looked
		}
		from := s.at
		if g.protocolType != "" && g.state == Empty && g.since >= 0 {
			from = max(g.since, s.at) // the clock may have been behind when the group became empty
		}
		old := now-from >= retention
		if s.deadline >= 0 {
			old = now >= s.deadline
		}
		return expires && old && !g.subscribes(topic)
	})
	for _, slots := range g.offsets.topics {
		for _, s := range slots.all {
			all = all && !s.wanted
		}
	}
	return all
}

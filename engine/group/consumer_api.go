package group

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/internal/clock"
	"millrace/protocol"
)

// keep is a copy of a request that outlives the call.
func keep[R kmsg.Request](req R) R {
	c := kmsg.RequestForKey(req.Key())
	c.SetVersion(req.GetVersion())
	if err := c.ReadFrom(req.AppendTo(nil)); err != nil {
		panic("group: a request cannot be read that was written: " + err.Error())
	}
	return c.(R)
}

// ConsumerHeartbeat answers ConsumerGroupHeartbeat, now or when what it changed is durable.
func (c *Coordinator) ConsumerHeartbeat(now clock.Now, tok Token, client consumer.Client,
	req *kmsg.ConsumerGroupHeartbeatRequest, out *Effects) {
	c.begin(now, out)
	c.consumerHeartbeat(tok, client, req)
}

func (c *Coordinator) consumerHeartbeat(tok Token, client consumer.Client,
	req *kmsg.ConsumerGroupHeartbeatRequest) {
	refuse := func(code protocol.Code, why string) {
		resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
		resp.ErrorCode = int16(code)
		if why == "" {
			why = code.Message()
		}
		resp.ErrorMessage = &why
		c.reply(tok, resp)
	}
	if c.o.Consumer.Catalog == nil {
		refuse(protocol.UnsupportedVersion, "The consumer protocol is disabled.")
		return
	}
	if code, why := consumer.Check(req, c.o.Consumer.Assignors); code != protocol.None {
		refuse(code, why)
		return
	}
	p, g, code := c.find(req.Group)
	var s *consumers
	if g != nil {
		s = g.consumers
	}
	switch {
	case code != protocol.None:
	case s != nil && s.wait(func() func() {
		req := keep(req)
		client.ID, client.Host = strings.Clone(client.ID), strings.Clone(client.Host)
		return func() { c.consumerHeartbeat(tok, client, req) }
	}):
		return
	case s == nil && (req.MemberEpoch != consumer.Join || g != nil && g.other != nil):
		code = protocol.GroupIdNotFound
	case !c.spare(s.growth(client, req), g == nil):
		code = noMemory(g == nil)
	}
	if code != protocol.None {
		refuse(code, "")
		return
	}
	var resp *kmsg.ConsumerGroupHeartbeatResponse
	serve := func(t *consumer.Turn) { resp = t.Heartbeat(client, req) }
	done := func(code protocol.Code) {
		if code != protocol.None {
			version := resp.Version
			resp = kmsg.NewPtrConsumerGroupHeartbeatResponse()
			resp.Version, resp.ErrorCode = version, int16(storeError(code))
		}
		c.reply(tok, resp)
	}
	if s != nil {
		s.serve(serve, done)
		s.heard(req.MemberID, resp.ErrorCode)
		return
	}
	why := c.establish(p, g, strings.Clone(req.Group), func(t *consumer.Turn) bool {
		serve(t)
		return resp.ErrorCode == 0
	}, done)
	if why != "" {
		refuse(protocol.GroupIdNotFound, "The classic group cannot become a consumer group: "+why+".")
	} else if resp.ErrorCode != 0 {
		c.reply(tok, resp)
	}
}

// heard prolongs the session of a member whose request was good.
func (s *consumers) heard(id string, code int16) {
	if m := s.group.Member(id); m != nil && code == 0 && s.present[id] != nil {
		s.alive(m)
	}
}

// growth is what a heartbeat adds to a group; s may be nil.
func (s *consumers) growth(client consumer.Client, req *kmsg.ConsumerGroupHeartbeatRequest) int {
	if s == nil {
		return new(consumer.Group).Growth(client, req)
	}
	return s.group.Growth(client, req)
}

// ConsumerDescribe answers for one group of ConsumerGroupDescribe.
func (c *Coordinator) ConsumerDescribe(name string) kmsg.ConsumerGroupDescribeResponseGroup {
	_, g, code := c.find(name)
	if name == "" {
		code = protocol.InvalidGroupId
	}
	if code == protocol.None && g != nil && g.consumers != nil {
		return g.consumers.group.Describe(c.o.Topics, c.o.Consumer.Assignors)
	}
	resp := kmsg.NewConsumerGroupDescribeResponseGroup()
	resp.Group = strings.Clone(name)
	code = cmp.Or(code, protocol.GroupIdNotFound)
	resp.ErrorCode, resp.ErrorMessage = int16(code), c.Why(consumerKind, name, code)
	return resp
}

// Members of a consumer group that use the classic protocol are served at once, or when their change
// is durable: nobody waits for others.

// consumersOf finds a consumer group.
func (c *Coordinator) consumersOf(name string) *consumers {
	if _, g, _ := c.find(name); g != nil {
		return g.consumers
	}
	return nil
}

func (s *consumers) join(j *joining) {
	c, tok := s.g.c, j.tok
	client := consumer.Client{ID: j.client.ID, Host: j.client.Host}
	if o := &c.o.Consumer; !o.Upgrade && !o.Downgrade { // migration is disabled: no group has both kinds of members
		c.refuseJoin(j, "", protocol.InconsistentGroupProtocol)
		return
	}
	if !c.spare(s.group.GrowthClassic(client, j.req), false) {
		c.refuseJoin(j, j.req.MemberID, noMemory(false))
		return
	}
	var resp *kmsg.JoinGroupResponse
	s.serve(func(t *consumer.Turn) { resp = t.JoinClassic(client, j.req) }, func(code protocol.Code) {
		if code != protocol.None {
			failed := kmsg.NewPtrJoinGroupResponse()
			failed.Version, failed.ErrorCode = resp.Version, int16(storeError(code))
			resp = failed
		}
		c.reply(tok, resp)
	})
	if m := s.group.Member(resp.MemberID); m != nil && resp.ErrorCode == 0 && s.present[m.ID] != nil {
		s.alive(m)
		s.follow(m) // it is to sync
	}
}

func (s *consumers) sync(tok Token, req *kmsg.SyncGroupRequest) {
	c := s.g.c
	var resp *kmsg.SyncGroupResponse
	s.serve(func(t *consumer.Turn) { resp = t.SyncClassic(req) }, func(protocol.Code) { c.reply(tok, resp) })
	m, code := s.group.ClassicMember(req.MemberID, req.InstanceID)
	if code == protocol.None && resp.ErrorCode == 0 && s.present[m.ID] != nil {
		s.alive(m)
		s.stop(&s.present[m.ID].step)
	}
}

// heartbeat tells a classic member whether it is to join again; it has its rebalance timeout for
// that.
func (s *consumers) heartbeat(req *kmsg.HeartbeatRequest) protocol.Code {
	m, code := s.group.ClassicMember(req.MemberID, req.InstanceID)
	switch {
	case code != protocol.None:
		return code
	case m.Current == nil || req.Generation != m.Current.Epoch:
		return protocol.IllegalGeneration
	}
	s.alive(m)
	if members, classic := s.group.Len(); members == classic { // it may not become classic, and has no leader
		s.serve((*consumer.Turn).Refresh, func(protocol.Code) {})
	}
	if !s.group.Behind(m) {
		return protocol.None
	}
	if s.present[m.ID].step.slot == 0 {
		s.follow(m)
	}
	return protocol.RebalanceInProgress
}

// leave ends memberships by LeaveGroup.
func (s *consumers) leave(tok Token, resp *kmsg.LeaveGroupResponse, members []kmsg.LeaveGroupRequestMember) {
	c := s.g.c
	s.serve(func(t *consumer.Turn) {
		gone := make(map[string]bool)
		for i := range members {
			who := kmsg.NewLeaveGroupResponseMember()
			who.MemberID, who.InstanceID = strings.Clone(members[i].MemberID), members[i].InstanceID
			m, code := s.group.AnyMember(members[i].MemberID, members[i].InstanceID)
			if code == protocol.None && gone[m.ID] {
				code = protocol.UnknownMemberId
			}
			if code == protocol.None {
				gone[m.ID] = true
			}
			who.ErrorCode = int16(code)
			resp.Members = append(resp.Members, who)
		}
		if len(gone) > 0 {
			t.Remove(sortedKeys(gone)...)
		}
		single(resp)
	}, func(code protocol.Code) {
		if code != protocol.None {
			resp.ErrorCode, resp.Members = int16(storeError(code)), nil
		}
		c.reply(tok, resp)
	})
}

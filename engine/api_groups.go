package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/consumer"
	"millrace/engine/request"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Requests of one group go to the core that coordinates it; that core's reply comes
// home as a call.

// toGroup has a rule answer a request on the core that coordinates the group.
func toGroup[R any](c *Core, rq *request.Request, name string, req R,
	rule func(g *group.Coordinator, now clock.Now, tok group.Token, req R, out *group.Effects)) {
	home, core := c.id, c.groups.coreOf(c, name)
	if core == home { // spares what the way there and back allocates
		c.groups.Ask(c.groupReply(rq, name, rq.Reply()),
			func(tok group.Token, out *group.Effects) { rule(c.groups.rules, c.now, tok, req, out) })
		return
	}
	c.call(core, func(on *Core) {
		reply := func(resp kmsg.Response) { on.call(home, func(*Core) { rq.Answer(resp) }) }
		on.groups.Ask(on.groupReply(rq, name, reply),
			func(tok group.Token, out *group.Effects) { rule(on.groups.rules, on.now, tok, req, out) })
	})
}

// groupReply has the errors that end a static member confirmed. Commits of others, the most frequent, cannot get any.
func (c *Core) groupReply(rq *request.Request, name string, reply func(kmsg.Response)) func(kmsg.Response) {
	if commit, ok := rq.Message.(*kmsg.OffsetCommitRequest); ok && commit.InstanceID == nil {
		return reply
	}
	return c.groups.confirming(c, name, instanceVerdicts, reply)
}

// instanceVerdicts finds the errors that end a static member (KIP-345).
func instanceVerdicts(resp kmsg.Response, _ bool) (found []*protocol.Code) {
	request.EachError(resp, func(code *protocol.Code) {
		if *code == protocol.FencedInstanceId || *code == protocol.UnreleasedInstanceId {
			found = append(found, code)
		}
	})
	return found
}

func (c *Core) joinGroup(rq *request.Request, req *kmsg.JoinGroupRequest) {
	rq.Forget()
	cl := group.Client{ID: rq.ClientID, Host: "/" + rq.Host}
	toGroup(c, rq, req.Group, req, func(g *group.Coordinator, now clock.Now, tok group.Token,
		req *kmsg.JoinGroupRequest, out *group.Effects) {
		g.Join(now, tok, cl, req, out)
	})
}

func (c *Core) syncGroup(rq *request.Request, req *kmsg.SyncGroupRequest) {
	rq.Forget()
	toGroup(c, rq, req.Group, req, (*group.Coordinator).Sync)
}

func (c *Core) heartbeat(rq *request.Request, req *kmsg.HeartbeatRequest) {
	rq.LimitWait()
	toGroup(c, rq, req.Group, req, (*group.Coordinator).Heartbeat)
}

func (c *Core) leaveGroup(rq *request.Request, req *kmsg.LeaveGroupRequest) {
	rq.LimitWait()
	toGroup(c, rq, req.Group, req, (*group.Coordinator).Leave)
}

func (c *Core) consumerHeartbeat(rq *request.Request, req *kmsg.ConsumerGroupHeartbeatRequest) {
	rq.LimitWait()
	cl := consumer.Client{ID: rq.ClientID, Host: "/" + rq.Host}
	if rq.Rights != nil {
		cl.Describes = rq.Rights.Describes
	}
	toGroup(c, rq, req.Group, req, func(g *group.Coordinator, now clock.Now, tok group.Token,
		req *kmsg.ConsumerGroupHeartbeatRequest, out *group.Effects) {
		g.ConsumerHeartbeat(now, tok, cl, req, out)
	})
}

func (c *Core) offsetCommit(rq *request.Request, req *kmsg.OffsetCommitRequest) {
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.OffsetCommitRequestTopic) bool {
		return len(t.Partitions) == 0 // not answered, as in Kafka
	})
	if rq.NoteCommit(req); c.groups.hasTopic() {
		c.commitAt(rq, req.Group)
		return
	}
	c.groups.ensureTopic(c, func(c *Core) { c.commitAt(rq, req.Group) })
}

func (c *Core) commitAt(rq *request.Request, name string) {
	rq.LimitWait()
	toGroup(c, rq, name, rq, commitOffsets)
}

func commitOffsets(g *group.Coordinator, now clock.Now, tok group.Token, rq *request.Request, out *group.Effects) {
	g.Commit(now, tok, rq.Message.(*kmsg.OffsetCommitRequest), rq.CommitAnswer(), out)
}

func (c *Core) offsetDelete(rq *request.Request, req *kmsg.OffsetDeleteRequest) {
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.OffsetDeleteRequestTopic) bool {
		return len(t.Partitions) == 0
	})
	rq.LimitWait()
	toGroup(c, rq, req.Group, req, (*group.Coordinator).DeleteOffsets)
}

// offsetFetch asks for one group up to version 7, for several from 8 on.
func (c *Core) offsetFetch(rq *request.Request, req *kmsg.OffsetFetchRequest) {
	asked := group.FetchGroups(req)
	found := make([]kmsg.OffsetFetchResponseGroup, len(asked))
	names := make([]string, len(asked))
	for i := range asked {
		names[i] = asked[i].Group
	}
	all := c.answerOfGroups()
	c.gather(c.groupCores(names), func(on *Core, i int, ok func()) {
		if all.takes(0) {
			found[i] = on.groups.rules.FetchOffsets(rq.Version, req.RequireStable, &asked[i])
		}
		if !all.takes(offsetsSize(&found[i])) {
			found[i] = kmsg.NewOffsetFetchResponseGroup()
			found[i].Group, found[i].ErrorCode = asked[i].Group, int16(protocol.MessageTooLarge)
		}
		ok()
	}, func() { rq.Answer(group.FetchAnswer(req, found)) })
}

// offsetsSize is about what the offsets of a group take in an answer.
func offsetsSize(g *kmsg.OffsetFetchResponseGroup) (n int) {
	for i := range g.Topics {
		n += 32 + len(g.Topics[i].Topic)
		for j := range g.Topics[i].Partitions {
			n += 24 + len(*g.Topics[i].Partitions[j].Metadata)
		}
	}
	return n
}

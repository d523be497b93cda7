package engine

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/record"
	shares "millrace/engine/group/share"
	"millrace/engine/request"
	"millrace/engine/share/state"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Membership of share groups, and what admins do with their offsets. The group's coordinator knows of which
// partitions there are states; the share coordinators have these. What concerns both is done on the core
// that has the group, one step after the other; a crash between them leaves it to be done again.

// shareGroupOptions are what the broker's configs say, and those of each group.
func (c *Core) shareGroupOptions() shares.Options {
	return shares.Options{
		Topics:  imageTopics{c},
		Version: func() int64 { return int64(c.topics.image.Index()) },
		MaxSize: int(c.setting("group.share.max.size")),
		Retry:   clock.Millis(c.setting("group.share.initialize.retry.interval.ms")),
		Config: func(name string) shares.Config {
			return shares.Config{
				SessionTimeout:     c.groupMillis(name, "share.session.timeout.ms"),
				HeartbeatInterval:  c.groupMillis(name, "share.heartbeat.interval.ms"),
				AssignmentInterval: c.groupMillis(name, "share.assignment.interval.ms"),
			}
		},
	}
}

// groupMillis is a time that is set for a group.
func (c *Core) groupMillis(group, name string) time.Duration {
	n, _ := strconv.ParseInt(c.configs.Group(c.topics.image, group, name), 10, 64) // validated
	return clock.Millis(n)
}

// shareAsk is a step at the group itself.
type shareAsk struct {
	name   string
	create bool
	growth func(m group.Members, req kmsg.Request) int
	serve  func(g *shares.Group, t *group.Turn, req kmsg.Request) kmsg.Response
	refuse func(version int16, code protocol.Code) kmsg.Response
}

// askShares has a group answer, on the core that has it. then runs there.
func (c *Core) askShares(a shareAsk, req kmsg.Request, then func(c *Core, resp kmsg.Response)) {
	c.groups.Ask(func(resp kmsg.Response) { then(c, resp) }, func(tok group.Token, out *group.Effects) {
		c.groups.rules.Serve(c.now, tok, group.Ask{
			Kind: shares.Name, Group: a.name, Request: req, Create: a.create, Growth: a.growth, Refuse: a.refuse,
			Serve: func(m group.Members, t *group.Turn, req kmsg.Request) kmsg.Response {
				return a.serve(m.(*shares.Group), t, req)
			},
		}, out)
	})
}

// shareStep is a step that has no answer but whether it was stored.
func (c *Core) shareStep(name string, do func(g *shares.Group, t *group.Turn),
	then func(c *Core, code protocol.Code)) {
	c.askShares(shareAsk{name: name, serve: func(g *shares.Group, t *group.Turn, _ kmsg.Request) kmsg.Response {
		do(g, t)
		return kmsg.NewPtrShareGroupHeartbeatResponse()
	}, refuse: func(_ int16, code protocol.Code) kmsg.Response {
		resp := kmsg.NewPtrShareGroupHeartbeatResponse()
		resp.ErrorCode = int16(code)
		return resp
	}}, kmsg.NewPtrShareGroupHeartbeatRequest(), func(c *Core, resp kmsg.Response) {
		then(c, protocol.Code(resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode))
	})
}

func (c *Core) shareGroupHeartbeat(rq *request.Request, req *kmsg.ShareGroupHeartbeatRequest) {
	if code, why := shares.Check(req); code != protocol.None {
		rq.Answer(shares.Refuse(req, code, why))
		return
	}
	home, client := c.id, group.Client{ID: rq.ClientID, Host: "/" + rq.Host}
	c.groups.ensureTopic(c, func(c *Core) {
		rq.LimitWait()
		c.call(c.groups.coreOf(c, req.GroupID), func(on *Core) {
			var begin *shares.Begin
			on.askShares(shareAsk{
				name: req.GroupID, create: req.MemberEpoch == shares.Join,
				growth: func(m group.Members, req kmsg.Request) int {
					return m.(*shares.Group).Growth(client, req.(*kmsg.ShareGroupHeartbeatRequest))
				},
				serve: func(g *shares.Group, t *group.Turn, req kmsg.Request) (resp kmsg.Response) {
					resp, begin = g.Heartbeat(t, client, req.(*kmsg.ShareGroupHeartbeatRequest))
					return resp
				},
				refuse: func(version int16, code protocol.Code) kmsg.Response {
					begin = nil
					req := kmsg.NewPtrShareGroupHeartbeatRequest()
					req.Version = version
					return shares.Refuse(req, code, "")
				},
			}, req, func(on *Core, resp kmsg.Response) {
				on.call(home, func(*Core) { rq.Answer(resp) })
				if begin != nil {
					on.beginStates(req.GroupID, begin, func(*Core, stateCodes) {})
				}
			})
		})
	})
}

// statePause is between two tries for a state whose coordinator is not ready.
const statePause = 100 * time.Millisecond

// stateCodes are of the partitions whose state could not be dealt with.
type stateCodes map[shares.Place]protocol.Code

// topicCodes are the same by topic, whichever partition has one.
type topicCodes map[protocol.TopicID]protocol.Code

func (s stateCodes) byTopic() topicCodes {
	by := make(topicCodes)
	for place, code := range s {
		by[place.Topic] = either(by[place.Topic], code)
	}
	return by
}

// either is an error if one of two codes is, the same in any order. UNKNOWN_SERVER_ERROR is below None.
func either(a, b protocol.Code) protocol.Code { return cmp.Or(max(a, b), min(a, b)) }

// eachState does something with the states of some partitions of a group. done gets the codes that are
// not None.
func (c *Core) eachState(name string, topics []record.Named, call func(k state.Key) *stateCall,
	read func(resp kmsg.Response) protocol.Code, done func(c *Core, codes stateCodes)) {
	until := c.now.Mono.Add(shares.TriesFor)
	c.shares.ensureTopic(c, func(c *Core) {
		codes, left := make(stateCodes), 1
		settle := func(c *Core) {
			if left--; left == 0 {
				done(c, codes)
			}
		}
		var one func(c *Core, k state.Key)
		one = func(c *Core, k state.Key) {
			c.toState(call(k), func(c *Core, resp kmsg.Response) {
				code := read(resp)
				if stateCode(code) == protocol.CoordinatorNotAvailable && c.now.Mono < until {
					c.timers.after(c.now.Mono.Add(statePause), func(c *Core) { one(c, k) })
					return
				}
				if code != protocol.None {
					codes[shares.Place{Topic: k.Topic, Partition: k.Partition}] = code
				}
				settle(c)
			})
		}
		for _, t := range topics {
			for _, n := range t.Partitions {
				left++
				one(c, state.Key{Group: name, Topic: t.Topic, Partition: n})
			}
		}
		settle(c)
	})
}

// beginStates has states made, and tells the group.
func (c *Core) beginStates(name string, b *shares.Begin, then func(c *Core, codes stateCodes)) {
	c.eachState(name, b.Topics, func(k state.Key) *stateCall {
		start, chosen := b.Starts[shares.Place{Topic: k.Topic, Partition: k.Partition}]
		s := &stateCall{api: protocol.InitializeShareGroupState, key: k, keep: !chosen}
		s.state.StateEpoch, s.state.StartOffset = b.Epoch, start
		if had := b.Had[k.Topic]; had > 0 && k.Partition >= had {
			s.state.StartOffset = fromFirstRecord
		}
		return s
	}, func(resp kmsg.Response) protocol.Code {
		return protocol.Code(resp.(*kmsg.InitializeShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode)
	}, func(c *Core, codes stateCodes) {
		if len(b.Starts) > 0 {
			c.forgetShares(name, b.Topics)
		}
		c.shareStep(name, func(g *shares.Group, t *group.Turn) { g.Begun(t, b, len(codes) == 0) },
			func(c *Core, _ protocol.Code) { then(c, codes) })
	})
}

// endStates has states deleted, and tells the group before and after.
func (c *Core) endStates(name string, topics []record.Named, then func(c *Core, codes topicCodes)) {
	remove := func(k state.Key) *stateCall { return &stateCall{api: protocol.DeleteShareGroupState, key: k} }
	c.eachState(name, topics, remove, func(resp kmsg.Response) protocol.Code {
		return protocol.Code(resp.(*kmsg.DeleteShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode)
	}, func(c *Core, each stateCodes) {
		c.forgetShares(name, topics)
		codes := each.byTopic()
		gone := slices.DeleteFunc(slices.Clone(topics), func(n record.Named) bool {
			return codes[n.Topic] != protocol.None
		})
		c.shareStep(name, func(g *shares.Group, t *group.Turn) { g.Ended(t, gone) },
			func(c *Core, _ protocol.Code) { then(c, codes) })
	})
}

// forgetShares has the leaders of partitions read their states anew.
func (c *Core) forgetShares(name string, topics []record.Named) {
	for _, t := range topics {
		for _, n := range t.Partitions {
			c.toShared(state.Key{Group: name, Topic: t.Topic, Partition: n}, true, func(int64) {})
		}
	}
}

func (c *Core) shareGroupDescribe(rq *request.Request, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(req.GroupIDs))
	all := c.answerOfGroups()
	c.gather(c.groupCores(req.GroupIDs), func(on *Core, i int, ok func()) {
		name := req.GroupIDs[i]
		m, code := on.groups.rules.Members(shares.Name, name)
		if code == protocol.None && !all.takes(on.groups.rules.Size(name)) {
			code = protocol.MessageTooLarge
		}
		if code == protocol.None {
			resp.Groups[i] = m.(*shares.Group).Describe()
			resp.Groups[i].AuthorizedOperations = operations(req.IncludeAuthorizedOperations, resp.Groups[i].ErrorCode)
		} else {
			resp.Groups[i] = kmsg.NewShareGroupDescribeResponseGroup()
			resp.Groups[i].GroupID, resp.Groups[i].ErrorCode = name, int16(code)
			resp.Groups[i].ErrorMessage = on.groups.rules.Why(shares.Name, name, code)
		}
		ok()
	}, func() { rq.Answer(resp) })
}

package engine

import (
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/authz"
	"millrace/engine/group"
	"millrace/engine/group/record"
	"millrace/engine/group/streams"
	"millrace/engine/request"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// streamsGroups are the streams groups of a core, and the internal topics that they have it create.
type streamsGroups struct {
	streams.Service
	creating map[string]bool
	failed   map[string]failure // topics that could not be created
}

// failure is why, and until when nobody tries again.
type failure struct {
	why   string
	until clock.Instant
}

func (s *streamsGroups) init(c *Core) {
	s.creating, s.failed = make(map[string]bool), make(map[string]failure)
	s.World = func(group string) streams.World {
		img := c.topics.image
		number := func(name string) int32 { return int32(c.groupSetting(group, name)) }
		return streams.World{
			Options: streams.Options{
				MaxSize:            int(c.configs.Int64(img, "group.streams.max.size")),
				HeartbeatInterval:  number("streams.heartbeat.interval.ms"),
				SessionTimeout:     number("streams.session.timeout.ms"),
				AssignmentInterval: number("streams.assignment.interval.ms"),
				InitialDelay:       number("streams.initial.rebalance.delay.ms"),
				Standbys:           int(number("streams.num.standby.replicas")),
			},
			Topics: imageTopics{c}, Version: int64(img.Index()),
			Failed: func(topic string) string { return s.failed[topic].why },
		}
	}
}

// groupSetting is the number in force for a group: its own config, or else the broker's.
func (c *Core) groupSetting(group, name string) int64 {
	n, _ := strconv.ParseInt(c.configs.Group(c.topics.image, group, name), 10, 64)
	return n
}

func (c *Core) streamsHeartbeat(rq *request.Request, req *kmsg.StreamsGroupHeartbeatRequest) {
	if !c.serves("streams") {
		resp := req.ResponseKind().(*kmsg.StreamsGroupHeartbeatResponse)
		resp.ErrorCode = int16(protocol.UnsupportedVersion)
		rq.Answer(resp)
		return
	}
	if resp := streams.Check(req); resp != nil {
		rq.Answer(resp)
		return
	}
	rq.LimitWait()
	home, client := c.id, streams.Client{ID: rq.ClientID, Host: "/" + rq.Host}
	c.call(c.groups.coreOf(c, req.Group), func(on *Core) {
		client.Creates = func(topic string) bool {
			may := rq.Rights.Creates(topic)
			if !may {
				on.audit.Add(rq.Session, authz.Denial(rq.Key, acl.Create, acl.Topic, topic))
			}
			return may
		}
		var missing []record.TopicInfo
		client.Misses = func(topics []record.TopicInfo) { missing = topics }
		on.groups.Ask(func(resp kmsg.Response) {
			on.createInternal(rq, home, req.Group, missing)
			on.call(home, func(*Core) { rq.Answer(resp) })
		}, func(tok group.Token, out *group.Effects) {
			on.groups.rules.Serve(on.now, tok, streams.Heartbeat(client, req), out)
		})
	})
}

// createInternal has internal topics made for the sender of a heartbeat, which came in on home, if its quota is not in
// debt. Members ask again until all are there.
func (c *Core) createInternal(rq *request.Request, home int, group string, missing []record.TopicInfo) {
	topics, partitions := c.groups.streams.claim(c, missing)
	if len(topics) == 0 {
		return
	}
	c.call(home, func(at *Core) {
		paid := at.net.Pays(rq.Conn(), partitions)
		at.call(c.id, func(*Core) {
			for _, t := range topics {
				if !paid {
					delete(c.groups.streams.creating, t.Name)
					continue
				}
				c.createFor(group, t, func() {
					c.call(home, func(*Core) { rq.TellFirstUse(t.Name, int(t.Partitions), protocol.None) })
				})
			}
		})
	})
}

// claim notes as being created those that nobody is at, with no more partitions than one CreateTopics may have.
func (s *streamsGroups) claim(c *Core, missing []record.TopicInfo) (topics []record.TopicInfo, partitions int) {
	maps.DeleteFunc(s.failed, func(_ string, f failure) bool { return f.until <= c.now.Mono })
	for _, t := range missing {
		if s.creating[t.Name] || s.failed[t.Name].why != "" || c.topics.image.Topic(t.Name) != nil {
			continue
		}
		n := min(max(int(t.Partitions), 1), raftmeta.MaxPartitionsPerRequest) // more are refused
		if partitions+n > raftmeta.MaxPartitionsPerRequest {
			break
		}
		topics, partitions, s.creating[t.Name] = append(topics, t), partitions+n, true
	}
	return topics, partitions
}

// createFor has the quorum create a topic that was claimed, and calls made if it does.
func (c *Core) createFor(group string, t record.TopicInfo, made func()) {
	s := &c.groups.streams
	ended := func(it raftmeta.Item) {
		delete(s.creating, t.Name)
		switch it.Code {
		case protocol.None:
			made()
		case protocol.TopicAlreadyExists:
		default: // as long as in Kafka nobody tries again
			pause := 2 * c.groupSetting(group, "streams.heartbeat.interval.ms")
			s.failed[t.Name] = failure{reason(it), c.now.Mono.Add(time.Duration(pause) * time.Millisecond)}
			c.log.Warn("a streams group's topic cannot be created", "topic", t.Name, "why", reason(it), "group", group)
		}
	}
	topic, it := c.admin.PlanTopic(streams.Create(t))
	if it.Code != protocol.None {
		ended(it)
		return
	}
	c.propose(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{topic}}, func(o raftmeta.Outcome, err error) {
		if err != nil {
			ended(raftmeta.Item{Code: protocol.RequestTimedOut})
			return
		}
		ended(o.Items[0])
	})
}

func reason(it raftmeta.Item) string {
	if it.Message != "" {
		return it.Message
	}
	return it.Code.Message()
}

func (c *Core) streamsDescribe(rq *request.Request, req *kmsg.StreamsGroupDescribeRequest) {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	resp.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(req.Groups))
	all := c.answerOfGroups()
	c.gather(c.groupCores(req.Groups), func(on *Core, i int, ok func()) {
		if all.takes(on.groups.rules.Size(req.Groups[i])) {
			resp.Groups[i] = streams.Describe(on.groups.rules, req.Groups[i])
			resp.Groups[i].AuthorizedOperations = operations(req.IncludeAuthorizedOperations, resp.Groups[i].ErrorCode)
		} else {
			resp.Groups[i] = kmsg.NewStreamsGroupDescribeResponseGroup()
			resp.Groups[i].Group, resp.Groups[i].ErrorCode = req.Groups[i], int16(protocol.MessageTooLarge)
		}
		ok()
	}, func() { rq.Answer(resp) })
}

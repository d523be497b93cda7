package request

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/audit"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// Whoever runs a broker wants to know who changed what. Every answer passes here before it
// leaves (Request.Answer), so no API that changes something can be forgotten in its handler:
// one line for each topic, group or resource, with the result. Refusals are told once a second,
// since they cost a client nothing.

// outcome is one thing that a request wanted changed.
type outcome struct {
	done, refused string // what the line says
	code          int16
	message       *string
	about         []any // names and values
}

// event has the first of what the outcome is about as its resource.
func (o *outcome) event() audit.Event {
	e := audit.Event{Kind: audit.Admin, OK: o.code == 0, Operation: o.done}
	if !e.OK {
		e.Operation, e.Why = o.refused, protocol.Code(o.code).String()
	}
	for i := 0; i < len(o.about); i += 2 {
		if i == 0 {
			e.Resource, e.Name = strings.ToUpper(fmt.Sprint(o.about[0])), fmt.Sprint(o.about[1])
		} else {
			e.Detail = strings.TrimSpace(fmt.Sprintf("%s %v=%v", e.Detail, o.about[i], o.about[i+1]))
		}
	}
	return e
}

// tell writes the line of an outcome.
func (rq *Request) tell(o outcome) {
	c := rq.core
	args := append(o.about, "principal", rq.Principal, "client", Short(rq.ClientID), "address", rq.Host,
		"api", rq.Key.String())
	code := protocol.Code(o.code)
	if c.Audit.Acts {
		rq.Audit(o.event())
	}
	if code == protocol.None {
		c.Log.Info(o.done, append(args, "result", "OK")...)
		return
	}
	why := code.Message()
	if o.message != nil && *o.message != "" {
		why = *o.message
	}
	c.Seldom.Say(c.Now(), o.refused, c.Log.Info, o.refused, append(args, "result", code.String(), "why", Short(why))...)
}

// TellFirstUse tells of a topic that was to be created because the request names it.
func (rq *Request) TellFirstUse(topic string, partitions int, code protocol.Code) {
	rq.tell(outcome{"topic created by its first use", "topic not created by its first use", int16(code), nil,
		[]any{"topic", topic, "partitions", partitions}})
}

// tellChanges tells what a request changed, by its answer.
func (rq *Request) tellChanges(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		rq.tellCreated(rq.Message.(*kmsg.CreateTopicsRequest), resp)
	case *kmsg.CreatePartitionsResponse:
		rq.tellGrown(rq.Message.(*kmsg.CreatePartitionsRequest), resp)
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			name := protocol.TopicID(t.TopicID).String()
			if t.Topic != nil {
				name = *t.Topic
			}
			rq.tell(outcome{"topic deleted", "topic not deleted", t.ErrorCode, t.ErrorMessage,
				[]any{"topic", Short(name)}})
		}
	case *kmsg.AlterConfigsResponse:
		rq.tellReplaced(rq.Message.(*kmsg.AlterConfigsRequest), resp)
	case *kmsg.IncrementalAlterConfigsResponse:
		rq.tellAltered(rq.Message.(*kmsg.IncrementalAlterConfigsRequest), resp)
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		rq.tellUsers(resp)
	case *kmsg.CreateACLsResponse:
		rq.tellACLsCreated(rq.Message.(*kmsg.CreateACLsRequest), resp)
	case *kmsg.DeleteACLsResponse:
		rq.tellACLsDeleted(resp)
	case *kmsg.DeleteRecordsResponse:
		rq.tellTrimmed(resp)
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			rq.tell(outcome{"group deleted", "group not deleted", g.ErrorCode, nil, []any{"group", Short(g.Group)}})
		}
	case *kmsg.OffsetDeleteResponse:
		rq.tellForgotten(rq.Message.(*kmsg.OffsetDeleteRequest), resp)
	case *kmsg.OffsetCommitResponse:
		rq.tellReset(rq.Message.(*kmsg.OffsetCommitRequest), resp)
	case *kmsg.AlterShareGroupOffsetsResponse:
		rq.tellSharesSet(rq.Message.(*kmsg.AlterShareGroupOffsetsRequest), resp)
	case *kmsg.DeleteShareGroupOffsetsResponse:
		rq.tellSharesForgotten(rq.Message.(*kmsg.DeleteShareGroupOffsetsRequest), resp)
	case *kmsg.WriteTxnMarkersResponse:
		rq.tellEnded(rq.Message.(*protocol.TxnMarkersRequest), resp)
	default:
		rq.tellCluster(resp)
	}
}

func (rq *Request) tellCreated(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	if req.ValidateOnly {
		return
	}
	configs := make(map[string]*items, len(req.Topics))
	for i := range req.Topics {
		list := new(items)
		for _, e := range req.Topics[i].Configs {
			list.add(configText(raftmeta.ResourceTopic, e.Name, "=", e.Value))
		}
		configs[req.Topics[i].Topic] = list
	}
	for _, t := range resp.Topics {
		rq.tell(outcome{"topic created", "topic not created", t.ErrorCode, t.ErrorMessage,
			[]any{"topic", Short(t.Topic), "partitions", t.NumPartitions, "configs", configs[t.Topic].String()}})
	}
}

func (rq *Request) tellGrown(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	if req.ValidateOnly {
		return
	}
	counts := make(map[string]int32, len(req.Topics))
	for i := range req.Topics {
		counts[req.Topics[i].Topic] = req.Topics[i].Count
	}
	for _, t := range resp.Topics {
		rq.tell(outcome{"partitions added", "partitions not added", t.ErrorCode, t.ErrorMessage,
			[]any{"topic", Short(t.Topic), "partitions", counts[t.Topic]}})
	}
}

// tellConfigs has the configs as they were asked for; values only where they are no secrets.
func (rq *Request) tellConfigs(kind kmsg.ConfigResourceType, name string, code int16, message *string,
	configs *items) {
	if name == "" {
		name = "default"
	}
	rq.tell(outcome{"configs altered", "configs not altered", code, message,
		[]any{strings.ToLower(kind.String()), Short(name), "configs", configs.String()}})
}

func (rq *Request) tellReplaced(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	for i, r := range resp.Resources {
		if req.ValidateOnly {
			return
		}
		list := new(items)
		for _, e := range req.Resources[i].Configs {
			list.add(configText(raftmeta.ResourceType(r.ResourceType), e.Name, "=", e.Value))
		}
		list.add("all others=(default)")
		rq.tellConfigs(r.ResourceType, r.ResourceName, r.ErrorCode, r.ErrorMessage, list)
	}
}

func (rq *Request) tellAltered(req *kmsg.IncrementalAlterConfigsRequest,
	resp *kmsg.IncrementalAlterConfigsResponse) {
	for i, r := range resp.Resources {
		if req.ValidateOnly {
			return
		}
		list := new(items)
		for _, e := range req.Resources[i].Configs {
			sign := map[kmsg.IncrementalAlterConfigOp]string{
				kmsg.IncrementalAlterConfigOpAppend: "+=", kmsg.IncrementalAlterConfigOpSubtract: "-="}[e.Op]
			if e.Op == kmsg.IncrementalAlterConfigOpDelete {
				e.Value = nil
			}
			list.add(configText(raftmeta.ResourceType(r.ResourceType), e.Name, sign, e.Value))
		}
		rq.tellConfigs(r.ResourceType, r.ResourceName, r.ErrorCode, r.ErrorMessage, list)
	}
}

func (rq *Request) tellTrimmed(resp *kmsg.DeleteRecordsResponse) {
	for _, t := range resp.Topics {
		byCode := make(map[int16]*items)
		for _, p := range t.Partitions {
			if byCode[p.ErrorCode] == nil {
				byCode[p.ErrorCode] = new(items)
			}
			byCode[p.ErrorCode].add(offsetText(p.Partition, p.LowWatermark))
		}
		for code, list := range byCode {
			rq.tell(outcome{"records deleted", "records not deleted", code, nil,
				[]any{"topic", Short(t.Topic), "first_offsets", list.String()}})
		}
	}
}

func (rq *Request) tellForgotten(req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	list, code := new(items), resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				code = p.ErrorCode
				continue
			}
			list.add(Short(t.Topic) + "/" + strconv.Itoa(int(p.Partition)))
		}
	}
	rq.tellOffsets("deleted", req.Group, "partitions", list, code)
}

// tellOffsets tells what was done to the listed offsets of a group, and with a code that others were refused.
func (rq *Request) tellOffsets(done, group, listed string, list *items, code int16) {
	if list.count > 0 {
		rq.tell(outcome{done: "offsets " + done, about: []any{"group", Short(group), listed, list.String()}})
	}
	if code != 0 {
		rq.tell(outcome{refused: "offsets not " + done, code: code, about: []any{"group", Short(group)}})
	}
}

// NoteCommit has commits from outside a group told: that is how tools reset offsets. Consumers that choose their
// partitions themselves commit like this all the time, so it is once a connection, which may be gone at the answer.
func (rq *Request) NoteCommit(req *kmsg.OffsetCommitRequest) {
	if cn := rq.Conn(); cn != nil && !cn.ToldReset && req.Generation < 0 {
		cn.ToldReset, rq.resets = true, true
	}
}

func (rq *Request) tellReset(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	if !rq.resets {
		return
	}
	list, code := new(items), int16(0)
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			if p.ErrorCode != 0 || i >= len(req.Topics) || j >= len(req.Topics[i].Partitions) {
				code = p.ErrorCode
				continue
			}
			list.add(Short(t.Topic) + "/" + offsetText(p.Partition, req.Topics[i].Partitions[j].Offset))
		}
	}
	rq.tellOffsets("set", req.Group, "offsets", list, code)
}

func (rq *Request) tellSharesSet(req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse) {
	list, code := new(items), resp.ErrorCode
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			if p.ErrorCode != 0 || i >= len(req.Topics) || j >= len(req.Topics[i].Partitions) {
				code = p.ErrorCode
				continue
			}
			list.add(Short(t.Topic) + "/" + offsetText(p.Partition, req.Topics[i].Partitions[j].StartOffset))
		}
	}
	rq.tellOffsets("set", req.GroupID, "offsets", list, code)
}

func (rq *Request) tellSharesForgotten(req *kmsg.DeleteShareGroupOffsetsRequest,
	resp *kmsg.DeleteShareGroupOffsetsResponse) {
	list, code := new(items), resp.ErrorCode
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 {
			code = t.ErrorCode
			continue
		}
		list.add(Short(t.Topic))
	}
	rq.tellOffsets("deleted", req.GroupID, "topics", list, code)
}

// tellEnded tells of transactions that were ended past their coordinator, as tools do with those that hang.
func (rq *Request) tellEnded(req *protocol.TxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse) {
	for i, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				rq.tell(outcome{"transaction ended in a partition", "transaction not ended in a partition",
					p.ErrorCode, nil, []any{"topic", Short(t.Topic), "partition", p.Partition, "producer_id",
						m.ProducerID, "commit", req.Markers[i].Committed}})
			}
		}
	}
}

func offsetText(partition int32, offset int64) string {
	return strconv.Itoa(int(partition)) + ":" + strconv.FormatInt(offset, 10)
}

func configText(kind raftmeta.ResourceType, name, sign string, value *string) string {
	if sign == "" {
		sign = "="
	}
	switch {
	case value == nil:
		return Short(name) + "=(default)"
	case !configdef.MayShow(kind, name):
		return Short(name) + sign + "(hidden)"
	}
	return Short(name) + sign + Short(*value)
}

// items is a list for a line of the log: the first ones by name, the rest counted.
type items struct {
	text  strings.Builder
	count int
}

const (
	itemsMax = 20
	shortMax = 249 // a topic's name
)

func (l *items) add(item string) {
	if l.count++; l.count > itemsMax {
		return
	}
	if l.count > 1 {
		l.text.WriteByte(' ')
	}
	l.text.WriteString(item)
}

func (l *items) String() string {
	if l == nil {
		return ""
	}
	if more := l.count - itemsMax; more > 0 {
		return l.text.String() + " and " + strconv.Itoa(more) + " more"
	}
	return l.text.String()
}

// Short bounds what clients put into the log.
func Short(s string) string {
	if len(s) <= shortMax {
		return strings.Clone(s) // the log is written later, when a request may be gone
	}
	return strings.ToValidUTF8(s[:shortMax], "") + "…"
}

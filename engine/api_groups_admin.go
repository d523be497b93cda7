package engine

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/request"
	"millrace/protocol"
)

// groupOperations are READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS and ALTER_CONFIGS: all there are.
const groupOperations = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11

// operations is the field AuthorizedOperations of a group of any kind (KIP-430).
func operations(asked bool, code int16) int32 {
	if !asked || code != 0 {
		return math.MinInt32
	}
	return groupOperations
}

func (c *Core) describeGroups(rq *request.Request, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	all := c.answerOfGroups()
	c.gather(c.groupCores(req.Groups), func(on *Core, i int, ok func()) {
		if all.takes(on.groups.rules.Size(req.Groups[i])) {
			resp.Groups[i] = on.groups.rules.Describe(rq.Version, req.Groups[i])
			resp.Groups[i].AuthorizedOperations = operations(req.IncludeAuthorizedOperations, resp.Groups[i].ErrorCode)
		} else {
			resp.Groups[i] = kmsg.NewDescribeGroupsResponseGroup()
			resp.Groups[i].Group, resp.Groups[i].ErrorCode = req.Groups[i], int16(protocol.MessageTooLarge)
		}
		ok()
	}, func() { rq.Answer(resp) })
}

func (c *Core) consumerDescribe(rq *request.Request, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	all := c.answerOfGroups()
	c.gather(c.groupCores(req.Groups), func(on *Core, i int, ok func()) {
		if all.takes(on.groups.rules.Size(req.Groups[i])) {
			resp.Groups[i] = on.groups.rules.ConsumerDescribe(req.Groups[i])
			resp.Groups[i].AuthorizedOperations = operations(req.IncludeAuthorizedOperations, resp.Groups[i].ErrorCode)
		} else {
			resp.Groups[i] = kmsg.NewConsumerGroupDescribeResponseGroup()
			resp.Groups[i].Group, resp.Groups[i].ErrorCode = req.Groups[i], int16(protocol.MessageTooLarge)
		}
		ok()
	}, func() { rq.Answer(resp) })
}

// groupsAnswer is what one answer tells of groups, on all cores together. A request may name a
// group many times, and is told of it each time in full.
type groupsAnswer struct {
	bytes atomic.Int64
	most  int64
}

func (c *Core) answerOfGroups() *groupsAnswer {
	return &groupsAnswer{most: c.pool.Budget() / partShare}
}

// takes says whether there is room for so many bytes more.
func (a *groupsAnswer) takes(n int) bool { return a.bytes.Add(int64(n)) <= a.most }

// groupCores are the cores that coordinate some groups.
func (c *Core) groupCores(names []string) []int {
	cores := make([]int, len(names))
	for i, name := range names {
		cores[i] = c.groups.coreOf(c, name)
	}
	return cores
}

func (c *Core) listGroups(rq *request.Request, req *kmsg.ListGroupsRequest) {
	resp := kmsg.NewPtrListGroupsResponse()
	lists := make([][]kmsg.ListGroupsResponseGroup, c.cores())
	codes := make([]protocol.Code, c.cores())
	c.gather(c.everyCore(), func(on *Core, i int, ok func()) {
		lists[i], codes[i] = on.groups.rules.List(req.StatesFilter, req.TypesFilter, nil)
		if codes[i] = cmp.Or(codes[i], on.groups.incomplete(on)); codes[i] != protocol.None {
			lists[i] = nil
		}
		ok()
	}, func() {
		for i := range lists {
			resp.Groups = append(resp.Groups, lists[i]...)
			if codes[i] != protocol.None {
				resp.ErrorCode = int16(codes[i])
			}
		}
		rq.Answer(resp)
	})
}

func (c *Core) everyCore() []int {
	cores := make([]int, c.cores())
	for i := range cores {
		cores[i] = i
	}
	return cores
}

// deleteGroups deletes each group on its core and puts the answers together. A group that is
// named twice is deleted and answered once.
func (c *Core) deleteGroups(rq *request.Request, req *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	slices.Sort(req.Groups)
	req.Groups = slices.Compact(req.Groups)
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	c.gather(c.groupCores(req.Groups), func(on *Core, i int, ok func()) {
		on.emptyShares(req.Groups[i], func(on *Core, code protocol.Code) {
			if code != protocol.None {
				resp.Groups[i] = kmsg.DeleteGroupsResponseGroup{Group: req.Groups[i], ErrorCode: int16(code)}
				ok()
				return
			}
			on.groups.Ask(func(r kmsg.Response) {
				resp.Groups[i] = r.(*kmsg.DeleteGroupsResponse).Groups[0]
				ok()
			}, func(tok group.Token, out *group.Effects) {
				on.groups.rules.Delete(on.now, tok, req.Groups[i], rq.Version, out)
			})
		})
	}, func() { rq.Answer(resp) })
}

package sim

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// reload stops and starts the broker in every second run, when clients are at rest: coordinators have to load
// just what they had.
func (b *brokerRun) reload() {
	if b.rng.IntN(2) == 0 {
		return
	}
	ids, groups := b.inquire(), b.describeGroups()
	b.stop()
	b.crash(b.rng.IntN(2) == 0)
	losses := b.losses
	b.open()
	if b.losses > losses {
		return
	}
	for i, now := range b.describeGroups() {
		was := groups[i]
		b.check(now.epoch > was.epoch || now == was, "a group before a start and after it:\n%+v\n%+v", was, now)
		if now == was && now.epoch > 0 { // else a session has ended meanwhile
			b.w.Tally[Reloaded]++
		}
	}
	after := b.inquire()
	b.check(slices.Equal(ids, after), "transactional ids before a start and after it:\n%+v\n%+v", ids, after)
}

// described is what the broker says of a group.
type described struct {
	epoch, target int32
	members       string
}

// describeGroups asks for the consumer group, the streams group and the share group.
func (b *brokerRun) describeGroups() (all []described) {
	requests := []kmsg.Request{
		&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{consumerGroup}},
		&kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup}},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{shareName(b.losses)}},
	}
	var who *link
	var ask func()
	ask = func() {
		if len(all) == len(requests) {
			return
		}
		who.ask(requests[len(all)], func(r kmsg.Response) {
			if d, code := describedBy(r); !loading(code) {
				all = append(all, d)
			}
			who.soon(time.Millisecond, ask)
		})
	}
	who = newLink(b, ask, nil)
	b.check(b.run(2_000_000, func() bool { return len(all) == len(requests) }), "groups are loaded for ever")
	return all
}

func describedBy(r kmsg.Response) (described, protocol.Code) {
	text := func(members any) string {
		raw, _ := json.Marshal(members) // plain data
		return string(raw)
	}
	switch r := r.(type) {
	case *kmsg.ConsumerGroupDescribeResponse:
		g := &r.Groups[0]
		return described{g.Epoch, g.AssignmentEpoch, text(g.Members)}, protocol.Code(g.ErrorCode)
	case *kmsg.StreamsGroupDescribeResponse:
		g := &r.Groups[0]
		return described{g.Epoch, g.AssignmentEpoch, text(g.Members)}, protocol.Code(g.ErrorCode)
	}
	g := &r.(*kmsg.ShareGroupDescribeResponse).Groups[0]
	return described{g.GroupEpoch, g.AssignmentEpoch, text(g.Members)}, protocol.Code(g.ErrorCode)
}

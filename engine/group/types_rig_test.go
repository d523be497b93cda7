package group_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group"
	"millrace/engine/group/consumer"
	"millrace/engine/group/share"
	"millrace/engine/group/streams"
	"millrace/internal/clock"
	"millrace/protocol"
)

// topics are numbers of partitions by names of one letter.
type topics map[string]int32

func (t topics) ByName(name string) (protocol.TopicID, int32, bool) {
	if t[name] == 0 {
		return protocol.TopicID{}, 0, false
	}
	return protocol.TopicID{name[0]}, t[name], true
}

func (t topics) ByID(id protocol.TopicID) (string, int32, bool) {
	name := string(id[:1])
	return name, t[name], t[name] > 0
}

// rig is a coordinator with all types of groups, whose disk and helpers wait to be told.
type rig struct {
	t       *testing.T
	c       *group.Coordinator
	o       group.Options
	now     clock.Now
	topics  topics
	version int64 // of the topics
	out     group.Effects
	tok     group.Token
	asked   map[group.Token]func(kmsg.Response)
	appends []group.Append
	works   []coord.Work
	log     []logged
}

// logged is a record of the log, or a marker.
type logged struct {
	coord.Entry
	marker *coord.Marker
}

func newRig(t *testing.T, batchMax int) *rig {
	r := &rig{
		t: t, o: group.Defaults(), now: clock.Now{Wall: 1e12}, topics: topics{"t": 3, "u": 2},
		asked: map[group.Token]func(kmsg.Response){},
	}
	shares := share.Defaults()
	shares.Topics, shares.Version = r.topics, func() int64 { return r.version }
	service := &streams.Service{World: func(string) streams.World {
		return streams.World{Options: streams.Defaults(), Topics: r.topics, Version: r.version}
	}}
	r.o.Topics, r.o.Kinds = r.topics, []group.Kind{share.Kind(shares), service.Kind()}
	r.o.BatchMax, r.o.CommitTimeout = func() int { return batchMax }, 5*time.Second
	r.o.Consumer.Catalog = func() consumer.Catalog {
		return consumer.Catalog{Version: r.version, Names: slices.Values(slices.Sorted(maps.Keys(r.topics)))}
	}
	r.c = group.New(r.o)
	r.load(r.c, nil, &r.out)
	return r
}

func (r *rig) load(c *group.Coordinator, log []logged, out *group.Effects) {
	c.Loading(0, 1)
	for _, v := range log {
		if v.marker != nil {
			c.Marker(0, *v.marker)
		} else {
			c.Load(0, v.Entry)
		}
	}
	c.LoadDone(r.now, 0, out)
}

// ask is the token of a request whose answer goes to then.
func ask[T kmsg.Response](r *rig, then func(T)) group.Token {
	r.tok++
	r.asked[r.tok] = func(resp kmsg.Response) { then(resp.(T)) }
	return r.tok
}

// take takes what the coordinator has left to be done, and checks it.
func (r *rig) take() {
	out := r.out
	r.out, r.appends, r.works = group.Effects{}, append(r.appends, out.Appends...), append(r.works, out.Works...)
	for _, reply := range out.Replies {
		then := r.asked[reply.Token]
		if then == nil {
			r.t.Fatalf("%T is answered twice", reply.Response)
		}
		delete(r.asked, reply.Token)
		then(reply.Response)
	}
	group.Check(r.t, r.c)
}

// decide ends the oldest batch.
func (r *rig) decide(code protocol.Code) {
	a := r.appends[0]
	r.appends = r.appends[1:]
	for _, v := range a.Records {
		e := coord.Entry{Record: group.Record{Key: bytes.Clone(v.Key), Value: bytes.Clone(v.Value)}, Producer: a.Txn.Producer}
		if !a.Txn.Open {
			e.Producer = coord.NoTransaction
		}
		if code == protocol.None {
			r.log = append(r.log, logged{Entry: e})
		}
	}
	r.c.Appended(r.now, a.Ticket, code, &r.out)
	r.take()
}

// end has a marker come into the log before the batches that are under way.
func (r *rig) end(producer int64, commit bool) {
	m := coord.Marker{Producer: producer, Commit: commit}
	r.log = append(r.log, logged{coord.Entry{Producer: producer}, &m})
	r.c.Marker(0, m)
}

func (r *rig) help() {
	w := r.works[0]
	r.works = r.works[1:]
	w.Then(r.now, w.Run(), &r.out)
	r.take()
}

func (r *rig) drain() {
	for len(r.appends)+len(r.works) > 0 {
		if len(r.appends) > 0 {
			r.decide(protocol.None)
		} else {
			r.help()
		}
	}
}

// sleep lets time pass, and calls each after every timer.
func (r *rig) sleep(d time.Duration, each func()) {
	for end := r.now.Mono.Add(d); r.now.Mono < end; each() {
		next := max(min(r.c.Next(), end), r.now.Mono)
		r.now = clock.Now{Mono: next, Wall: r.now.Wall + int64(next/1e6-r.now.Mono/1e6)}
		r.c.Expire(r.now, &r.out)
		r.take()
	}
}

// cleaned is the log as compaction leaves it that has come so far, or to the first transaction.
func (r *rig) cleaned(end int) (log []logged) {
	if i := slices.IndexFunc(r.log[:end], func(v logged) bool { return v.Producer != coord.NoTransaction }); i >= 0 {
		end = i
	}
	last := map[string]int{}
	for i, v := range r.log[:end] {
		last[string(v.Key)] = i
	}
	for i, v := range r.log {
		if i >= end || last[string(v.Key)] == i && v.Value != nil {
			log = append(log, v)
		}
	}
	return log
}

// picture is what clients can know of group g and must find again after a load. A classic group stores itself only
// when a rebalance ends.
func picture(c *group.Coordinator) string {
	var of any
	if d := c.ConsumerDescribe("g"); d.ErrorCode == 0 {
		of = d
	} else if d := streams.Describe(c, "g"); d.ErrorCode == 0 {
		d.State, d.Topology = "", nil // whether its topics are there is seen at the next heartbeat
		of = d
	} else if m, _ := c.Members(share.Name, "g"); m != nil {
		of = []any{m.(*share.Group).Describe(), fmt.Sprint(m.(*share.Group).States())}
	}
	text, _ := json.Marshal(of)
	var offsets []string
	c.Each(func(_, topic string, n int32, offset, _ int64) {
		offsets = append(offsets, fmt.Sprint(topic, n, "@", offset))
	})
	slices.Sort(offsets)
	ask := kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	for _, t := range c.FetchOffsets(9, true, &ask).Topics { // which are pending
		offsets = append(offsets, fmt.Sprint(t.Partitions[0].ErrorCode, t.Partitions[1].ErrorCode))
	}
	return fmt.Sprintf("%T %s %v", of, text, offsets)
}

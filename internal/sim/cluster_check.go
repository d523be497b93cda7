package sim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"millrace/engine/admin"
	"millrace/engine/replica"
	"millrace/internal/arena"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/segment"
)

// The rules of a cluster are held against every replica after every turn. Names in capitals are those of the invariants
// in the TLA+ model of KIP-966 (github.com/Vanlightly/kafka-tlaplus).

// modelPart is what is true of a partition.
type modelPart struct {
	topic     string
	tp        protocol.TopicPartition
	compacted bool // replicas differ in what they still have
	unclean   bool // committed records may be lost

	epochs  []int32             // of all that is committed, by offset
	written map[[2]int64]uint32 // CRC by offset and epoch
	told    map[int64]string    // by offset: acknowledged with acks=all, or read
	trimmed int64               // as it was acknowledged

	shared map[int64]*sharedRecord // by offset: delivered to the share group; nil: that does not read it
}

func (p *modelPart) String() string { return fmt.Sprintf("%s-%d", p.topic, p.tp.Partition) }

// unseenEpoch is that of records which were deleted in the turn that committed them.
const unseenEpoch = -1

// trimsItself says that this may happen: by retention.bytes, or when a share coordinator has no state left.
func (p *modelPart) trimsItself() bool { return p.topic == "bulk" || p.topic == admin.SharesTopic }

// hasEpoch says whether a replica may have a committed offset under that epoch.
func (p *modelPart) hasEpoch(at int64, epoch int32) bool {
	return p.epochs[at] == epoch || p.epochs[at] == unseenEpoch || p.compacted
}

// seenReplica is a replica at the last look.
type seenReplica struct {
	marks segment.Marks
	epoch int32
}

// inspect follows a turn.
func (n *node) inspect() {
	c := n.run
	c.check(n.broker.Err() == nil || n.trouble.hit(), "node %d leaves: %v", n.id, n.broker.Err())
	for _, p := range c.parts {
		r, core := n.broker.Replica(p.tp)
		if r == nil {
			continue
		}
		if n.seen[p] == nil {
			n.seen[p] = new(seenReplica)
		}
		was, m := n.seen[p], r.Log.Marks()
		if m == was.marks {
			continue
		}
		if n.doom != nil && m.Durable < m.End && !c.healing {
			c.w.After(c.upTo(n.w.Pace.Disk), n.doom)
			n.doom = nil
		}
		if m.End < was.marks.End {
			c.w.Tally[Truncated]++
			if m.End < r.Log.Purge().End {
				c.w.Tally[Recopied]++
			}
		}
		grown := was.marks.End > 0 && m.End > max(was.marks.End, m.Start)
		c.check(!grown || r.Log.Epochs().At(m.End-1) <= r.Meta().LeaderEpoch,
			"%v: node %d takes records of an epoch that it does not know (KIP-320)", p, n.id)
		n.oneWriter(p, r, max(was.marks.End, m.Start), n.broker.Pools()[core])
		c.check(m.High >= was.marks.High || !r.Leads() || was.epoch != r.Meta().LeaderEpoch,
			"%v: High of node %d goes back in one epoch", p, n.id)
		for r.Leads() && p.trimsItself() && int64(len(p.epochs)) < m.Start {
			p.epochs = append(p.epochs, unseenEpoch)
		}
		for at := max(was.marks.High, m.Start); at < m.High && !p.unclean; at++ {
			if at >= int64(len(p.epochs)) {
				c.check(r.Leads() && at == int64(len(p.epochs)), "%v: node %d has High %d, and %d is committed",
					p, n.id, m.High, len(p.epochs))
				c.check(len(r.Meta().ISR) >= 2, "%v: MinIsrRecoveryQuorum: %d is committed by %v", p, at, r.Meta().ISR)
				p.epochs = append(p.epochs, r.Log.Epochs().At(at))
			} else if e := r.Log.Epochs().At(at); !p.hasEpoch(at, e) {
				c.check(false, "%v: LogMatching: node %d has %d of epoch %d, not %d", p, n.id, at, e, p.epochs[at])
			}
		}
		*was = seenReplica{m, r.Meta().LeaderEpoch}
		c.complete(p)
	}
}

// oneWriter holds that offset and epoch name one batch.
func (n *node) oneWriter(p *modelPart, r *replica.Replica, from int64, pool *arena.Pool) {
	if p.compacted {
		return
	}
	extents, _ := r.Log.Locate(from, r.Log.Marks().End, math.MaxInt32, true, nil)
	var all []byte
	for _, e := range extents {
		all = append(all, e.Mem...)
		pool.Release(e.Buf)
	}
	for v, rest, err := batch.Next(all); err == nil; v, rest, err = batch.Next(rest) {
		key := [2]int64{v.BaseOffset(), int64(v.LeaderEpoch())}
		if sum, known := p.written[key]; known && sum != v.CRC() {
			n.run.check(false, "%v: two batches have offset and epoch %v", p, key)
		}
		p.written[key] = v.CRC()
	}
}

// complete holds that whoever may be elected has all that is committed, and durable: LeaderCompleteness,
// LeaderCandidateCompleteness, ReplicationQuorumSuperset. One that is down is looked at when it is back.
func (c *clusterRun) complete(p *modelPart) {
	meta, end := c.list.last().Partition(p.tp), int64(len(p.epochs))
	for _, n := range c.nodes {
		if end == 0 || n.broker == nil || !slices.Contains(meta.ISR, n.id) && !slices.Contains(meta.ELR, n.id) {
			continue
		}
		r, _ := n.broker.Replica(p.tp)
		if r == nil {
			continue
		}
		if m := r.Log.Marks(); m.Durable < end || m.Start < end && !p.hasEpoch(end-1, r.Log.Epochs().At(end-1)) {
			c.check(false, "%v: LeaderCandidateCompleteness: %d is committed, node %d has %+v; %+v", p, end, n.id, m,
				*meta)
		}
	}
}

// inspectImage follows an agreed command.
func (c *clusterRun) inspectImage(before *raftmeta.Image) {
	img := c.list.last()
	for _, p := range c.parts {
		was, now := before.Partition(p.tp), img.Partition(p.tp)
		whole := slices.Concat(now.ISR, now.ELR)
		valid := (now.Leader == raftmeta.NoLeader) == (len(now.ISR) == 0) &&
			(now.Leader == was.Leader || now.LeaderEpoch > was.LeaderEpoch)
		for i, id := range whole {
			valid = valid && slices.Contains(now.Replicas, id) && slices.Index(whole, id) == i &&
				(i >= len(now.ISR) || !img.Broker(id).Fenced)
		}
		c.check(valid, "%v: ValidControllerIsrAndElr: %+v", p, now)
		c.check(p.unclean || len(whole) > 0 && now.Unclean == 0, "%v: NoCommittedRecordLostGlobally: %+v", p, now)
		switch {
		case now.Unclean != was.Unclean:
			c.w.Tally[Unclean]++
		case slices.Contains(was.ELR, now.Leader):
			c.w.Tally[Eligible]++
		case now.Leader != was.Leader:
			c.w.Tally[Elected]++
		}
		c.complete(p)
	}
}

// tell holds what a client is told of a record against what others were: ConsistentRead.
func (c *clusterRun) tell(p *modelPart, offset int64, value string) {
	if p.unclean || c.list.last().Partition(p.tp) == nil {
		return
	}
	was, known := p.told[offset]
	if known && was != value || offset >= int64(len(p.epochs)) {
		c.check(false, "%v: ConsistentRead: %d is told as %q, was %q; %d is committed", p, offset, value, was,
			len(p.epochs))
	}
	p.told[offset] = value
}

// unsettled names a partition whose replicas are not all in sync; or, at rest, are not level, or have a transaction
// open.
func (c *clusterRun) unsettled(rest bool) string {
	for _, p := range c.parts {
		meta, end := c.list.last().Partition(p.tp), int64(-1)
		if len(meta.ISR) < len(meta.Replicas) || meta.Reassigning() {
			return fmt.Sprintf("%v is %+v", p, *meta)
		}
		for i := 0; rest && i < len(c.nodes); i++ {
			var m segment.Marks
			if r, _ := c.nodes[i].broker.Replica(p.tp); r != nil {
				m = r.Log.Marks()
			}
			is := slices.Contains(meta.Replicas, c.nodes[i].id)
			if is && end < 0 {
				end = m.End
			}
			if is && (m.End != end || m.LastStable != end || m.Start < p.trimmed) || !is && m.End > 0 {
				return fmt.Sprintf("%v of node %d is at %+v, another at %d; %+v", p, i+1, m, end, *meta)
			}
		}
	}
	return ""
}

// compareAll reads every replica as a client would.
func (c *clusterRun) compareAll() {
	visible := map[string]int{}
	for _, p := range c.parts {
		if raftmeta.InternalTopic(p.topic) {
			continue
		}
		var first map[int64]string
		replicas, start := c.list.last().Partition(p.tp).Replicas, int64(0)
		for _, id := range replicas {
			r, _ := c.nodes[id-1].broker.Replica(p.tp)
			start = max(start, r.Log.Marks().Start)
		}
		for i, id := range replicas {
			got := c.readBetweenPurges(p, c.nodes[id-1], start)
			if i == 0 {
				first = got
			}
			for at, same := start, maps.Equal(got, first); !same; at++ {
				c.check(got[at] == first[at], "%v: at %d node %d has %q, node %d %q", p, at, replicas[0], first[at],
					id, got[at])
			}
		}
		for _, at := range slices.Sorted(maps.Keys(p.told)) {
			c.check(first[at] == p.told[at] || at < start || p.compacted, "%v: %q at %d is lost", p, p.told[at], at)
		}
		for _, at := range slices.Sorted(maps.Keys(first)) {
			value := first[at]
			visible[value]++
			c.check(visible[value] == 1 || p.topic == "ledger" || p.unclean, "%v: %q is there twice", p, value)
		}
	}
	c.exactlyOnce(visible)
}

// readAll is what is committed of a replica; of a compacted one, the last value of each key.
func (c *clusterRun) readAll(p *modelPart, from func() *node, at int64) map[int64]string {
	got, last, over := map[int64]string{}, map[string]int64{}, false
	var next func()
	client := &clusterClient{run: c}
	next = func() {
		client.fetch(from(), p, at, func(r *batch.Record, value string) {
			if before, known := last[string(r.Key)]; known && p.compacted {
				delete(got, before)
			}
			if r.Value != nil {
				got[r.Offset], last[string(r.Key)] = value, r.Offset
			}
		}, func(to, high int64, code protocol.Code) {
			if at, over = to, code == protocol.None && to >= high; !over {
				c.w.After(time.Millisecond, next)
			}
		})
	}
	next()
	c.check(c.runFor(healPatience, func() bool { return over }), "%v: node %d is not read beyond %d", p,
		from().id, at)
	client.hangUp()
	return got
}

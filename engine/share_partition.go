package engine

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/share"
	"millrace/engine/share/state"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
	"millrace/segment"
)

// sharePart is a partition of this core as one share group sees it.
type sharePart struct {
	part    *partition
	key     state.Key
	rules   *share.Partition // nil until its state is read
	epoch   int32            // of the state
	loading []func(c *Core, code protocol.Code)
	reading bool          // records come from the disk: other members wait
	writing int           // writes of its state that are on their way
	size    int           // bytes of a record, as last read
	waits   []shareWait   // who has waited longest first
	offered heap.Slot     // of the timer that ends an offer
	members []shareMember // that may have records
	wakes   clock.Instant // when locks are looked at
	gone    bool

	set    shareSet
	seenAt *raftmeta.Image // that set is of
}

// shareSet is what is set for a group.
type shareSet struct {
	share.Limits
	committed bool   // share.isolation.level
	reset     string // share.auto.offset.reset
}

// shareMember is a member and its last session: what an older one had is the newer one's.
type shareMember struct {
	id      string
	session uint64
	former  uint64 // it may go on reading at another core, until its connection is seen to be over
}

// shareWait is a member that wants to know when there may be something. It outlasts the fetch that left it.
type shareWait struct {
	session *share.Session
	fetched *share.Fetched
	home    int // the only core that touches those, but for the session's key
}

func (c *Core) shareSetOf(group string) shareSet {
	img := c.topics.image
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(c.configs.Group(img, group, name), 10, 64) // validated
		return n
	}
	return shareSet{
		Limits: share.Limits{
			Lock:       clock.Millis(number("share.record.lock.duration.ms")),
			Deliveries: int16(number("share.delivery.count.limit")),
			Records:    int(number("share.partition.max.record.locks")),
			Renew:      c.configs.Group(img, group, "share.renew.acknowledge.enable") == "true",
		},
		committed: c.configs.Group(img, group, "share.isolation.level") == "read_committed",
		reset:     c.configs.Group(img, group, "share.auto.offset.reset"),
	}
}

// limits are those of the moment.
func (s *sharePart) limits(c *Core) share.Limits {
	if s.seenAt != c.topics.image {
		s.set, s.seenAt = c.shareSetOf(s.key.Group), c.topics.image
	}
	return s.set.Limits
}

// sharePart finds a partition for a group, and makes it if a member asks for the first time.
func (c *Core) sharePart(part *partition, r *shareRead) *sharePart {
	s := part.shares[r.group]
	if s == nil {
		if part.shares == nil {
			part.shares = make(map[string]*sharePart)
		}
		s = &sharePart{
			part: part, key: state.Key{Group: r.group, Topic: part.tp.Topic, Partition: part.tp.Partition},
			wakes: clock.Never,
		}
		part.shares[r.group] = s
	}
	for i := range s.members {
		if m := &s.members[i]; m.id == r.member {
			if r.session != m.session && r.session != m.former {
				m.session, m.former = r.session, m.session
			}
			return s
		}
	}
	s.members = append(s.members, shareMember{id: r.member, session: r.session})
	return s
}

// load reads the state, if need be.
func (s *sharePart) load(c *Core, then func(c *Core, code protocol.Code)) {
	switch {
	case s.gone:
		then(c, protocol.NotLeaderOrFollower)
		return
	case s.rules != nil:
		then(c, protocol.None)
		return
	}
	if s.loading = append(s.loading, then); len(s.loading) > 1 {
		return
	}
	read := &stateCall{api: protocol.ReadShareGroupState, key: s.key}
	read.state.LeaderEpoch = s.part.epoch
	c.toState(read, func(c *Core, resp kmsg.Response) {
		p := &resp.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
		if code := stateCode(protocol.Code(p.ErrorCode)); code != protocol.None || s.gone {
			s.loaded(c, code)
			return
		}
		s.epoch = p.StateEpoch
		s.start(c, p.StartOffset, func(c *Core, start int64) {
			batches := make([]share.Batch, len(p.StateBatches))
			for i, b := range p.StateBatches {
				batches[i] = share.Batch{
					Range: share.Range{First: b.FirstOffset, Last: b.LastOffset},
					State: share.State(b.DeliveryState), Count: b.DeliveryCount,
				}
			}
			rules, ok := share.Restore(start, batches)
			if !ok {
				c.log.Error("the state of a share group cannot be", "group", s.key.Group,
					"topic", s.part.topic.meta.Name, "partition", s.part.tp.Partition)
				s.loaded(c, protocol.UnknownServerError)
				return
			}
			begin := func(c *Core, code protocol.Code) {
				if code == protocol.None {
					s.rules = rules
				}
				s.loaded(c, code)
			}
			if p.StartOffset >= 0 || s.gone {
				begin(c, protocol.None)
				return
			}
			// A start that is found anew, after a crash or by the next session, would skip records.
			s.write(c, &share.Write{Start: start}, begin)
		})
	})
}

// start is where a group begins that never read the partition.
func (s *sharePart) start(c *Core, known int64, then func(c *Core, start int64)) {
	s.limits(c)
	m := s.part.Log.Marks()
	ago, by := configdef.ResetBy(s.set.reset)
	switch {
	case known >= 0:
		then(c, known)
	case by:
		local{c, s.part}.Find(max(c.now.Wall-ago.Milliseconds(), 0), func(r segment.Result) {
			if r.Code != protocol.None { // to begin at the end would skip records for good
				s.loaded(c, r.Code)
				return
			}
			if r.Offset < 0 { // the search has not seen what came since
				r.Offset = m.High
			}
			then(c, min(r.Offset, s.part.Log.Marks().High)) // above it another leader may write
		})
	case s.set.reset == "earliest":
		then(c, m.Start)
	default:
		then(c, m.High)
	}
}

// loaded tells those who waited for the state. One that could not be read is read again by the next.
func (s *sharePart) loaded(c *Core, code protocol.Code) {
	if s.gone || code == protocol.CoordinatorNotAvailable { // the Java consumer throws at that one, and retries this
		code = protocol.NotLeaderOrFollower
	}
	waited := s.loading
	s.loading = nil
	s.rests(c)
	if code != protocol.None {
		s.end(c)
	}
	for _, then := range waited {
		then(c, code)
	}
}

// end forgets what is in flight: the next member reads the state again.
func (s *sharePart) end(c *Core) {
	if s.gone {
		return
	}
	s.gone = true
	delete(s.part.shares, s.key.Group)
	if s.rules != nil {
		c.shares.counts.Add(&s.rules.Counts)
	}
	s.wake(c)
}

// endShares is for a partition that is gone, or another leader's.
func (c *Core) endShares(p *partition) { c.eachShare(p, (*sharePart).end) }

// eachShare calls fn for the groups that read a partition.
func (c *Core) eachShare(p *partition, fn func(*sharePart, *Core)) {
	if len(p.shares) == 0 {
		return
	}
	for _, group := range sortedKeys(p.shares) {
		if s := p.shares[group]; s != nil {
			fn(s, c)
		}
	}
}

// wait has a member told when there may be something.
func (s *sharePart) wait(w shareWait) {
	for i := range s.waits {
		if s.waits[i].session.Member == w.session.Member {
			s.waits[i] = w
			return
		}
	}
	s.waits = append(s.waits, w)
}

// wake tells all that wait.
func (s *sharePart) wake(c *Core) {
	c.timers.calls.Remove(&s.offered)
	waits := s.waits
	s.waits = nil
	for _, w := range waits {
		c.call(w.home, func(c *Core) { w.wake(c) })
	}
}

// offerLasts is for how long free records may be left to one member after the other. Then all are told.
const offerLasts = 2 * time.Millisecond

// offer tells one member of free records, since as a rule it takes them all. The next is told when it has left some,
// or does not fetch.
func (s *sharePart) offer(c *Core) {
	if s.gone || s.rules == nil || len(s.waits) == 0 {
		return
	}
	if from, limit := s.free(c); from >= limit || s.reading {
		c.timers.calls.Remove(&s.offered)
		return
	}
	w, owner := s.waits[0], c.id
	if s.waits = slices.Delete(s.waits, 0, 1); s.offered == 0 && len(s.waits) > 0 {
		c.timers.calls.Push(c.now.Mono.Add(offerLasts), s.wake, &s.offered)
	}
	c.call(w.home, func(c *Core) {
		if !w.wake(c) {
			c.call(owner, s.offer)
		}
	})
}

// store has a write made durable; then gets the code for the member.
func (s *sharePart) store(c *Core, w *share.Write, then func(c *Core, code protocol.Code)) {
	s.arm(c)
	if w == nil {
		s.offer(c)
		then(c, protocol.None)
		return
	}
	s.writing++
	s.writeUntil(c, w, c.now.Mono.Add(writeTriesFor), func(c *Core, code protocol.Code) {
		s.writing--
		s.rests(c)
		if s.gone { // who leads now may have read the state before
			then(c, protocol.NotLeaderOrFollower)
			return
		}
		s.rules.Written(c.now.Mono, w.Ticket, code == protocol.None, s.limits(c))
		s.arm(c)
		if code == protocol.NotLeaderOrFollower {
			s.end(c)
		}
		s.offer(c)
		then(c, code)
	})
}

// writeTriesFor is how long acknowledgements wait for a coordinator that loads or changes. Java's consumer does
// not send those of a fetch again.
const writeTriesFor = 5 * time.Second

// writeUntil is write, again and again for acknowledgements. The end of a lock, stored late, would undo what has
// happened to its records since.
func (s *sharePart) writeUntil(c *Core, w *share.Write, until clock.Instant, then func(c *Core, code protocol.Code)) {
	s.write(c, w, func(c *Core, code protocol.Code) {
		if code != protocol.CoordinatorNotAvailable || !w.Holds || c.now.Mono >= until || c.stopping {
			then(c, code)
			return
		}
		c.timers.after(c.now.Mono.Add(statePause), func(c *Core) {
			if s.gone {
				then(c, code)
				return
			}
			s.rules.Refresh(w)
			s.writeUntil(c, w, until, then)
		})
	})
}

// write hands a write to the share coordinator.
func (s *sharePart) write(c *Core, w *share.Write, then func(c *Core, code protocol.Code)) {
	p := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	p.Partition, p.StateEpoch, p.LeaderEpoch = s.key.Partition, s.epoch, s.part.epoch
	p.StartOffset, p.DeliveryCompleteCount = w.Start, w.Complete
	for _, b := range w.Batches {
		p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Count,
		})
	}
	c.toState(&stateCall{api: protocol.WriteShareGroupState, key: s.key, state: p}, func(c *Core, resp kmsg.Response) {
		code := stateCode(protocol.Code(resp.(*kmsg.WriteShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode))
		then(c, code)
	})
}

// arm sets the timer for the next lock that ends.
func (s *sharePart) arm(c *Core) {
	next := s.rules.Next()
	if next >= s.wakes {
		return
	}
	s.wakes = next
	c.timers.after(next, func(c *Core) {
		if s.wakes != next || s.gone {
			return
		}
		if s.wakes = clock.Never; s.part.frozen { // it is set again where the move ends
			return
		}
		w := s.rules.Expire(c.now.Mono, s.limits(c))
		s.store(c, w, func(*Core, protocol.Code) {})
		if w != nil {
			s.offer(c)
		}
	})
}

// acknowledge takes what a member says of records.
func (s *sharePart) acknowledge(c *Core, member string, acks []share.Ack, then func(c *Core, code protocol.Code)) {
	if s == nil || s.rules == nil {
		then(c, protocol.InvalidRecordState) // it cannot have got any
		return
	}
	w, code := s.rules.Acknowledge(c.now.Mono, member, acks, s.limits(c))
	if code != protocol.None {
		then(c, code)
		return
	}
	if mutant.AckBeforeState {
		then(c, protocol.None)
		then = func(*Core, protocol.Code) {}
	}
	s.store(c, w, then)
}

// leave releases what a member has. With the last one the group's memory of the partition goes.
func (s *sharePart) leave(c *Core, session *share.Session) {
	cores := uint64(c.cfg.Cores)
	i := slices.IndexFunc(s.members, func(m shareMember) bool { // by this session, or one whose place it took
		return m.id == session.Member && m.session <= session.ID && m.session%cores == session.ID%cores
	})
	if i < 0 {
		return // it is back, and keeps what it has
	}
	s.members = slices.Delete(s.members, i, i+1)
	s.waits = slices.DeleteFunc(s.waits, func(w shareWait) bool { return w.session.Member == session.Member })
	if s.rules == nil {
		return
	}
	s.store(c, s.rules.Drop(session.Member, s.limits(c)), func(c *Core, _ protocol.Code) {
		if len(s.members) == 0 {
			s.end(c)
		}
	})
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

package group

import (
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Versions of OffsetCommit that brought something the coordinator minds.
const (
	commitSaysNoGroup = 9  // GROUP_ID_NOT_FOUND, not ILLEGAL_GENERATION
	commitByID        = 10 // topics by id
)

// Commit answers OffsetCommit when the offsets are durable. The answer is made in resp, whatever that held, and
// shares strings with the request.
func (c *Coordinator) Commit(now clock.Now, tok Token, req *kmsg.OffsetCommitRequest,
	resp *kmsg.OffsetCommitResponse, out *Effects) {
	c.begin(now, out)
	resp.Version = req.Version
	valid := c.resolveCommits(req, resp)
	if valid == 0 {
		c.reply(tok, resp)
		return
	}
	g, code := c.committing(req)
	if code == protocol.None && !g.spareCommit(req, resp, false) {
		code = noMemory(false)
		g.forgetIfBlank()
	}
	if code != protocol.None {
		failCommit(resp, code)
		c.reply(tok, resp)
		return
	}
	if g.other == nil && (g.state == Stable || g.state == PreparingRebalance) {
		g.alive(g.members[req.MemberID])
	}
	t := c.commits.Get()
	t.g, t.tok, t.resp = g, tok, resp
	t.reset(valid)
	g.stage(req, resp, nil, &t.staged)
	if n := len(t.records); n == 0 || chunk(t.records, min(c.o.BatchMax(), pieceMax)) < n {
		c.appendAll(g.home, t.records, t.apply, func(protocol.Code) { t.answer() })
		return
	}
	if t.done == nil {
		t.done = func(code protocol.Code) {
			t.apply(0, len(t.changes), code)
			t.answer()
		}
	}
	c.send(g.home, t.records, &t.batch)
}

// commitTask is a commit on its way to the disk. Those of a few offsets are used again.
type commitTask struct {
	batch
	g    *group
	tok  Token
	resp *kmsg.OffsetCommitResponse
	staged
}

// staged are offsets that are about to be written.
type staged struct {
	changes []change
	records []Record // one for each
	bytes   []byte   // of the last records
}

// reset forgets them, and makes room for n.
func (s *staged) reset(n int) {
	s.changes, s.records, s.bytes = slices.Grow(s.changes[:0], n), slices.Grow(s.records[:0], n), s.bytes[:0]
}

// How many tasks are kept to be used again, and what each may hold.
const (
	fewTasks   = 512
	fewOffsets = 64
	fewBytes   = 16 << 10
)

func (t *commitTask) apply(from, to int, code protocol.Code) {
	for i := from; i < to; i++ {
		t.changes[i].apply(code)
		*t.changes[i].code = int16(storeError(code))
	}
}

func (t *commitTask) answer() {
	c := t.g.c
	t.g.forgetIfBlank()
	c.reply(t.tok, t.resp)
	if len(c.commits) < fewTasks && cap(t.changes) <= fewOffsets && cap(t.bytes) <= fewBytes {
		t.g, t.resp = nil, nil
		clear(t.changes)
		c.commits.Put(t)
	}
}

// resolveCommits makes the partitions of the answer, and counts those without an error.
func (c *Coordinator) resolveCommits(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) (valid int) {
	resp.Topics = slices.Grow(resp.Topics[:0], len(req.Topics))[:len(req.Topics)]
	for i := range req.Topics {
		valid += c.resolveCommit(req, &req.Topics[i], &resp.Topics[i])
	}
	return valid
}

// stage appends the changes and records of the partitions that have no error yet.
func (g *group) stage(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, txn *coord.Txn, s *staged) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &req.Topics[i].Partitions[j]
			if t.Partitions[j].ErrorCode != 0 {
				continue
			}
			if p.Metadata != nil && utf16Len(*p.Metadata) > g.c.o.OffsetMetadataMax {
				t.Partitions[j].ErrorCode = int16(protocol.OffsetMetadataTooLarge)
				continue
			}
			to := g.c.newCommit(req, p)
			to.topicID = t.TopicID
			var ch change
			if txn == nil {
				ch = g.offsets.reserve(t.Topic, p.Partition, false)
			} else {
				ch = g.offsets.suspend(t.Topic, p.Partition, txn.Producer, to)
			}
			ch.commit, ch.code = to, &t.Partitions[j].ErrorCode
			s.changes = append(s.changes, ch)
			s.records = append(s.records, s.record(g.name, ch.topic, ch.partition, &ch.commit))
		}
	}
}

// resolveCommit fills one topic of the answer with the errors that the topic itself
// gives, and counts the partitions without one.
func (c *Coordinator) resolveCommit(req *kmsg.OffsetCommitRequest,
	t *kmsg.OffsetCommitRequestTopic, to *kmsg.OffsetCommitResponseTopic) (valid int) {
	to.Topic, to.TopicID = t.Topic, t.TopicID
	var partitions int32
	known, unknown := false, protocol.UnknownTopicOrPartition
	if req.Version >= commitByID {
		to.Topic, partitions, known = c.o.Topics.ByID(t.TopicID)
		unknown = protocol.UnknownTopicId
	} else {
		to.TopicID, partitions, known = c.o.Topics.ByName(t.Topic)
	}
	to.Partitions = slices.Grow(to.Partitions[:0], len(t.Partitions))[:len(t.Partitions)]
	for i := range t.Partitions {
		p := &t.Partitions[i]
		code := protocol.None
		switch {
		case !known:
			code = unknown
		case p.Partition < 0 || p.Partition >= partitions:
			code = protocol.UnknownTopicOrPartition
		}
		if code == protocol.None {
			valid++
		}
		to.Partitions[i].Partition, to.Partitions[i].ErrorCode = p.Partition, int16(code)
	}
	return valid
}

// utf16Len is the length as Java counts it.
func utf16Len(s string) int {
	n := utf8.RuneCountInString(s)
	for _, r := range s {
		if r >= 0x10000 {
			n++
		}
	}
	return n
}

// failCommit puts a code on all partitions that have none.
func failCommit(resp *kmsg.OffsetCommitResponse, code protocol.Code) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			if p := &resp.Topics[i].Partitions[j]; p.ErrorCode == 0 {
				p.ErrorCode = int16(code)
			}
		}
	}
}

func (c *Coordinator) newCommit(req *kmsg.OffsetCommitRequest,
	p *kmsg.OffsetCommitRequestTopicPartition) commit {
	to := commit{offset: p.Offset, at: c.now.Wall, deadline: -1, epoch: p.LeaderEpoch}
	if p.Metadata != nil {
		to.metadata = strings.Clone(*p.Metadata)
	}
	if req.RetentionTimeMillis >= 0 {
		to.deadline = c.now.Wall + clock.Millis(req.RetentionTimeMillis).Milliseconds()
	}
	return to
}

// committing finds the group that a commit is for. One that only stores offsets is made
// by its first commit.
func (c *Coordinator) committing(req *kmsg.OffsetCommitRequest) (*group, protocol.Code) {
	p, g, code := c.find(req.Group)
	if code != protocol.None {
		return nil, code
	}
	if g == nil {
		switch {
		case req.Generation < 0:
			return c.newGroup(p, req.Group), protocol.None
		case req.Version >= commitSaysNoGroup:
			return nil, protocol.GroupIdNotFound
		}
		return nil, protocol.IllegalGeneration
	}
	if g.other != nil {
		return g, g.other.mayCommit(Commits{req.Version, req.MemberID, req.Generation, c.committed(req)})
	}
	if req.Generation < 0 && g.state == Empty {
		return g, protocol.None // an administrator, or a consumer that manages itself
	}
	if req.Generation < 0 && req.MemberID == "" && req.InstanceID == nil {
		return nil, protocol.UnknownMemberId
	}
	if _, code := g.check(req.MemberID, req.InstanceID); code != protocol.None {
		return nil, code
	}
	switch {
	case req.Generation != g.generation:
		return nil, protocol.IllegalGeneration
	case g.state == CompletingRebalance:
		return nil, protocol.RebalanceInProgress
	}
	return g, protocol.None
}

// committed are the partitions that a commit is for.
func (c *Coordinator) committed(req *kmsg.OffsetCommitRequest) iter.Seq2[protocol.TopicID, int32] {
	return func(yield func(protocol.TopicID, int32) bool) {
		for i := range req.Topics {
			id := protocol.TopicID(req.Topics[i].TopicID)
			if req.Version < commitByID {
				id, _, _ = c.o.Topics.ByName(req.Topics[i].Topic)
			}
			for j := range req.Topics[i].Partitions {
				if !yield(id, req.Topics[i].Partitions[j].Partition) {
					return
				}
			}
		}
	}
}

// forgetIfBlank drops a group of which nothing was ever stored.
func (g *group) forgetIfBlank() {
	if !g.dead && g.other == nil && g.state == Empty && !g.recorded() && g.offsets.none() && len(g.pending) == 0 {
		g.home.remove(g)
	}
}

package group

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

// txnKnowsLoading is the first version of TxnOffsetCommit with COORDINATOR_LOAD_IN_PROGRESS.
const txnKnowsLoading = 2

// CommitInTxn answers TxnOffsetCommit when the offsets are durable: all in one batch that is part of
// the transaction. They are pending until Marker ends that.
func (c *Coordinator) CommitInTxn(now clock.Now, tok Token, txn coord.Txn, req *kmsg.TxnOffsetCommitRequest,
	out *Effects) {
	c.begin(now, out)
	plain := ofTxn(req)
	resp := plain.ResponseKind().(*kmsg.OffsetCommitResponse)
	valid := c.resolveCommits(plain, resp)
	showRepeats := func() {}
	if valid > fewOffsets {
		showRepeats = hideRepeats(resp)
	}
	answer := func() {
		showRepeats()
		c.reply(tok, inTxn(req, resp))
	}
	if valid == 0 {
		answer()
		return
	}
	g, code := c.committingInTxn(plain)
	if code == protocol.None && !g.spareCommit(plain, resp, true) {
		code = noMemory(false)
		g.forgetIfBlank()
	}
	if code == protocol.CoordinatorLoadInProgress && req.Version < txnKnowsLoading {
		code = protocol.CoordinatorNotAvailable
	}
	if code != protocol.None {
		failCommit(resp, code)
		answer()
		return
	}
	var s staged
	s.reset(valid)
	g.stage(plain, resp, &txn, &s)
	changes, records := s.changes, s.records
	if len(records) == 0 {
		g.forgetIfBlank()
		answer()
		return
	}
	c.append(g.home, records, func(code protocol.Code) {
		for i := range changes {
			changes[i].settle(g.name, code)
			*changes[i].code = int16(storeError(code))
		}
		g.forgetIfBlank()
		answer()
	})
	c.out.Appends[len(c.out.Appends)-1].Txn = txn
}

// hideRepeats leaves only the last entry of each partition without a code: every pending offset is compared with all
// others of its partition. show gives the earlier ones the code that the last has come to.
func hideRepeats(resp *kmsg.OffsetCommitResponse) (show func()) {
	last, earlier := map[place]*int16{}, map[*int16]place{}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if code, at := &t.Partitions[j].ErrorCode, (place{t.Topic, t.Partitions[j].Partition}); *code == 0 {
				if was := last[at]; was != nil {
					*was, earlier[was] = int16(protocol.InvalidRequest), at
				}
				last[at] = code
			}
		}
	}
	return func() {
		for code, at := range earlier {
			*code = *last[at]
		}
	}
}

// ofTxn is the request as an OffsetCommit, which has the same rules but for who may.
func ofTxn(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	to := kmsg.NewPtrOffsetCommitRequest()
	to.Version, to.Group = commitSaysNoGroup, req.Group
	to.Generation, to.MemberID, to.InstanceID = req.Generation, req.MemberID, req.InstanceID
	to.Topics = make([]kmsg.OffsetCommitRequestTopic, len(req.Topics))
	for i := range req.Topics {
		t := &to.Topics[i]
		t.Topic = strings.Clone(req.Topics[i].Topic) // pending offsets keep it
		t.Partitions = make([]kmsg.OffsetCommitRequestTopicPartition, len(req.Topics[i].Partitions))
		for j, p := range req.Topics[i].Partitions {
			t.Partitions[j] = kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			}
		}
	}
	return to
}

// inTxn is an answer to OffsetCommit in the form of the request.
func inTxn(req *kmsg.TxnOffsetCommitRequest, from *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	resp.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(from.Topics))
	for i := range from.Topics {
		t := &resp.Topics[i]
		t.Topic = from.Topics[i].Topic
		t.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(from.Topics[i].Partitions))
		for j, p := range from.Topics[i].Partitions {
			t.Partitions[j] = kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode}
		}
	}
	return resp
}

// committingInTxn finds the group that offsets of a transaction are for. Producers of old clients do not
// say which member they commit for: they are fenced by their epoch alone.
func (c *Coordinator) committingInTxn(req *kmsg.OffsetCommitRequest) (*group, protocol.Code) {
	if req.Group == "" {
		return nil, protocol.InvalidGroupId
	}
	p, g, code := c.find(req.Group)
	unfenced := req.Generation < 0 && req.MemberID == "" && req.InstanceID == nil
	switch {
	case code != protocol.None:
		return nil, code
	case g == nil && req.Generation >= 0:
		return nil, protocol.IllegalGeneration
	case g == nil:
		return c.newGroup(p, req.Group), protocol.None
	case !g.noOffsets() && (unfenced || req.Generation < 0 && g.isEmpty()):
		return g, protocol.None
	case g.other != nil:
		code = g.other.mayCommit(Commits{req.Version, req.MemberID, req.Generation, c.committed(req)})
		if code == protocol.StaleMemberEpoch {
			code = protocol.IllegalGeneration
		}
		return g, code
	}
	if _, code = g.check(req.MemberID, req.InstanceID); code == protocol.None && req.Generation != g.generation {
		code = protocol.IllegalGeneration
	}
	return g, code
}

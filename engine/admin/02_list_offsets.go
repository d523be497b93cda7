package admin

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/replication"
	"millrace/segment"
)

// Timestamps of ListOffsets that are not times.
const (
	tsLatest        = -1
	tsEarliest      = -2
	MaxTime         = -3 // the record with the greatest time (KIP-734)
	tsEarliestLocal = -4 // KIP-405
	tsLatestTiered  = -5 // KIP-1005
	tsPendingUpload = -6 // KIP-1023
)

// timestampSince is the first version that knows each of them.
var timestampSince = map[int64]int16{
	tsLatest: 1, tsEarliest: 1, MaxTime: 7, tsEarliestLocal: 8, tsLatestTiered: 9, tsPendingUpload: 11,
}

func knowsTimestamp(version int16, ts int64) bool {
	since, known := timestampSince[ts]
	return known && version >= since
}

// ListOffsets finds offsets: the ends, or the first record from a time on.
func (k *Cluster) ListOffsets(rq *request.Request, req *kmsg.ListOffsetsRequest) {
	resp := kmsg.NewPtrListOffsetsResponse()
	dups := duplicates(req)
	var all []PartitionWork
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		t, rt := &req.Topics[i], &resp.Topics[i]
		rt.Topic = t.Topic
		rt.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(t.Partitions))
		top := k.core.Image().Topic(t.Topic)
		for j := range t.Partitions {
			p, named := &t.Partitions[j], namedPartition{t.Topic, t.Partitions[j].Partition}
			if dups[named] == answered {
				continue
			}
			rt.Partitions = append(rt.Partitions, kmsg.NewListOffsetsResponseTopicPartition())
			rp := &rt.Partitions[len(rt.Partitions)-1]
			rp.Partition = p.Partition
			switch {
			case dups[named] > 1:
				dups[named] = answered
				rp.ErrorCode = int16(protocol.InvalidRequest)
			case p.Timestamp < 0 && !knowsTimestamp(rq.Version, p.Timestamp):
				rp.ErrorCode = int16(protocol.UnsupportedVersion)
			case !has(top, p.Partition):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			default:
				all = append(all, on(top, p.Partition, &rp.ErrorCode, func(part Partition, ok func()) {
					listOffset(part, p, req, rp, ok)
				}))
			}
		}
	}
	k.core.OnPartitions(all, func() { rq.Answer(resp) })
}

// answered instead of a count: a partition that was named twice is refused once.
const answered = -1

type namedPartition struct {
	topic string
	index int32
}

func duplicates(req *kmsg.ListOffsetsRequest) map[namedPartition]int {
	seen := make(map[namedPartition]int)
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			seen[namedPartition{t.Topic, t.Partitions[j].Partition}]++
		}
	}
	return seen
}

// listOffset answers one partition; ok is called when rp is filled.
func listOffset(part Partition, want *kmsg.ListOffsetsRequestTopicPartition, req *kmsg.ListOffsetsRequest,
	rp *kmsg.ListOffsetsResponseTopicPartition, ok func()) {
	code := cmp.Or(replication.Fence(want.CurrentLeaderEpoch, part.Epoch()), part.Fault())
	if want.Timestamp != tsEarliest && want.Timestamp != tsEarliestLocal {
		code = cmp.Or(code, part.Latest())
	}
	if code == protocol.OffsetNotAvailable && req.Version < 5 {
		code = protocol.LeaderNotAvailable
	}
	if code != protocol.None {
		rp.ErrorCode = int16(code)
		ok()
		return
	}
	m := part.Log().Marks()
	limit := m.High
	if req.IsolationLevel == 1 {
		limit = m.LastStable
	}
	switch want.Timestamp {
	case tsLatest:
		rp.Offset, rp.LeaderEpoch = limit, epochAt(part, limit)
	case tsEarliest, tsEarliestLocal:
		rp.Offset, rp.LeaderEpoch = m.Start, epochAt(part, m.Start)
	case tsLatestTiered, tsPendingUpload: // nothing is tiered
	default:
		part.Find(want.Timestamp, func(r segment.Result) {
			rp.ErrorCode = int16(r.Code)
			if r.Code == protocol.None && r.Offset >= 0 && r.Offset < limit {
				rp.Offset, rp.Timestamp, rp.LeaderEpoch = r.Offset, r.Time, r.Epoch
			}
			ok()
		})
		return
	}
	ok()
}

// epochAt is the leader epoch of the record at offset, or of the next one to come.
func epochAt(p Partition, offset int64) int32 {
	if e := p.Log().Epochs().At(offset); e >= 0 && offset < p.Log().Marks().End {
		return e
	}
	return p.Epoch()
}

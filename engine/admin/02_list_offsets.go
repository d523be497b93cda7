package admin

import (
	"cmp"
	"slices"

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
		all = slices.Grow(all, len(t.Partitions))
		for j := range t.Partitions {
			p, named := &t.Partitions[j], namedPartition{t.Topic, t.Partitions[j].Partition}
			refused, twice := dups[named]
			if refused {
				continue
			}
			rt.Partitions = append(rt.Partitions, kmsg.NewListOffsetsResponseTopicPartition())
			rp := &rt.Partitions[len(rt.Partitions)-1]
			rp.Partition = p.Partition
			switch {
			case twice:
				dups[named] = true
				rp.ErrorCode = int16(protocol.InvalidRequest)
			case p.Timestamp < 0 && !knowsTimestamp(rq.Version, p.Timestamp):
				rp.ErrorCode = int16(protocol.UnsupportedVersion)
			case !top.Has(p.Partition):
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

type namedPartition struct {
	topic string
	index int32
}

// duplicates are the partitions that a request names more than once, and whether they were refused already.
func duplicates(req *kmsg.ListOffsetsRequest) map[namedPartition]bool {
	named := make(map[string][]int32, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		all := slices.Grow(named[t.Topic], len(t.Partitions))
		for j := range t.Partitions {
			all = append(all, t.Partitions[j].Partition)
		}
		named[t.Topic] = all
	}
	dups := make(map[namedPartition]bool)
	for topic, all := range named {
		slices.Sort(all)
		for i := 1; i < len(all); i++ {
			if all[i] == all[i-1] {
				dups[namedPartition{topic, all[i]}] = false
			}
		}
	}
	return dups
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
	limit := readable(m, req)
	switch want.Timestamp {
	case tsLatest:
		rp.Offset, rp.LeaderEpoch = limit, epochAt(part, limit)
	case tsEarliest, tsEarliestLocal:
		rp.Offset, rp.LeaderEpoch = m.Start, epochAt(part, m.Start)
	case tsLatestTiered, tsPendingUpload: // nothing is tiered
	default:
		part.Find(want.Timestamp, func(r segment.Result) {
			rp.ErrorCode = int16(r.Code)
			if r.Code == protocol.None && want.Timestamp == MaxTime {
				limit = readable(part.Log().Marks(), req)
			}
			if r.Code == protocol.None && r.Offset >= 0 && r.Offset < limit {
				rp.Offset, rp.Timestamp, rp.LeaderEpoch = r.Offset, r.Time, r.Epoch
			}
			ok()
		})
		return
	}
	ok()
}

// readable is where a log ends for a request's isolation level.
func readable(m segment.Marks, req *kmsg.ListOffsetsRequest) int64 {
	if req.IsolationLevel == 1 {
		return m.LastStable
	}
	return m.High
}

// epochAt is the leader epoch of the record at offset, or of the next one to come.
func epochAt(p Partition, offset int64) int32 {
	if e := p.Log().Epochs().At(offset); e >= 0 && offset < p.Log().Marks().End {
		return e
	}
	return p.Epoch()
}

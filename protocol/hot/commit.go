package hot

import (
	"slices"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// CommitMax is the longest body that CommitRequest takes. No string or list of it can exceed a limit of the protocol.
const CommitMax = 2 << 10

// Versions of OffsetCommit that changed its fields.
const (
	commitNoRetention = 5
	commitLeaderEpoch = 6
	commitInstance    = 7
	commitByID        = 10
)

// CommitRequest is an OffsetCommit, versions 2 to 10, that is decoded into the memory of the one before. Its strings
// lie in the body. Unknown tags are skipped.
type CommitRequest struct {
	kmsg.OffsetCommitRequest
	texts []string // what nullable strings point to
}

// Parse reads a body of CommitMax bytes at most. It allocates only for more than earlier ones had.
func (q *CommitRequest) Parse(version int16, body []byte) error {
	if len(body) > CommitMax {
		return ErrMalformed
	}
	r, flexible := reader{b: body}, protocol.OffsetCommit.IsFlexible(version)
	q.texts = q.texts[:0]
	q.Version, q.InstanceID, q.RetentionTimeMillis = version, nil, -1
	q.Group, q.Generation, q.MemberID = view(r.string(flexible)), r.int32(), view(r.string(flexible))
	if version >= commitInstance {
		q.InstanceID = q.nullable(r.nullableString(flexible))
	}
	if version < commitNoRetention {
		q.RetentionTimeMillis = r.int64()
	}
	n := r.count(flexible, 3)
	q.Topics = slices.Grow(q.Topics[:0], n)[:n]
	for i := range q.Topics {
		q.topic(&r, flexible, &q.Topics[i])
	}
	if flexible {
		r.skipTags()
	}
	if r.bad {
		return ErrMalformed
	}
	return nil
}

func (q *CommitRequest) topic(r *reader, flexible bool, t *kmsg.OffsetCommitRequestTopic) {
	if q.Version >= commitByID {
		t.Topic, t.TopicID = "", r.id()
	} else {
		t.Topic, t.TopicID = view(r.string(flexible)), protocol.TopicID{}
	}
	n := r.count(flexible, 14)
	t.Partitions = slices.Grow(t.Partitions[:0], n)[:n]
	for i := range t.Partitions {
		p := &t.Partitions[i]
		p.Partition, p.Offset, p.Timestamp, p.LeaderEpoch = r.int32(), r.int64(), -1, -1
		if q.Version >= commitLeaderEpoch {
			p.LeaderEpoch = r.int32()
		}
		p.Metadata = q.nullable(r.nullableString(flexible))
		if flexible {
			r.skipTags()
		}
	}
	if flexible {
		r.skipTags()
	}
}

func (q *CommitRequest) nullable(b []byte) *string {
	if b == nil {
		return nil
	}
	q.texts = append(q.texts, view(b))
	return &q.texts[len(q.texts)-1]
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

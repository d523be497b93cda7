// Package browse finds records of a topic for somebody to look at, within bounds that no topic can stretch: it runs
// in the broker's process.
//
// Not its job: transactions (it reads uncommitted), and what the bytes mean.
package browse

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/internal/cli"
	"millrace/protocol/batch"
)

// The bounds of one run.
const (
	timeMax    = 5 * time.Second
	bytesMax   = 64 << 20 // looked at and inflated
	batchMax   = 16 << 20 // inflated
	firstBytes = 1 << 20  // of the first step backwards
	keptMax    = 16 << 20 // bytes of the result
	headersMax = 1000     // of a record: each costs far more here than in its batch
	searched   = 100_000  // of the newest records, by a filter
)

// Scan is a search and its result.
type Scan struct {
	Topic     string
	Partition int    // −1: all
	From      string // as --offset of millrace topic consume; "": the newest
	Most      int
	Match     func(*kgo.Record) bool // nil: all

	Records     []*kgo.Record // the newest first, or with From the oldest
	Seen, Bytes int
	Stopped     string // what was left out and why, as a sentence

	next       map[int32]int64
	again      map[int32]bool // the last run did not get through
	kept, left int
}

// pass is the reading of one partition.
type pass struct {
	cli.Span       // From: records below are not wanted. End: nor batches from there on
	wanted   int   // so many more records
	lowest   int64 // offset of the batches that were read
}

// Next is the offset behind what was read of Partition; 0: nothing was.
func (s *Scan) Next() int64 { return s.next[int32(s.Partition)] }

// Run reads through a client with these options. Another run adds what has come since.
func (s *Scan) Run(ctx context.Context, client []kgo.Opt) error {
	ctx, cancel := context.WithTimeout(ctx, timeMax)
	defer cancel()
	// Fetch names its topic up to that version.
	cl, err := kgo.NewClient(append(client, kgo.MaxVersions(kversion.V2_8_0()), kgo.BrokerMaxReadBytes(2*batchMax),
		kgo.FetchMaxBytes(batchMax), kgo.RequestRetries(1))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	spans, err := cli.Spans(ctx, cl, s.Topic, s.Partition, cmp.Or(s.From, "start"))
	shrunk := func(p cli.Span) bool { return p.Leader >= 0 && p.End < s.next[p.Partition] }
	if s.next == nil || err != nil || slices.ContainsFunc(spans, shrunk) { // it may be another topic of that name
		s.next, s.again, s.Records, s.kept = map[int32]int64{}, map[int32]bool{}, nil, 0
	}
	if err != nil {
		return err
	}
	s.left, s.Stopped = bytesMax, ""
	spans = slices.DeleteFunc(spans, func(p cli.Span) bool {
		return p.Leader >= 0 && max(p.From, s.next[p.Partition]) >= p.End
	})
	older, failed := false, 0
	var why string // of the first that failed
	for i, p := range spans {
		p.From = max(p.From, s.next[p.Partition])
		if first := p.End - int64(max(searched/len(spans), 1)); s.From == "" && s.Match != nil && first > p.From {
			p.From, s.Stopped = first, "Only the newest were searched: say from where to search older ones."
		} else if first = p.End - 2*int64(s.Most); s.From == "" && s.Match == nil && first > p.From {
			p.From, older = first, true // every other one may be a transaction's marker
		}
		next := s.next[p.Partition]
		err := s.partition(ctx, cl, p, len(spans))
		// The newest were read first, so the next run has a hole to fill. But not again and again: it may be too large.
		again := s.From == "" && (err != nil || s.left <= 0) && !s.again[p.Partition]
		if s.again[p.Partition] = again; again {
			s.next[p.Partition] = next
		}
		if s.left <= 0 || ctx.Err() != nil {
			s.Stopped = fmt.Sprintf("A limit of bytes or time ended the search after %d of %d partitions: "+
				"choose a partition, or where to begin.", i, len(spans))
			break
		} else if err != nil {
			why = cmp.Or(why, fmt.Sprintf("Partition %d is left out: %v. ", p.Partition, err))
			failed++
		}
	}
	if s.trim(); older && len(s.Records) < s.Most && s.Stopped == "" { // compacted, for example
		s.Stopped = "Only the newest offsets were read: say from where to read older ones."
	}
	if failed > 1 {
		why += fmt.Sprintf("In all, %d are. ", failed)
	}
	s.Stopped = strings.TrimSpace(why + s.Stopped)
	return nil
}

// partition reads one of so many. The newest are read backwards, in steps that grow, so that a limit leaves out older
// ones. With many partitions a step costs more than its bytes: the first is longer once records are known to be small.
func (s *Scan) partition(ctx context.Context, cl *kgo.Client, span cli.Span, among int) error {
	if span.Leader < 0 {
		return kerr.LeaderNotAvailable
	}
	p := &pass{Span: span, wanted: s.Most}
	if s.From != "" {
		return s.read(ctx, cl, p, p.From)
	}
	first := max(min(among, firstBytes*s.Seen/max(s.Bytes, 1)), 1)
	for step := int64(first); p.From < p.End && p.wanted > 0 && s.left > 0; step *= 4 {
		p.lowest = max(p.End-step, p.From)
		if err := s.read(ctx, cl, p, p.lowest); err != nil {
			return err
		}
		p.End = p.lowest
	}
	return nil
}

// read goes forward from the batch that has an offset.
func (s *Scan) read(ctx context.Context, cl *kgo.Client, p *pass, at int64) error {
	for piece := int32(32 << 10); at < p.End && s.wants(p); piece = min(2*piece, 1<<20) {
		data, err := fetch(ctx, cl.Broker(int(p.Leader)), s.Topic, p.Partition, at, piece)
		if err != nil {
			return err
		}
		before := at
		for at < p.End && s.wants(p) {
			v, _, err := batch.Next(data)
			if err != nil { // the end, or a batch that was cut
				break
			} else if v.BaseOffset() >= p.End { // what lay before it is compacted
				return nil
			}
			data, s.left, s.Bytes = data[len(v):], s.left-len(v), s.Bytes+len(v)
			at, p.lowest = max(at, s.batch(ctx, v, p)), min(p.lowest, v.BaseOffset())
			s.next[p.Partition] = max(s.next[p.Partition], at)
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		if at == before {
			break
		}
	}
	return nil
}

// wants says whether to read on. A step backwards is read to its end, where its newest are.
func (s *Scan) wants(p *pass) bool { return s.left > 0 && (p.wanted > 0 || s.From == "") }

func fetch(ctx context.Context, b *kgo.Broker, topic string, partition int32, at int64, most int32) ([]byte, error) {
	req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = partition, at, most
	req.ReplicaID, req.MaxBytes = -1, most
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	got := &resp.Topics[0].Partitions[0]
	return got.RecordBatches, kerr.ErrorForCode(got.ErrorCode)
}

// batch keeps the records that match, and gives the offset to go on from.
func (s *Scan) batch(ctx context.Context, v batch.View, p *pass) int64 {
	if v.IsControl() {
		return v.NextOffset()
	}
	plain, err := v.Inflate(nil, batchMax)
	if err != nil {
		s.left -= batchMax
		s.Stopped = fmt.Sprintf("The batch at %d/%d is left out: %v.", p.Partition, v.BaseOffset(), err)
		return v.NextOffset()
	}
	s.left -= max(len(plain)-len(v), 0)
	for it := v.Records(plain); it.Next(); {
		in := &it.Record
		if in.Offset < p.From {
			continue
		} else if !s.wants(p) || ctx.Err() != nil {
			return in.Offset
		}
		r := &kgo.Record{Topic: s.Topic, Partition: p.Partition, Offset: in.Offset,
			Timestamp: time.UnixMilli(in.Timestamp), Key: bytes.Clone(in.Key), Value: bytes.Clone(in.Value)}
		if in.HeaderCount() > headersMax {
			s.Stopped = fmt.Sprintf("The %d headers of %d/%d are left out.", in.HeaderCount(), p.Partition, in.Offset)
		} else {
			for _, h := range in.Headers(nil) {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(h.Key), Value: bytes.Clone(h.Value)})
			}
		}
		if s.Seen++; s.Match == nil || s.Match(r) {
			s.keep(r)
			p.wanted--
		}
	}
	return v.NextOffset()
}

func weight(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += 64 + len(h.Key) + len(h.Value)
	}
	return n
}

func (s *Scan) keep(r *kgo.Record) {
	s.Records, s.kept = append(s.Records, r), s.kept+weight(r)
	if s.From != "" && s.kept > keptMax {
		s.left = 0 // so that Next skips nothing
	} else if len(s.Records) > 2*s.Most || s.kept > 2*keptMax {
		s.trim()
	}
}

// trim orders the records, by time where they are of several partitions, and drops those that were read twice
// or are too many.
func (s *Scan) trim() {
	slices.SortFunc(s.Records, func(a, b *kgo.Record) int {
		if s.From == "" {
			a, b = b, a
		}
		if s.Partition >= 0 {
			return cmp.Compare(a.Offset, b.Offset)
		}
		return cmp.Or(a.Timestamp.Compare(b.Timestamp), cmp.Compare(a.Offset, b.Offset),
			cmp.Compare(a.Partition, b.Partition))
	})
	s.Records = slices.CompactFunc(s.Records, func(a, b *kgo.Record) bool {
		return a.Partition == b.Partition && a.Offset == b.Offset
	})
	n, most := 0, min(len(s.Records), s.Most)
	for s.kept = 0; n < most && s.kept <= keptMax; n++ {
		s.kept += weight(s.Records[n])
	}
	if s.Records = slices.Delete(s.Records, n, len(s.Records)); n < most {
		s.Stopped = "More of this size do not fit."
	}
}

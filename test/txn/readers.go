package main

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// reader makes a client that reads places from their starts, markers included.
func (t *trial) reader(places []checker.Place) *kgo.Client {
	at := map[string]map[int32]kgo.Offset{}
	for _, p := range places {
		if at[p.Topic] == nil {
			at[p.Topic] = map[int32]kgo.Offset{}
		}
		at[p.Topic][p.Partition] = kgo.NewOffset().At(0)
	}
	level := kgo.ReadCommitted()
	if t.uncommitted {
		level = kgo.ReadUncommitted()
	}
	return traffic.Dial(t.addr, kgo.ConsumePartitions(at), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(100*time.Millisecond))
}

// follower reads all the time, over all restarts.
type follower struct {
	cl   *kgo.Client
	to   chan map[checker.Place]int64 // where it may end
	done chan logs
}

func (t *trial) follow(places []checker.Place) *follower {
	f := &follower{t.reader(places), make(chan map[checker.Place]int64, 1), make(chan logs, 1)}
	go func() {
		read, next := logs{}, map[checker.Place]int64{}
		var ends map[checker.Place]int64
		for ends == nil || !reached(next, ends) {
			wait, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
			fetches := f.cl.PollFetches(wait)
			cancel()
			if fetches.IsClientClosed() {
				break
			}
			fetches.EachRecord(func(r *kgo.Record) { read.take(next, r) })
			select {
			case ends = <-f.to:
			default:
			}
		}
		f.done <- read
	}()
	return f
}

func (l logs) take(next map[checker.Place]int64, r *kgo.Record) {
	p := checker.Place{Topic: r.Topic, Partition: r.Partition}
	next[p] = r.Offset + 1
	if !r.Attrs.IsControl() {
		l[p] = append(l[p], entry{r.Offset, string(r.Value)})
	}
}

func reached(next, ends map[checker.Place]int64) bool {
	for p, end := range ends {
		if next[p] < end {
			return false
		}
	}
	return true
}

// finish lets it read up to ends.
func (f *follower) finish(ends map[checker.Place]int64) (logs, error) {
	defer f.cl.Close()
	f.to <- maps.Clone(ends)
	select {
	case read := <-f.done:
		return read, nil
	case <-time.After(time.Minute):
		return nil, fmt.Errorf("txn: a reader did not get to the ends %v", ends)
	}
}

// ends are the last stable offsets, or the high watermarks.
func (t *trial) ends(ctx context.Context, cl *kgo.Client, places []checker.Place, level int8) (
	map[checker.Place]int64, error) {
	out := map[checker.Place]int64{}
	for _, p := range places {
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.Timestamp = p.Partition, -1
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID, req.IsolationLevel = -1, level
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		answer := resp.Topics[0].Partitions[0]
		if answer.ErrorCode != 0 {
			return nil, fmt.Errorf("txn: ListOffsets: code %d", answer.ErrorCode)
		}
		out[p] = answer.Offset
	}
	return out, nil
}

// grace is what a transaction may take beyond its timeout until it is aborted: coordinators look every 10 s.
const grace = 10 * time.Second

// watch finds last stable offsets that stay where they are while there is more (T4).
func (t *trial) watch(ctx context.Context, places []checker.Place) {
	cl := traffic.Dial(t.addr)
	defer cl.Close()
	type stay struct {
		at    int64
		since time.Duration
		told  bool
	}
	stays := map[checker.Place]stay{}
	_ = traffic.Every(ctx, 250*time.Millisecond, func() error {
		limit, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		highs, err := t.ends(limit, cl, places, 0)
		if err != nil {
			return nil // it is down
		}
		stables, err := t.ends(limit, cl, places, 1)
		if err != nil {
			return nil
		}
		up := t.up()
		for p, stable := range stables {
			s := stays[p]
			if stable >= highs[p] || stable != s.at {
				stays[p] = stay{at: stable, since: up}
				continue
			}
			if held := up - s.since; held > timeout+grace+t.slack && !s.told {
				t.finding("held up: the last stable offset of %s/%d is %d since %s, its end is %d",
					p.Topic, p.Partition, stable, held.Round(time.Second), highs[p])
				s.told = true
				stays[p] = s
			}
		}
		return nil
	})
}

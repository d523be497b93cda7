package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A replica has a key and an open transaction. While it is away, compaction removes the tombstone and the marker.
func TestReplicaOutstaysTombstones(t *testing.T) {
	c, ctx := planTrio(t), within(t, 3*time.Minute)
	c.Settings["log.cleaner.backoff.ms"], c.Settings["transaction.state.log.num.partitions"] = "100", "1"
	must(t, c.start().Create(ctx, "table", 1, "cleanup.policy", "compact", "delete.retention.ms", "0",
		"segment.ms", "100", "min.cleanable.dirty.ratio", "0"))
	first := func() (preferred, leader int32) {
		m, err := c.Nodes[0].Metadata()
		must(t, err)
		for _, topic := range m.Topics {
			if p := topic.Partitions[0]; *topic.Topic == "table" {
				return p.Replicas[0], p.Leader
			}
		}
		return -1, -1
	}
	id, _ := first()
	away, other := c.Nodes[id-1], c.Nodes[id%3]
	w := dialled(t, other.Addr, kgo.TransactionalID("w"), kgo.MetadataMinAge(50*time.Millisecond))
	begin := func(key string, value []byte) {
		must(t, w.BeginTransaction())
		must(t, w.ProduceSync(ctx, &kgo.Record{Topic: "table", Key: []byte(key), Value: value}).FirstErr())
	}
	commit := func(key string, value []byte) {
		begin(key, value)
		must(t, w.EndTransaction(ctx, kgo.TryCommit))
	}
	commit("deleted", []byte{})
	begin("aborted", []byte{})
	_, err := away.Stop(time.Minute)
	must(t, err)
	must(t, w.EndTransaction(ctx, kgo.TryAbort))
	commit("deleted", nil)
	const purged = 6 // three records and their markers
	await(t, "a purge", func() bool {
		commit("filler", []byte{})
		return oldest(t, other.Addr)[0].Offset >= purged
	})
	c.start()
	await(t, "it leads again", func() bool { _, leader := first(); return away.Prefer() == nil && leader == id })
	for _, r := range oldest(t, away.Addr) {
		if !r.Attrs.IsControl() && string(r.Key) != "filler" {
			t.Errorf("%s is read at %d", r.Key, r.Offset)
		}
	}
	if !strings.Contains(away.Log(), "tombstones or markers") {
		t.Error("it does not say why it was emptied")
	}
}

// oldest is the first committed records of the table, with markers.
func oldest(t *testing.T, addr string) []*kgo.Record {
	r := dialled(t, addr, kgo.ConsumeTopics("table"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.MetadataMinAge(50*time.Millisecond))
	defer r.Close()
	got := r.PollFetches(within(t, 30*time.Second))
	must(t, got.Err())
	return got.Records()
}

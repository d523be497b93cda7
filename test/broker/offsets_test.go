package broker

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// commit commits one offset of a group without members.
func commit(t *testing.T, c *kgo.Client, group string, offset int64) {
	t.Helper()
	all := kadm.Offsets{}
	all.AddOffset("data", 0, offset, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(within(t, time.Minute), group, all); err != nil {
		t.Fatalf("commit of %s: %v", group, err)
	}
}

// committed is what the group committed, −1: nothing.
func committed(t *testing.T, c *kgo.Client, group string) int64 {
	t.Helper()
	all, err := kadm.NewClient(c).FetchOffsets(within(t, time.Minute), group)
	must(t, err)
	if o, there := all.Lookup("data", 0); there {
		return o.At
	}
	return -1
}

// alter sets a config of a topic.
func alter(t *testing.T, c *kgo.Client, topic, name, value string) {
	t.Helper()
	all, err := kadm.NewClient(c).AlterTopicConfigs(within(t, time.Minute), []kadm.AlterConfig{
		{Name: name, Value: &value}}, topic)
	if err != nil || all[0].Err != nil {
		t.Fatal(topic, err, all)
	}
}

// smallSegments makes a topic's segments smaller than a client may ask for.
func smallSegments(t *testing.T, c *kgo.Client, topic string) {
	t.Helper()
	alter(t, c, topic, "internal.segment.bytes", "20000")
}

// What groups committed last is there after compaction of __consumer_offsets and a kill,
// and what they deleted is not.
func TestCommittedOffsetsAreCompacted(t *testing.T) {
	args := append([]string{"--set", "offsets.topic.num.partitions=1",
		"--set", "log.cleaner.min.cleanable.ratio=0.01",
		"--set", "log.cleaner.delete.retention.ms=0"}, compactArgs...)
	p := Start(t, "", args...)
	byName := kgo.MaxVersions(kversion.V3_5_0())
	c := client(t, p, byName)
	createTopic(t, c, "data", 1, nil)
	commit(t, c, "g0", 7)
	smallSegments(t, c, "__consumer_offsets")
	rng := rand.New(rand.NewPCG(5, 6))
	want := map[string]int64{"g0": 7}
	rounds := 4
	if testing.Short() {
		rounds = 2
	}
	for round := range rounds {
		for range 800 {
			group := fmt.Sprint("g", rng.IntN(30))
			if rng.IntN(25) == 0 {
				if _, err := kadm.NewClient(c).DeleteGroups(within(t, time.Minute), group); err != nil {
					t.Fatal(err)
				}
				delete(want, group)
				continue
			}
			want[group] = rng.Int64N(1 << 40)
			commit(t, c, group, want[group])
		}
		runs := p.metric(t, "millrace_cleaner_runs_total")
		await(t, "compaction", func() bool {
			return logBytes(t, p, "__consumer_offsets") < 60_000 &&
				p.metric(t, "millrace_cleaner_runs_total") >= max(runs, 1)
		})
		p = p.Again(t, round%2 == 0, args...)
		c = client(t, p, byName)
		for i := range 30 {
			group := fmt.Sprint("g", i)
			offset, ok := want[group]
			if !ok {
				offset = -1
			}
			if got := committed(t, c, group); got != offset {
				t.Fatalf("round %d: %s is at %d, committed %d", round, group, got, offset)
			}
		}
	}
}

package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member holds records while their partition goes to another core. Its acknowledgements are taken there.
func TestShareGroupsMove(t *testing.T) {
	onEnginesAtOnce(t, func(t *testing.T, io string) {
		m := &mover{t: t, p: Start(t, "", "--cores", "2", "--set", "journal.count=2", "--io", io)}
		c := client(t, m.p, kgo.DefaultProduceTopic("t"))
		createTopic(t, c, "t", 1, nil)
		askUntil(t, m.p, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", // so that it begins at the first record
			Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t",
				Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}},
		}, func(r *kmsg.AlterShareGroupOffsetsResponse) bool { return r.ErrorCode == 0 })
		member := client(t, m.p, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(20*time.Millisecond),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if err := results.Error(); err != nil {
					t.Error("an acknowledgement is refused:", err)
				}
			}))
		ctx, at := within(t, time.Minute), m.cores("t")[0]
		for offset := range int64(20) {
			must(t, c.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr())
			var got []*kgo.Record
			for len(got) == 0 {
				f := member.PollFetches(ctx)
				must(t, f.Err())
				got = f.Records()
			}
			if len(got) != 1 || got[0].Offset != offset || got[0].DeliveryCount() != 1 {
				t.Fatalf("%d records for offset %d, the first: %d, delivery %d", len(got), offset, got[0].Offset,
					got[0].DeliveryCount())
			}
			at = 1 - at
			await(t, "it has moved", func() bool { return m.moveTo("t", 0, at) })
			got[0].Ack(kgo.AckAccept)
			must(t, member.FlushAcks(ctx))
		}
	})
}

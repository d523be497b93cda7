package broker

import (
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// seen says which faults of a compressed batch show without inflating it.
func seen(name string) bool {
	for _, s := range []string{"garbage", "nothing", "no records", "very many counted", "another codec's"} {
		if strings.HasSuffix(name, s) {
			return true
		}
	}
	return strings.HasSuffix(name, ": cut") && !strings.HasPrefix(name, "gzip")
}

// Batches with a right CRC and broken insides are refused as Kafka refuses them; by
// default all that are not compressed, and the compressed ones that show it. What is
// taken has right times and can be read. Where PEER_ADDR names a real Kafka, its answers
// are shown beside the expected ones.
func TestRecordsAreLookedAt(t *testing.T) {
	p := Start(t, "")
	c := client(t, p)
	createTopic(t, c, "plain", 1, nil)
	createTopic(t, c, "full", 1, map[string]string{"produce.validation": "full"})
	conn := p.Dial(t)
	now, taken := time.Now().UnixMilli(), 0
	for _, f := range forgeries(now) {
		got, _ := produce(t, conn, "full", 9, f.Batch.Bytes())
		if got != f.Want {
			t.Errorf("full: %s: %v, want %v", f.Name, got, f.Want)
		}
		if got == protocol.None {
			taken += int(f.Batch.Count)
		}
		plain := batch.Codec(f.Batch.Attributes&7) == batch.None
		got, _ = produce(t, conn, "plain", 9, f.Batch.Bytes())
		if got != f.Want && (plain || seen(f.Name) || got != protocol.None) {
			t.Errorf("plain: %s: %v, want %v", f.Name, got, f.Want)
		}
	}
	ctx := within(t, time.Minute)
	c = reader(t, p, "full")
	for read := 0; read < taken; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d of %d records read: %v", read, taken, err)
		}
		read += fetches.NumRecords()
	}
	comparePeer(t, now)
}

// comparePeer logs where a real Kafka answers otherwise.
func comparePeer(t *testing.T, now int64) {
	addr := os.Getenv("PEER_ADDR")
	if addr == "" {
		return
	}
	topic := "forged-" + time.Now().Format("150405")
	createTopic(t, dialled(t, addr), topic, 1, nil)
	conn := dial(t, addr)
	for _, f := range forgeries(now) {
		if got, _ := produce(t, conn, topic, 9, f.Batch.Bytes()); got != f.Want {
			t.Logf("%s: Kafka says %v, we %v", f.Name, got, f.Want)
		}
	}
}

// Times that a batch's header claims neither delete records nor hide them from searches.
func TestClaimedTimesAreNotBelieved(t *testing.T) {
	t.Parallel()
	p := Start(t, "", "--set", "log.retention.check.interval.ms=100")
	c := client(t, p)
	conn := p.Dial(t)
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		topic := "claims-" + codec.String()
		createTopic(t, c, topic, 1, map[string]string{"retention.ms": "86400000", "segment.ms": "100"})
		now := time.Now().UnixMilli()
		for i, lie := range []int64{0, -1, now - 48*hourMillis, now + 48*hourMillis} {
			b := forge(now+int64(i), plainRecord(0))
			b.Max = lie
			if code, _ := produce(t, conn, topic, 9, b.Compress(codec).Bytes()); code != protocol.None {
				t.Fatalf("%s: %v", topic, code)
			}
		}
		for i := range int64(4) {
			if got := offsetAt(t, conn, topic, now+i); got != i {
				t.Errorf("%s: the record of time +%d is %d", topic, i, got)
			}
		}
		if got := offsetAt(t, conn, topic, now+4); got != -1 {
			t.Errorf("%s: a record of later: %d", topic, got)
		}
	}
	// What is really old goes; by then the others have been looked at, too.
	createTopic(t, c, "old", 1, map[string]string{"retention.ms": "86400000", "segment.ms": "100"})
	old := time.Now().UnixMilli() - 48*hourMillis
	for deadline := time.Now().Add(time.Minute); offsetAt(t, conn, "old", -2) < 2; {
		produce(t, conn, "old", 9, forge(old, plainRecord(0)).Bytes())
		if time.Now().After(deadline) {
			t.Fatal("old records stay")
		}
	}
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		if got := offsetAt(t, conn, "claims-"+codec.String(), -2); got != 0 {
			t.Errorf("%s: begins at %d", codec, got)
		}
	}
}

// offsetAt asks ListOffsets for a time in ms, or for −1, −2 …
func offsetAt(t *testing.T, conn net.Conn, topic string, millis int64) int64 {
	t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 5, -1
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.CurrentLeaderEpoch, rp.Timestamp = -1, millis
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	p := exchange(t, conn, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		t.Fatalf("%s at %d: %v", topic, millis, protocol.Code(p.ErrorCode))
	}
	return p.Offset
}

// The time that a batch is given when it is compressed anew has been checked.
func TestRecompressedTimesAreChecked(t *testing.T) {
	t.Parallel()
	p := Start(t, "")
	createTopic(t, client(t, p), "t", 1, map[string]string{"compression.type": "lz4"})
	conn, now := p.Dial(t), time.Now().UnixMilli()
	for ahead, want := range map[int64]protocol.Code{1000: protocol.None, 48 * hourMillis: protocol.InvalidTimestamp} {
		late := plainRecord(1)
		late.Time = ahead
		b := forge(now, plainRecord(0), late)
		b.Max = now
		if code, _ := produce(t, conn, "t", 9, b.Compress(batch.Gzip).Bytes()); code != want {
			t.Errorf("%d ms ahead: %v", ahead, code)
		}
	}
}

// Words about a bad record take a hundred times its bytes, so only so many are named, and of a batch all or none.
func TestRecordErrorsHaveABound(t *testing.T) {
	t.Parallel()
	p := Start(t, "")
	createTopic(t, client(t, p), "t", 20, nil)
	var records []forgedRecord
	for i := range int64(400) {
		records = append(records, plainRecord(i))
	}
	req := produceOf("t", forge(time.Now().UnixMilli()+48*hourMillis, records...).Bytes())
	req.Version = 9
	for topic := &req.Topics[0]; len(topic.Partitions) < 20; {
		next := topic.Partitions[0]
		next.Partition = int32(len(topic.Partitions))
		topic.Partitions = append(topic.Partitions, next)
	}
	conn := p.Dial(t)
	for range 3 { // each request anew
		named := map[int]int{}
		for _, p := range exchange(t, conn, req).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if named[len(p.ErrorRecords)]++; protocol.Code(p.ErrorCode) != protocol.InvalidTimestamp {
				t.Errorf("partition %d: %v", p.Partition, p.ErrorCode)
			}
		}
		if named[400] == 0 || named[0] == 0 || named[400]+named[0] != 20 {
			t.Errorf("batches by the records that are named: %v", named)
		}
	}
}

package broker

import (
	"bufio"
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol/batch"
	"millrace/test/wire"
)

// Old records go to sockets as the page cache's own pages, and a large file is deleted by shortening it. Answers that
// slow readers have yet to take must not suffer from that, wherever they wait.

// The broker is done with the answers: sockets have them.
func TestRemovalUnderSockets(t *testing.T) {
	const batches = 100
	onEngines(t, func(t *testing.T, io string) {
		p, adm := withOldSegment(t, io, batches, 700_000)
		var readers []func() error
		for offset := range int64(batches) {
			readers = append(readers, slowReader(t, p.Dial(t), offset))
		}
		_, err := adm.DeleteRecords(within(t, time.Minute), kadm.Offsets{"old": {0: {Topic: "old", At: batches}}})
		must(t, err)
		awaitNone(t, p, "old-0/00000000000000000000.*")
		for _, finish := range readers {
			must(t, finish())
		}
	})
}

// The answer is more than a socket takes. The file stays for it, holds no other up, and goes after it.
func TestRemovalUnderAnswer(t *testing.T) {
	const batches = 4
	onEngines(t, func(t *testing.T, io string) {
		p, adm := withOldSegment(t, io, batches, 12_000_000)
		finish := slowReader(t, p.Dial(t), batches-1)
		for _, topic := range []string{"old", "next"} {
			_, err := adm.DeleteTopic(within(t, time.Minute), topic)
			must(t, err)
		}
		awaitNone(t, p, "next-0*")
		must(t, finish())
		awaitNone(t, p, "old-0*")
		await(t, "no deleted file is open or mapped", func() bool { return len(p.Deleted()) == 0 })
	})
}

func TestDeletedTopicLeavesNoCopy(t *testing.T) {
	onEngines(t, func(t *testing.T, io string) {
		for _, durability := range []string{"fsync", "write"} {
			args := []string{"--io", io, "--durability", durability, "--set", "journal.retention.ms=1000"}
			p := Start(t, "", append([]string{"--listen", "127.0.0.1:0"}, args...)...)
			c := client(t, p)
			for _, topic := range []string{"gone", "kept"} {
				createTopic(t, c, topic, 1, nil)
				record := &kgo.Record{Topic: topic, Value: []byte("value of " + topic)}
				must(t, c.ProduceSync(within(t, time.Minute), record).FirstErr())
			}
			if !anyFileHas(p.Dir, "value of gone") {
				t.Fatal("the record is not found")
			}
			_, err := kadm.NewClient(c).DeleteTopic(within(t, time.Minute), "gone")
			must(t, err)
			await(t, "no file has the record", func() bool { return !anyFileHas(p.Dir, "value of gone") })
			p = p.Again(t, true, args...)
			reader := client(t, p, kgo.ConsumeTopics("kept"))
			if got := reader.PollFetches(within(t, time.Minute)).Records(); len(got) != 1 {
				t.Errorf("%d records of the other topic", len(got))
			}
			p.Stop(t)
		}
	})
}

func anyFileHas(dir, text string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // files come and go
		b, _ := os.ReadFile(path)
		found = found || bytes.Contains(b, []byte(text))
		return nil
	})
	return found
}

// withOldSegment is a broker with nothing in memory. The topic "old" has a sealed segment of so many batches of a size,
// "next" a byte.
func withOldSegment(t *testing.T, io string, batches, size int, args ...string) (*Process, *kadm.Client) {
	args = append(args, "--cores", "1", "--io", io)
	p := Start(t, "", append([]string{"--listen", "127.0.0.1:0"}, args...)...)
	c, writer, req := client(t, p), p.Dial(t), produceOne("old", size)
	createTopic(t, c, "old", 1, map[string]string{
		"segment.bytes": fmt.Sprint(batches*size + size/2), "max.message.bytes": fmt.Sprint(2 * size)})
	for range batches + 1 {
		exchange(t, writer, req)
	}
	createTopic(t, c, "next", 1, nil)
	exchange(t, writer, produceOne("next", 1))
	p = p.Again(t, false, args...)
	return p, kadm.NewClient(client(t, p))
}

// slowReader asks for one batch of "old", and returns when the answer has begun. finish takes the rest.
func slowReader(t *testing.T, raw net.Conn, offset int64) (finish func() error) {
	in := bufio.NewReader(raw)
	conn := wire.Over(buffered{raw, in}, time.Minute)
	must(t, conn.Send(fetchOne(offset)))
	_, err := in.Peek(1)
	must(t, err)
	return func() error { return takeOne(t, conn, offset) }
}

// fetchOne asks for one batch of "old".
func fetchOne(offset int64) *kmsg.FetchRequest {
	req := fetchAll("old")
	req.MaxBytes, req.Topics[0].Partitions[0].FetchOffset = 1, offset
	return req
}

// takeOne checks the answer to that, unless the connection fails.
func takeOne(t *testing.T, conn *wire.Conn, offset int64) error {
	resp, err := conn.Take()
	if err != nil {
		return err
	}
	v, _, err := batch.Next(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
	if err != nil || v.BaseOffset() != offset || !v.CheckCRC() {
		t.Errorf("the batch at offset %d is damaged: %v", offset, err)
	}
	return nil
}

// buffered is a connection whose first bytes can be looked at.
type buffered struct {
	net.Conn
	in *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.in.Read(p) }

// awaitNone waits until no file of partitions has such a name.
func awaitNone(t *testing.T, p *Process, pattern string) {
	t.Helper()
	await(t, pattern+" is gone", func() bool {
		names, err := filepath.Glob(filepath.Join(p.Dir, "log", pattern))
		must(t, err)
		return len(names) == 0
	})
}

package broker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/traffic"
)

// Whatever has happened to the .txnindex files, no reader of committed records sees an aborted one.
func TestIndexOfAbortedTransactionsIsRebuilt(t *testing.T) {
	const transactions, each = 20, 3 // every second one is aborted; some span two segments
	ctx, cancel := context.WithTimeout(t.Context(), readyWait)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := Start(t, "", "--set", "log.segment.bytes=1048576")
	writer := traffic.Dial(p.Addr, kgo.TransactionalID("x"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer writer.Close()
	must(traffic.Create(ctx, writer, traffic.Topic{Name: "t", Partitions: 1}))
	for i := range transactions {
		must(writer.BeginTransaction())
		for range each {
			r := &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: make([]byte, 60_000)}
			must(writer.ProduceSync(ctx, r).FirstErr())
		}
		must(writer.EndTransaction(ctx, i%2 == 1))
	}
	for _, damage := range []func(file string) error{
		func(file string) error { // the first entry is of another producer
			b, err := os.ReadFile(file)
			must(err)
			b[9] ^= 1
			return os.WriteFile(file, b, 0o600)
		},
		func(file string) error { return os.Truncate(file, 0) },
		os.Remove,
	} {
		p.Stop(t)
		files, _ := filepath.Glob(filepath.Join(p.Dir, "log", "t-0", "*.txnindex"))
		if len(files) < 3 {
			t.Fatalf("indexes of aborted transactions: %v", files)
		}
		for _, file := range files {
			must(damage(file))
		}
		p = Start(t, p.Dir)
		reader := traffic.Dial(p.Addr, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		for n := 0; n < transactions/2*each; {
			fetches := reader.PollFetches(ctx)
			must(fetches.Err())
			for _, r := range fetches.Records() {
				if want := fmt.Sprint(n/each*2 + 1); string(r.Key) != want {
					t.Fatalf("offset %d is of transaction %s, want %s", r.Offset, r.Key, want)
				}
				n++
			}
		}
		reader.Close()
	}
}

package floor

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func serve(t *testing.T, file string, apart time.Duration) *kgo.Client {
	s, err := Listen("127.0.0.1:0", file, apart)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cl.Close()
		if cancel(); <-ended != nil {
			t.Error("it has not ended well")
		}
	})
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 4, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	return cl
}

// A floor that answered early would be too low.
func TestAnswersFollowTheirWrites(t *testing.T) {
	const apart, rounds = 20 * time.Millisecond, 5
	file := filepath.Join(t.TempDir(), "data")
	cl := serve(t, file, apart)
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	began := time.Now()
	var all sync.WaitGroup
	for writer := range 4 {
		all.Go(func() {
			head := make([]byte, 1<<20)
			for round := range rounds {
				r := kgo.KeyStringRecord(fmt.Sprint(writer), fmt.Sprintf("round %d of %d", round, writer))
				if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
					t.Error(err)
				}
				if _, err := f.ReadAt(head, 0); err != nil || !bytes.Contains(head, r.Value) {
					t.Errorf("%q is answered, and not in the file: %v", r.Value, err)
				}
			}
		})
	}
	if all.Wait(); time.Since(began) < (rounds-1)*apart {
		t.Errorf("%d writes in %v", rounds, time.Since(began))
	}
}

func TestWithoutAFile(t *testing.T) {
	cl := serve(t, "", 0)
	for _, size := range []int{1, 600_000, 1} {
		if err := cl.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, size))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

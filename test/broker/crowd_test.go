package broker

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/wire"
)

// More producers than there are receive buffers have all begun a frame before any goes on. All are answered, and
// nobody is sent away.
func TestMoreProducersThanBuffers(t *testing.T) {
	const producers, frames, value = 500, 3, 60_000
	onEngines(t, func(t *testing.T, io string) {
		m, args := planMutualTLS(t)
		p := Start(t, "", append([]string{"--listen", "127.0.0.1:0", "--io", io, "--cores", "1",
			"--set", fmt.Sprint("memory.bytes=", 32<<20)}, args...)...)
		createTopic(t, client(t, p), "crowd", 1, nil)
		alice, req := m.ca.Issue("alice"), produceOne("crowd", value)
		conns := make([]net.Conn, producers)
		for i := range conns {
			if i%5 == 0 {
				conns[i] = m.connect(t, alice)
			} else {
				conns[i] = p.Dial(t)
			}
		}
		var begun, ended sync.WaitGroup
		begun.Add(producers)
		offsets := make(chan int64, producers*frames)
		for i, c := range conns {
			ended.Go(func() {
				conn := wire.Over(&halting{Conn: c, all: &begun}, time.Minute)
				if err := pipeline(conn, req, frames, offsets); err != nil {
					t.Errorf("producer %d: %v", i, err)
				}
			})
		}
		ended.Wait()
		close(offsets)
		distinct := map[int64]bool{}
		for o := range offsets {
			distinct[o] = true
		}
		if len(distinct) != producers*frames || strings.Contains(p.Log(), "memory is short") {
			t.Errorf("%d batches have an offset of their own; the log:\n%s", len(distinct), p.Log())
		}
	})
}

// pipeline sends a Produce n times before it takes the answers.
func pipeline(c *wire.Conn, req *kmsg.ProduceRequest, n int, offsets chan<- int64) error {
	for range n {
		if err := c.Send(req); err != nil {
			return err
		}
	}
	for range n {
		resp, err := c.Take()
		if err != nil {
			return err
		}
		got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			return fmt.Errorf("error code %d", got.ErrorCode)
		}
		offsets <- got.BaseOffset
	}
	return nil
}

// halting stops within its first write until all have come so far.
type halting struct {
	net.Conn
	all *sync.WaitGroup
}

func (h *halting) Write(b []byte) (n int, err error) {
	if all := h.all; all != nil {
		n, err = h.Conn.Write(b[:20_000])
		h.all = nil
		all.Done()
		if all.Wait(); err != nil {
			return n, err
		}
	}
	more, err := h.Conn.Write(b[n:])
	return n + more, err
}

// Producers that send more than one partition takes are served alike, be their connection its core's or another's.
func TestProducersOfAllCoresTakeTurns(t *testing.T) {
	const producers, rounds = 80, 6
	onEngines(t, func(t *testing.T, io string) {
		p := Start(t, "", "--io", io, "--cores", "2")
		createTopic(t, client(t, p), "hot", 1, nil)
		req, turns := produceOne("hot", 900_000), make([]int, producers)
		frame := wire.Frame(req) // or the turns would be those of this process
		var answers atomic.Int32
		var dialled, ended sync.WaitGroup
		dialled.Add(producers)
		for i := range turns {
			conn := wire.Over(p.Dial(t), time.Minute)
			ended.Go(func() {
				dialled.Done()
				dialled.Wait() // or the first have used up the answers before the last is there
				for ; answers.Load() < producers*rounds; answers.Add(1) {
					sent := conn.SendFrame(req, frame)
					if _, err := conn.Take(); sent != nil || err != nil {
						t.Error(sent, err)
						return
					}
					turns[i]++
				}
			})
		}
		if ended.Wait(); slices.Min(turns) < rounds/2 {
			t.Errorf("answers of each: %v", turns)
		}
	})
}

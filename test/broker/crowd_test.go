package broker

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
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

// More clients than there is memory for answers have all asked before any reads. All are answered.
func TestMoreAnswersThanBuffers(t *testing.T) {
	const clients, partitions = 150, 3000
	topic := "wide"
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.SessionEpoch, fetch.Topics = 12, -1, []kmsg.FetchRequestTopic{{Topic: topic}}
	for i := range int32(partitions) {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.PartitionMaxBytes = i, 1<<20
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, part)
	}
	metadata := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	onEngines(t, func(t *testing.T, io string) {
		m, args := planMutualTLS(t)
		p := Start(t, "", append([]string{"--listen", "127.0.0.1:0", "--io", io, "--cores", "1",
			"--set", fmt.Sprint("memory.bytes=", 32<<20)}, args...)...)
		createTopic(t, client(t, p), topic, partitions, nil)
		alice := m.ca.Issue("alice")
		for _, req := range []kmsg.Request{metadata, fetch} {
			conns := make([]*wire.Conn, clients)
			for i := range conns {
				if i%5 == 0 {
					conns[i] = wire.Over(m.connect(t, alice), time.Minute)
				} else {
					conns[i] = wire.Over(dialNarrow(t, p.Addr), time.Minute)
				}
			}
			askTogether(t, conns, req, 20*partitions)
		}
	})
}

// dialNarrow connects with small segments and a small window: else loopback takes megabytes at once.
func dialNarrow(t *testing.T, addr string) net.Conn {
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		failed := raw.Control(func(fd uintptr) {
			err = errors.Join(syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 536),
				syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096))
		})
		return errors.Join(failed, err)
	}}
	c, err := d.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// askTogether wants answers of so many bytes at least. Who is throttled asks again.
func askTogether(t *testing.T, conns []*wire.Conn, req kmsg.Request, least int) {
	for _, c := range conns {
		if err := c.Send(req); err != nil {
			t.Fatal(err)
		}
	}
	var all sync.WaitGroup
	var failed atomic.Int32
	for _, c := range conns {
		all.Go(func() {
			resp, err := c.Take()
			for err == nil && throttled(resp) {
				if err = c.Send(req); err == nil {
					resp, err = c.Take()
				}
			}
			if err != nil || len(resp.AppendTo(nil)) < least {
				failed.Add(1)
			}
		})
	}
	if all.Wait(); failed.Load() > 0 {
		t.Errorf("%T: %d of %d are not answered", req, failed.Load(), len(conns))
	}
}

func throttled(resp kmsg.Response) bool {
	millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
	return millis > 0
}

package broker

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"millrace/internal/arena"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/test/wire"
)

// The kernel may take the pages of an answer back while that waits for a slow reader. They are read again by another
// thread than the core's, and go out only if they are what was checked.

const (
	waitingBatch = 24_000_000 // more than sockets take
	takenFrom    = 8 * vfs.PageWindow
)

func TestReclaimUnderAnswer(t *testing.T) {
	onEngines(t, func(t *testing.T, io string) {
		for _, name := range []string{"plaintext", "TLS"} { // a broker each: after damage it leaves those pages alone
			m, args := planMutualTLS(t)
			p, _ := withOldSegment(t, io, 1, waitingBatch, args...)
			dial := func() net.Conn {
				if name == "TLS" {
					return m.connect(t, m.ca.Issue("alice"))
				}
				return p.Dial(t)
			}
			finish := slowReader(t, dial(), 0)
			rewrite(t, p, 0)
			before := readByCore(t, p)
			must(t, finish())
			if n := readByCore(t, p) - before; n >= vfs.PageWindow {
				t.Errorf("%s: the core has read %d bytes from the disk", name, n)
			}

			finish = slowReader(t, dial(), 0)
			if rewrite(t, p, 1); finish() == nil {
				t.Errorf("%s: the answer has come to its end over a flipped bit", name)
			}
			// The last look at the pages is believed for some milliseconds: who asks so soon loses its connection, too.
			var resp kmsg.Response
			await(t, "an answer for the next reader", func() bool {
				var err error
				resp, err = wire.Over(dial(), time.Minute).Ask(fetchAll("old"))
				return err == nil
			})
			got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if protocol.Code(got.ErrorCode) != protocol.CorruptMessage {
				t.Errorf("%s: the next reader gets error %d and %d bytes", name, got.ErrorCode, len(got.RecordBatches))
			}
			await(t, "the log says why a connection was closed", func() bool {
				return strings.Contains(p.Log(), "does not give its records as they were")
			})
			rewrite(t, p, 1)
		}
	})
}

// A client that has shut its own direction and reads nothing makes its socket seem ready all the time.
func TestHalfClosedSlowReader(t *testing.T) {
	onEngines(t, func(t *testing.T, io string) {
		p, _ := withOldSegment(t, io, 1, waitingBatch)
		raw := p.Dial(t)
		finish := slowReader(t, raw, 0)
		must(t, raw.(*net.TCPConn).CloseWrite())
		if used := p.CPUIn(t, time.Second); used > 200*time.Millisecond {
			t.Errorf("%v of a processor in a second of waiting", used)
		}
		must(t, finish())
	})
}

// A follower that was away is sent what its leader has only in the page cache, and no link suffers.
func TestFollowerCatchesUpFromPages(t *testing.T) {
	for _, link := range []string{"plaintext", "TLS"} {
		t.Run(link, func(t *testing.T) {
			c := planTrio(t)
			if link == "TLS" {
				c.secure()
			}
			c.start()
			must(t, c.Create(t.Context(), "old", 3, "segment.bytes", "10000000"))
			late := c.Nodes[2]
			_, err := late.Stop(time.Minute)
			must(t, err)
			cl := dialled(t, c.Nodes[0].Addr, kgo.DefaultProduceTopic("old"), kgo.MetadataMinAge(50*time.Millisecond),
				kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
			for range 45 {
				must(t, cl.ProduceSync(within(t, time.Minute), kgo.SliceRecord(randomBytes(900_000))).FirstErr())
			}
			must(t, c.Stop())
			c.start()
			mapped := false
			for _, n := range c.Nodes {
				maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", n.Pid()))
				mapped = mapped || bytes.Contains(maps, []byte(".log\n"))
				if said := n.Log(); strings.Contains(said, "damage") || strings.Contains(said, "TLS record") {
					t.Errorf("node %d has got wrong bytes", n.ID)
				}
			}
			if !mapped {
				t.Error("nobody has read in the page cache")
			}
		})
	}
}

// rewrite has the page cache lose two windows of the old segment, and the disk flip bits in them. A direct write does
// both without any right; the file keeps its time of change.
func rewrite(t *testing.T, p *Process, flip byte) {
	name := filepath.Join(p.Dir, "log", "old-0", "00000000000000000000.log")
	info, err := os.Stat(name)
	must(t, err)
	file, err := os.OpenFile(name, os.O_RDWR|unix.O_DIRECT, 0)
	must(t, err)
	defer file.Close()
	mem, free := arena.Alone(2 * vfs.PageWindow)
	defer free()
	_, err = file.ReadAt(mem, takenFrom)
	must(t, err)
	mem[len(mem)-1] ^= flip
	_, err = file.WriteAt(mem, takenFrom)
	must(t, err)
	must(t, os.Chtimes(name, time.Time{}, info.ModTime()))
	time.Sleep(vfs.LookLasts)
}

// readByCore is how many bytes the thread of the only core has had read from disks. It is known by where it sleeps.
func readByCore(t *testing.T, p *Process) (bytes int64) {
	await(t, "the core sleeps", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", p.Pid()))
		for _, dir := range threads {
			text, _ := os.ReadFile(filepath.Join(dir, "syscall"))
			var call int
			if _, _ = fmt.Sscan(string(text), &call); call == unix.SYS_IO_URING_ENTER || call == unix.SYS_EPOLL_PWAIT2 {
				text, err := os.ReadFile(filepath.Join(dir, "io"))
				must(t, err)
				_, count, _ := strings.Cut(string(text), "read_bytes:")
				_, err = fmt.Sscan(count, &bytes)
				must(t, err)
				return true
			}
		}
		return false
	})
	return bytes
}

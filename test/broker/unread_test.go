package broker

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"millrace/test/wire"
)

// Each piece in a socket may keep a huge page from the kernel. Clients that ask on and on without reading, and then end,
// get no more of them than others; but all their answers, and their share comes back.
func TestFetchingWithoutReading(t *testing.T) {
	const clients, fetches, size = 8, 30, 40_000
	const share, received = 64, 5 // pieces: of half the memory, and in a client's own buffer
	onEngines(t, func(t *testing.T, engine string) {
		p, _ := withOldSegment(t, engine, 10*fetches, size, "--set", "memory.bytes=268435456")
		uncopied := func() float64 { return p.metric(t, "millrace_core_uncopied_bytes_total") }
		sent := func() float64 { return uncopied() + p.metric(t, "millrace_core_copied_bytes_total", `to="send"`) }
		reader := p.Dial(t)
		exchange(t, reader, fetchAll("old")) // for so much a window is filled
		must(t, reader.Close())
		before, all := uncopied(), sent()
		var conns []*wire.Conn
		for range clients {
			raw := p.Dial(t).(*net.TCPConn)
			must(t, raw.SetReadBuffer(64<<10))
			conn := wire.Over(raw, time.Minute)
			for offset := range int64(fetches) {
				must(t, conn.Send(fetchOne(offset)))
			}
			must(t, raw.CloseWrite())
			all, conns = all+fetches*size, append(conns, conn)
			await(t, "the answers are in the socket", func() bool { return sent() >= all })
		}
		if pieces := int(uncopied()-before) / size; pieces < share/2 || pieces > share+clients*received {
			t.Errorf("sockets have %d pieces of the page cache", pieces)
		}
		for _, conn := range conns {
			for offset := range int64(fetches) {
				must(t, takeOne(t, conn, offset))
			}
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("behind the answers: %v", err)
			}
		}
		await(t, "they are gone", func() bool { return p.metric(t, "millrace_connections") == 0 })
		before = uncopied()
		must(t, slowReader(t, p.Dial(t), 0)())
		await(t, "pages are sent again", func() bool { return uncopied() > before })
	})
}

// Memory that is lent to a send is ours to keep until the client reads. Readers that stand still with more of it than
// readers may hold are served as if all had been copied: none waits for the others, and none is closed.
func TestStalledReadersOfTheTail(t *testing.T) {
	const batches, size = 60, 600_000
	onEngines(t, func(t *testing.T, io string) {
		p := Start(t, "", "--cores", "1", "--io", io, "--set", "memory.bytes=134217728")
		createTopic(t, client(t, p), "old", 1, nil)
		writer, req := p.Dial(t), produceOne("old", size)
		var readers []func() error
		for offset := range int64(batches) {
			exchange(t, writer, req)
			readers = append(readers, slowReader(t, p.Dial(t), offset))
		}
		for _, finish := range readers {
			must(t, finish())
		}
	})
}

package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"
)

// Connections that send half a header, or nothing after an answer, neither pile up nor keep
// a probe out.
func TestManyConnections(t *testing.T) {
	s, err := Start(Options{Addr: "127.0.0.1:0", Source: sample(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Stop(context.Background()) }()
	for i := range 3 * maxConns {
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		text := "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
		if i%2 == 0 {
			text = text[:20]
		}
		_, _ = conn.Write([]byte(text))
		_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
		if len(text) > 20 {
			if _, err := conn.Read(make([]byte, 1000)); err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
		}
	}
	for range 3 * maxConns { // bodies that never come; the answer before shows that the server is at them
		conn, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		const probe = "GET /healthz HTTP/1.1\r\nHost: x\r\n"
		_, _ = conn.Write([]byte(probe + "\r\n" + probe + "Content-Length: 1\r\n\r\n"))
		_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := conn.Read(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	resp, err := http.Get("http://" + s.Addr() + "/healthz")
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%v %v", resp, err)
	}
	_ = resp.Body.Close()
}

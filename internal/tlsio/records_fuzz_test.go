package tlsio

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"testing"
)

// Whatever the cuts, all arrives; after a changed byte only a beginning does, and no close_notify.
func FuzzOpen(f *testing.F) {
	for _, cut := range []uint16{0, 3, 4, 1000, 16405, 65535} {
		for _, old := range []bool{false, true} {
			f.Add(old, cut, uint16(6), uint16(50_000), uint16(0))
			f.Add(old, cut, uint16(16383), uint16(32768), uint16(0))
			f.Add(old, cut, uint16(999), uint16(50_000), uint16(20_000))
		}
	}
	s := server(f)
	f.Fuzz(func(t *testing.T, old bool, cut, room, size, damage uint16) {
		c, want := as(alice, tls.VersionTLS13), make([]byte, size)
		if old {
			c.MaxVersion = tls.VersionTLS12
		}
		_, _ = rand.NewChaCha8([32]byte{}).Read(want)
		p := connect(s, c, 1+int(cut), want[:size/8])
		must(t, p.Err)
		_, _ = p.client.Write(want[size/8:])
		must(t, p.client.CloseWrite())
		if damage > 0 {
			p.out[int(damage)%len(p.out)] ^= 0x40
		}
		got, err := p.open(1 + int(room))
		if !bytes.HasPrefix(want, got) || (err == io.EOF) != (damage == 0) || damage == 0 && len(got) < len(want) {
			t.Fatalf("%d of %d bytes: %v", len(got), len(want), err)
		}
		if damage == 0 {
			p.answer(t, want)
		}
	})
}

func clientHello() []byte {
	var m memory
	_ = tls.Client(&m, as(nil, tls.VersionTLS13)).Handshake()
	return m.out
}

// No recorded bytes establish a connection.
func FuzzHandshake(f *testing.F) {
	f.Add(clientHello(), []byte("\x14\x03\x03\x00\x01\x01"))
	f.Add([]byte("GET / HTTP/1.1\r\n"), []byte{})
	s := server(f)
	f.Fuzz(func(t *testing.T, first, second []byte) {
		h := s.Accept()
		for _, wire := range [][]byte{first, second} {
			if !h.Feed(wire) {
				continue
			}
			if flight := h.Step(); flight.Records != nil {
				t.Fatal("established")
			} else if flight.Err != nil {
				return
			}
		}
		h.Abort()
	})
}

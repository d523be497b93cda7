package peerport

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"
)

// script is a connection that says given bytes, whatever it hears.
type script struct {
	net.Conn
	says io.Reader
	to   io.Writer
}

func (s script) Read(b []byte) (int, error)  { return s.says.Read(b) }
func (s script) Write(b []byte) (int, error) { return s.to.Write(b) }
func (script) SetDeadline(time.Time) error   { return nil }

// Nothing that is said without the secret gets in: not a recording of a good greeting either.
func FuzzGreeting(f *testing.F) {
	p := &Port{Secret: []byte("the secret"), Self: func() Hello { return Hello{} }, Admit: func(Hello) error { return nil }}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.Fatal(err)
	}
	defer l.Close()
	go p.Serve(l)
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		f.Fatal(err)
	}
	defer c.Close()
	var said bytes.Buffer
	if _, err := p.ask(script{says: c, to: io.MultiWriter(c, &said)}, Hello{}); err != nil || bytes.Contains(said.Bytes(), p.Secret) {
		f.Fatal(err)
	}
	f.Add(said.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := p.answer(script{says: bytes.NewReader(b), to: io.Discard}); err == nil {
			t.Fatal("let in")
		}
	})
}

package peerport

import (
	"net"
	"testing"
)

// I4: a broker that came before a flood of silent strangers is greeted, and so is one that comes behind it.
func TestStrangersKeepNobodyOut(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p := &Port{Secret: []byte("secret"), Self: func() (h Hello) { return h }, Admit: func(Hello) error { return nil }}
	go p.Serve(l)
	dial := func(from byte) net.Conn {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, from)}}
		c, err := d.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	before := dial(1)
	for range 3 * greetingsMax {
		dial(2)
	}
	for _, c := range []net.Conn{dial(1), before} {
		if _, err := p.ask(c, Hello{}); err != nil {
			t.Error(err)
		}
	}
}

package peerport

import (
	"errors"
	"io"
	"net"
	"testing"

	"millrace/internal/tlsio"
	"millrace/internal/tlsio/keystore"
	"millrace/raftmeta"
	"millrace/test/pki"
)

// I3: who has a trusted certificate and no secret cannot sit between two brokers.
func TestProofsCannotBeRelayed(t *testing.T) {
	ca := pki.NewCA("ca")
	server, err := tlsio.New(tlsio.Options{Peers: true, Keys: keystore.Source{PEM: string(ca.Issue("a").PEM())},
		Trust: keystore.Source{PEM: string(ca.CertPEM())}})
	honest, err1 := net.Listen("tcp", "127.0.0.1:0")
	relay, err2 := net.Listen("tcp", "127.0.0.1:0")
	if err = errors.Join(err, err1, err2); err != nil {
		t.Fatal(err)
	}
	defer honest.Close()
	defer relay.Close()
	p := &Port{Secret: []byte("secret"), TLS: server, Self: func() (h Hello) { return h }, Admit: func(Hello) error { return nil }}
	go p.Serve(honest)
	go func() {
		near, _ := relay.Accept()
		far, _ := net.Dial("tcp", honest.Addr().String())
		defer near.Close()
		defer far.Close()
		near, _ = p.secure(near, "")
		far, _ = p.secure(far, "localhost")
		go func() { _, _ = io.Copy(far, near) }()
		_, _ = io.Copy(near, far)
	}()
	for l, want := range map[net.Listener]error{honest: nil, relay: ErrSecret} {
		c, _, err := p.Dial(l.Addr().String(), Survey, 0, raftmeta.Route{})
		if !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		} else if err == nil {
			_ = c.Close()
		}
	}
}

package tlsio

import (
	"bytes"
	"crypto/tls"
	"io"
	"slices"
	"testing"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
	"millrace/internal/tlsio/stage"
	"millrace/test/pki"
)

var (
	ca            = pki.NewCA("ca")
	broker, alice = ca.Issue("broker"), ca.Issue("alice")
	versions      = []uint16{tls.VersionTLS12, tls.VersionTLS13}
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func text(pem ...[]byte) keystore.Source { return keystore.Source{PEM: string(slices.Concat(pem...))} }

// server demands certificates, unless changes say otherwise.
func server(t testing.TB, changes ...func(*Options)) *Server {
	t.Helper()
	o := Options{Keys: text(broker.PEM()), Trust: text(ca.CertPEM()), ClientAuth: tls.RequireAndVerifyClientCert}
	o.Rules, _ = principal.ParseRules("DEFAULT")
	for _, change := range changes {
		change(&o)
	}
	s, err := New(o)
	must(t, err)
	return s
}

// as shows a certificate whether or not the server asks for its issuer.
func as(who *pki.Identity, version uint16) *tls.Config {
	c := &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost", MaxVersion: version,
		ClientSessionCache: tls.NewLRUClientSessionCache(1), DynamicRecordSizingDisabled: true}
	if who != nil {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return new(who.TLS()), nil }
	}
	return c
}

// pair is a client of crypto/tls in lockstep with a server: that moves when the client reads.
type pair struct {
	memory // out is what the client has sent
	stage.Flight
	client    *tls.Conn
	handshake stage.Handshake
	cut       int
	answered  bytes.Buffer
}

func (p *pair) Read(b []byte) (int, error) {
	for len(p.out) > 0 && p.Records == nil && p.Err == nil {
		n := min(p.cut, len(p.out))
		if p.handshake.Feed(p.out[:n]) {
			p.Flight = p.handshake.Step()
			p.answered.Write(p.Out)
		}
		p.out = p.out[n:]
	}
	if p.answered.Len() == 0 {
		return 0, wouldBlock{}
	}
	return p.answered.Read(b)
}

// connect shakes hands in pieces of cut bytes, with first right behind.
func connect(s *Server, c *tls.Config, cut int, first []byte) *pair {
	p := &pair{handshake: s.Accept(), cut: cut}
	p.client = tls.Client(p, c)
	_, _ = p.client.Write(first)
	_, _ = p.client.Read(make([]byte, 1)) // takes the ticket
	return p
}

func dial(s *Server, c *tls.Config) *pair { return connect(s, c, 4096, nil) }

// open has the server read all that the client has sent, into buffers of room bytes.
func (p *pair) open(room int) (plain []byte, err error) {
	dst := make([]byte, room)
	for n, used := room, 0; err == nil && (n == room || len(p.out) > 0); p.out = p.out[used:] {
		n, used, err = p.Records.Open(dst, p.out[:min(p.cut, len(p.out))])
		plain = append(plain, dst[:n]...)
	}
	p.answered.Write(p.Records.Out())
	return plain, err
}

// answer checks that what the server seals arrives, and its close_notify.
func (p *pair) answer(t *testing.T, want []byte) {
	t.Helper()
	for part := range slices.Chunk(want, stage.MaxPlaintext) {
		if n, _ := p.answered.Write(p.Records.Seal(nil, part)); n > len(part)+stage.Overhead {
			t.Fatalf("%d bytes for %d", n, len(part))
		}
	}
	p.Records.Close()
	p.answered.Write(p.Records.Out())
	if got, err := io.ReadAll(p.client); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the client read %d of %d bytes: %v", len(got), len(want), err)
	}
}

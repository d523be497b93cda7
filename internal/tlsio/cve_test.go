package tlsio

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/internal/tlsio/keystore"
	"millrace/test/pki"
)

// forger writes records that crypto/tls would not, with the client's secret (RFC 8446, 5.2 and 7).
type forger struct {
	*pair
	secret []byte
	seq    byte
}

const (
	keyUpdate = "\x18\x00\x00\x01\x01" // that asks for an answer
	typeData  = 23
)

func forge(t *testing.T) *forger {
	var log strings.Builder
	c := as(alice, tls.VersionTLS13)
	c.KeyLogWriter = &log
	f := &forger{pair: dial(server(t), c)}
	if f.client.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Fatal("the forger knows AES-128-GCM only")
	}
	f.secret, _ = hex.DecodeString(regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(log.String())[1])
	return f
}

func (f *forger) expand(label string, n byte) []byte {
	b, _ := hkdf.Expand(sha256.New, f.secret, string([]byte{0, n, byte(6 + len(label))})+"tls13 "+label+"\x00", int(n))
	return b
}

func (f *forger) send(kind byte, content string) {
	block, _ := aes.NewCipher(f.expand("key", 16))
	aead, _ := cipher.NewGCM(block)
	nonce, header := f.expand("iv", 12), binary.BigEndian.AppendUint16([]byte{typeData, 3, 3}, uint16(len(content)+17))
	nonce[11] ^= f.seq
	f.out, f.seq = aead.Seal(append(f.out, header...), nonce, append([]byte(content), kind), header), f.seq+1
}

func (f *forger) update(times int) {
	for range times {
		f.send(typeHandshake, keyUpdate)
		f.secret, f.seq = f.expand("traffic upd", 32), 0
	}
}

func (f *forger) refused(t *testing.T, why string) {
	t.Helper()
	done := make(chan error, 1)
	go func() { _, err := f.open(1000); done <- err }()
	select {
	case err := <-done:
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Fatalf("%v; want %q", err, why)
		}
	case <-time.After(time.Minute):
		t.Fatal("Open does not return: a core would hang")
	}
}

func TestKeyUpdatesAreAnswered(t *testing.T) {
	f := forge(t)
	f.update(3)
	f.send(typeData, "after")
	if got, err := f.open(100); string(got) != "after" || err != nil || f.answered.Len() == 0 {
		t.Fatalf("%q, %v, %d bytes of answers", got, err, f.answered.Len())
	}
	f.answer(t, []byte("under the new key"))
}

// Two key updates in one record made crypto/tls wait for a lock that it held.
func TestCVE_2026_32283(t *testing.T) {
	f := forge(t)
	f.send(typeHandshake, keyUpdate+keyUpdate)
	f.refused(t, "buffer not empty")
}

// Key updates without end, alone or with a byte of data now and then.
func TestCVE_2026_56862(t *testing.T) {
	f := forge(t)
	f.update(17)
	f.refused(t, "non-advancing")
	f = forge(t)
	for range 10 {
		f.update(15)
		f.send(typeData, "x")
	}
	f.refused(t, errControl.Error())
}

func TestLargeMessageAfterHandshake(t *testing.T) {
	f := forge(t)
	f.send(typeHandshake, "\x0b\x03\xff\xff"+strings.Repeat("x", 16000))
	f.send(typeHandshake, strings.Repeat("x", 16000))
	f.refused(t, errControl.Error())
}

// A message in the record of the hello, which anybody can add, must not pass for an encrypted one.
func TestCVE_2025_61730(t *testing.T) {
	wire := append(clientHello(), "\x0b\x00\x00\x04\x00\x00\x00\x00"...) // an empty Certificate
	binary.BigEndian.PutUint16(wire[3:], uint16(len(wire)-headerSize))
	h := server(t, func(o *Options) { o.ClientAuth = tls.VerifyClientCertIfGiven }).Accept()
	if h.Feed(wire); h.Step().Err == nil {
		t.Fatal("it was taken")
	}
}

// A session is resumed only by its listener, and only under the trust that it was made under.
func TestCVE_2025_68121(t *testing.T) {
	for _, version := range versions {
		dir, other := t.TempDir(), pki.NewCA("other").CertPEM()
		trust := func(o *Options) { o.Trust = keystore.Source{Files: []string{pki.Write(dir, "ca", ca.CertPEM())}} }
		s, c := server(t, trust), as(alice, version)
		resumes := func(s *Server) bool { return dial(s, c).client.ConnectionState().DidResume }
		if resumes(s) || !resumes(s) || dial(s, c).Principal != "User:CN=alice" {
			t.Fatal("no resumption at all")
		}
		if resumes(server(t, trust)) || resumes(s) {
			t.Error("resumed by another listener")
		}
		pki.Write(dir, "ca", bytes.Join([][]byte{ca.CertPEM(), other}, nil))
		if reload(t, s, 0); resumes(s) {
			t.Error("resumed under another trust")
		}
		pki.Write(dir, "ca", other)
		if reload(t, s, 0); dial(s, c).Err == nil {
			t.Error("accepted without trust")
		}
	}
}

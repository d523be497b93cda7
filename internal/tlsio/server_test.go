package tlsio

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/internal/tlsio/keystore"
	"millrace/internal/tlsio/principal"
	"millrace/test/pki"
)

func reload(t *testing.T, s *Server, after time.Duration) bool {
	t.Helper()
	changed, err := s.Reload(time.Now().Add(after))
	must(t, err)
	return changed
}

func TestWhoIsLetIn(t *testing.T) {
	rule := func(text string) func(*Options) { return func(o *Options) { o.Rules, _ = principal.ParseRules(text) } }
	usual, optional := func(*Options) {}, func(o *Options) { o.ClientAuth = tls.VerifyClientCertIfGiven }
	revoke := func(o *Options) { o.CRLs = text(ca.CRL(alice)) }
	for _, c := range []struct {
		who            *pki.Identity
		change         func(*Options)
		principal, why string
	}{
		{alice, usual, "User:CN=alice", "<nil>"},
		{alice, rule("RULE:CN=(.*)/$1/U"), "User:ALICE", "<nil>"},
		{alice, rule("RULE:CN=al/x/"), "", "ssl.principal.mapping.rules"},
		{alice, revoke, "User:CN=alice", "revoked"},
		{broker, revoke, "User:CN=broker", "<nil>"},
		{nil, usual, "", "didn't provide a certificate"},
		{nil, optional, "", "<nil>"},
		{pki.NewCA("ca").Issue("eve"), optional, "User:CN=eve", "unknown authority"},
		{ca.Issue("old", pki.Expired), usual, "User:CN=old", "expired"},
	} {
		for _, version := range versions {
			p := dial(server(t, c.change), as(c.who, version))
			if p.Principal != c.principal || !strings.Contains(fmt.Sprint(p.Err), c.why) || (p.Err == nil) == (p.Records == nil) {
				t.Errorf("%x: %q, %v; want %q, %s", version, p.Principal, p.Err, c.principal, c.why)
			}
		}
	}
}

func TestProtocolsAndSuites(t *testing.T) {
	const strong = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	p := dial(server(t, func(o *Options) { o.Suites = []string{"TLS_DHE_OTHER", strong} }), as(alice, tls.VersionTLS13))
	if got := tls.CipherSuiteName(p.client.ConnectionState().CipherSuite); got != strong {
		t.Error(got)
	}
	if dial(server(t, func(o *Options) { o.Protocols = []string{"TLSv1.3"} }), as(alice, tls.VersionTLS12)).Err == nil {
		t.Error("TLS 1.2 was served")
	}
	for _, o := range []Options{{Protocols: []string{"TLSv1.1"}}, {Suites: []string{"TLS_AES_256_GCM_SHA384"}}} {
		if _, err := o.config(); err == nil {
			t.Errorf("%v was taken", o)
		}
	}
}

func elsewhere(draft *pki.Identity) { draft.Cert.DNSNames = []string{"elsewhere"} }

func shown(s *Server, host string, want *pki.Identity) bool {
	c := as(alice, tls.VersionTLS13)
	c.ServerName, c.InsecureSkipVerify = host, true
	return dial(s, c).client.ConnectionState().PeerCertificates[0].Equal(want.Cert)
}

func TestSNI(t *testing.T) {
	second := ca.Issue("second", elsewhere)
	s := server(t, func(o *Options) { o.Keys = text(broker.PEM(), second.PEM()) })
	if !shown(s, "elsewhere", second) || !shown(s, "localhost", broker) || !shown(s, "unknown", broker) {
		t.Error("the wrong certificate")
	}
}

func file(dir, name string, content []byte) keystore.Source {
	return keystore.Source{Files: []string{pki.Write(dir, name, content)}}
}

func TestRevocationDoesNotWaitForKeys(t *testing.T) {
	for _, version := range versions {
		dir, c := t.TempDir(), as(alice, version)
		s := server(t, func(o *Options) { o.Keys, o.CRLs = file(dir, "k", broker.PEM()), file(dir, "crl", ca.CRL()) })
		must(t, dial(s, c).Err) // and it has a ticket
		pki.Write(dir, "k", alice.PEM())
		pki.Write(dir, "crl", ca.CRL(alice))
		if _, err := s.Reload(time.Now()); err == nil || s.Failure() != err.Error() {
			t.Errorf("%v, %q", err, s.Failure())
		}
		if err := dial(s, c).Err; !strings.Contains(fmt.Sprint(err), "revoked") {
			t.Errorf("%x: %v", version, err)
		}
		pki.Write(dir, "crl", ca.CRL())
		if _, err := s.Reload(time.Now()); err == nil || dial(s, c).Err == nil {
			t.Error("a reload that has failed lets in more")
		}
		pki.Write(dir, "k", broker.PEM())
		reload(t, s, 0)
		must(t, dial(s, c).Err)
	}
}

func TestRevocationDoesNotWaitForOtherLists(t *testing.T) {
	dir := t.TempDir()
	s := server(t, func(o *Options) {
		o.CRLs.Files = []string{pki.Write(dir, "root", ca.CRL()), pki.Write(dir, "issuing", ca.CRL())}
	})
	pki.Write(dir, "root", []byte("<html>503</html>"))
	pki.Write(dir, "issuing", ca.CRL(alice))
	if _, err := s.Reload(time.Now()); err == nil || dial(s, as(alice, tls.VersionTLS13)).Err == nil {
		t.Errorf("it is let in; the reload: %v", err)
	}
}

// To crypto/x509 an authority with an alternative name is not the leaf that has none: it takes it again and again.
func TestStrangersChainsAreCheap(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	must(t, err)
	made := func(names ...string) []byte {
		c := *ca.Cert
		c.RawSubject, c.Subject.CommonName, c.DNSNames = nil, "eve", names
		c.PublicKey, c.SignatureAlgorithm = key.Public(), x509.ECDSAWithSHA512
		der, err := x509.CreateCertificate(rand.Reader, &c, &c, key.Public(), key)
		must(t, err)
		return der
	}
	s, leaf := server(t), made()
	cost := func(chain ...[]byte) float64 { // each check of a signature allocates
		c := as(nil, tls.VersionTLS13)
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: chain, PrivateKey: key}, nil
		}
		return testing.AllocsPerRun(1, func() {
			if dial(s, c).Err == nil {
				t.Error("it is let in")
			}
		})
	}
	if alone, looped := cost(leaf), cost(leaf, made("eve")); looped > 1.5*alone {
		t.Errorf("%v allocations; %v for the leaf alone", looped, alone)
	}
}

func TestReloadKeepsWhatWorks(t *testing.T) {
	dir, next := t.TempDir(), ca.Issue("broker")
	s := server(t, func(o *Options) { o.Keys, o.Peers = file(dir, "k", broker.PEM()), true })
	for why, content := range map[string][]byte{
		"no end": next.PEM()[:400], "neither": nil, "no private key": next.CertPEM(),
		"belongs to none": append(next.KeyPEM(), broker.CertPEM()...),
		"valid only from": ca.Issue("broker", pki.Expired).PEM(), "would refuse": pki.NewCA("new").Issue("broker").PEM(),
		"ssl.allow.dn.changes": alice.PEM(), "ssl.allow.san.changes": ca.Issue("broker", elsewhere).PEM(),
		"usage clientAuth": ca.Issue("broker", func(draft *pki.Identity) {
			draft.Cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		}).PEM(),
	} {
		pki.Write(dir, "k", content)
		_, err := s.Reload(time.Now())
		if !strings.Contains(fmt.Sprint(err), why) || !s.Figures().Stale || !shown(s, "localhost", broker) {
			t.Errorf("%v; want %s", err, why)
		}
	}
	pki.Write(dir, "k", next.PEM())
	if !reload(t, s, 0) || reload(t, s, 0) || s.Figures().Stale || !shown(s, "localhost", next) {
		t.Error("the good one was not taken, once")
	}
}

func TestTicketKeysExpire(t *testing.T) {
	for rotations, want := range map[time.Duration]uint64{2: 1, 3: 0} {
		s, c := server(t), as(alice, tls.VersionTLS13)
		dial(s, c)
		for i := range rotations {
			reload(t, s, (i+1)*ticketPeriod)
		}
		if dial(s, c); s.Figures().Resumed != want {
			t.Errorf("after %d rotations: %+v", rotations, s.Figures())
		}
	}
}

func TestUnfinishedHandshakesLeaveNothing(t *testing.T) {
	s, before := server(t), runtime.NumGoroutine()
	for _, size := range []int{1, 4000} {
		h, record := s.Accept(), append([]byte{22, 3, 1, byte(size >> 8), byte(size)}, make([]byte, size)...)
		h.Feed([]byte("\x16\x03\x01\x00\x04\x01\x00\xff\xff"))
		var err error
		for ; err == nil; err = h.Step().Err {
			h.Feed(record)
		}
		if err != errTooLong {
			t.Error(err)
		}
	}
	h, hello := s.Accept(), clientHello()
	if h.Feed(hello[:100]) || !h.Feed(hello[100:]) || h.Step().Out == nil {
		t.Fatal("a step is for a whole record")
	}
	if h.Abort(); runtime.NumGoroutine() > before || s.Figures().Failed != 3 {
		t.Errorf("%d goroutines, %d before; %+v", runtime.NumGoroutine(), before, s.Figures())
	}
}

func TestPeersCheckWhomTheyDial(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	accepting := server(t, func(o *Options) { o.Peers = true })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if k, err := accepting.Secure(c, ""); err == nil {
				_, _ = k.Write([]byte("hi, core"))
			}
			_ = c.Close()
		}
	}()
	for why, change := range map[string]func(*Options){
		"<nil>":             func(*Options) {},
		"not elsewhere":     func(o *Options) { o.AnyHost = false },
		"unknown authority": func(o *Options) { o.Trust = text(pki.NewCA("other").CertPEM()) },
		"revoked":           func(o *Options) { o.CRLs = text(ca.CRL(broker)) },
	} {
		c, err := net.Dial("tcp", l.Addr().String())
		must(t, err)
		k, err := server(t, func(o *Options) { o.Peers, o.AnyHost = true, true }, change).Secure(c, "elsewhere")
		if !strings.Contains(fmt.Sprint(err), why) {
			t.Errorf("%v; want %s", err, why)
		} else if err == nil {
			b := make([]byte, 9)
			_, _ = k.Read(b[:4])
			_, r := k.Detach()
			if n, _, err := r.Open(b, nil); !bytes.Equal(b[:n], []byte("core")) {
				t.Errorf("read ahead: %q, %v", b[:n], err)
			}
		}
		_ = c.Close()
	}
}

// engine/tlsbuf counts on it that a fault comes out of crypto/tls, its assembly too, as a panic with an address.
func TestSealOfPageThatFaults(t *testing.T) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	page, err := syscall.Mmap(-1, 0, 4096, syscall.PROT_NONE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	must(t, err)
	for _, version := range versions {
		func() {
			defer func() {
				if _, fault := recover().(interface{ Addr() uintptr }); !fault {
					t.Errorf("%x: no fault", version)
				}
			}()
			dial(server(t), as(alice, version)).Records.Seal(nil, page)
		}()
	}
	must(t, syscall.Munmap(page))
}

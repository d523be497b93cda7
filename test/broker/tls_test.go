package broker

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/process"
	"millrace/test/pki"
)

// mutualTLS is a broker whose second listener demands certificates.
type mutualTLS struct {
	*Process
	ca        *pki.Identity
	dir, addr string
}

func startMutualTLS(t *testing.T, args ...string) *mutualTLS {
	t.Parallel()
	m, more := planMutualTLS(t)
	m.Process = Start(t, "", slices.Concat(args, []string{"--listen", "127.0.0.1:0", "--cores", "2"}, more)...)
	return m
}

// planMutualTLS has no process yet. args add the listener to one.
func planMutualTLS(t *testing.T) (m *mutualTLS, args []string) {
	m = &mutualTLS{ca: pki.NewCA("ca"), dir: t.TempDir(), addr: fmt.Sprint("127.0.0.1:", process.FreePort())}
	return m, append(args, "--listen", "SSL://"+m.addr,
		"--set", "ssl.keystore.location="+pki.Write(m.dir, "key", m.ca.Issue("broker").PEM()),
		"--set", "ssl.truststore.certificates="+string(m.ca.CertPEM()), "--set", "ssl.client.auth=required",
		"--set", "listener.name.ssl.ssl.crl.location="+pki.Write(m.dir, "crl", m.ca.CRL()),
		"--set", "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/U")
}

func (m *mutualTLS) as(who *pki.Identity) *tls.Config {
	return &tls.Config{RootCAs: m.ca.Pool(), ServerName: "localhost", Certificates: []tls.Certificate{who.TLS()}}
}

func (m *mutualTLS) connect(t *testing.T, who *pki.Identity) *tls.Conn {
	c := tls.Client(dial(t, m.addr), m.as(who))
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	must(t, c.Handshake())
	return c
}

// echoes writes values from a byte to half a megabyte, and reads them back.
func echoes(t *testing.T, addr, topic string, opts ...kgo.Opt) {
	c := dialled(t, addr, append(opts, kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics(topic),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	var want []*kgo.Record
	for i := range 160 {
		want = append(want, &kgo.Record{Topic: topic, Value: randomBytes(1 << (i % 20))})
	}
	ctx := within(t, time.Minute)
	must(t, c.ProduceSync(ctx, want...).FirstErr())
	for n := 0; n < len(want); {
		fetches := c.PollFetches(ctx)
		must(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if n++; !bytes.Equal(r.Value, want[r.Offset].Value) {
				t.Fatalf("offset %d differs", r.Offset)
			}
		}
	}
}

func TestTLSCarriesRecords(t *testing.T) {
	onEngines(t, func(t *testing.T, engine string) {
		m := startMutualTLS(t, "--io", engine)
		alice := m.ca.Issue("alice")
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			config := m.as(alice)
			config.MaxVersion = version
			echoes(t, m.addr, fmt.Sprint(version), kgo.DialTLSConfig(config))
		}
		await(t, "the login in the audit log", func() bool { return strings.Contains(m.Log(), "User:ALICE") })

		c := m.connect(t, alice)
		exchange(t, c, kmsg.NewPtrApiVersionsRequest())
		must(t, c.CloseWrite())
		if last, err := io.ReadAll(c.NetConn()); len(last) != 24 {
			t.Errorf("%x, %v; want close_notify", last, err)
		}
		plain := dial(t, m.addr)
		_, _ = plain.Write(frameOf(kmsg.NewPtrApiVersionsRequest()))
		if got, err := io.ReadAll(plain); !bytes.HasPrefix(got, []byte{21, 3}) {
			t.Errorf("%x, %v; want an alert", got, err)
		}
		m.Stop(t)
	})
}

func TestTLSReload(t *testing.T) {
	m := startMutualTLS(t)
	alice, bob := m.ca.Issue("alice"), m.ca.Issue("bob")
	earlier, next := m.connect(t, bob), m.ca.Issue("broker")
	file := pki.Write(m.dir, "key", next.PEM())
	m.Signal(syscall.SIGHUP)
	await(t, "the new certificate", func() bool {
		return m.connect(t, bob).ConnectionState().PeerCertificates[0].Equal(next.Cert)
	})
	admin := kadm.NewClient(dialled(t, m.addr, kgo.DialTLSConfig(m.as(bob))))
	set := func(value string) error {
		list, err := admin.AlterBrokerConfigs(within(t, time.Minute),
			[]kadm.AlterConfig{{Name: "listener.name.ssl.ssl.keystore.location", Value: &value}}, 1)
		must(t, err)
		return list[0].Err
	}
	if set(pki.Write(m.dir, "other", next.PEM())) == nil {
		t.Error("a client has chosen the file")
	}
	pki.Write(m.dir, "crl", m.ca.CRL(alice))
	must(t, set(file))
	if _, err := m.connect(t, alice).Read(make([]byte, 1)); !strings.Contains(fmt.Sprint(err), "bad certificate") {
		t.Errorf("revoked: %v", err)
	}
	if pki.Write(m.dir, "key", nil); set(file) == nil {
		t.Error("an empty file was taken")
	}
	for _, c := range []net.Conn{earlier, m.connect(t, bob)} {
		exchange(t, c, kmsg.NewPtrApiVersionsRequest())
	}
	_, metrics := m.probe(t, "/metrics")
	for _, want := range []string{`tls_reload_failed{listener="SSL"} 1`, `{listener="SSL",result="failed"} 1`,
		fmt.Sprint(`{kind="certificate",listener="SSL"} `, float64(next.Cert.NotAfter.Unix()))} {
		if !strings.Contains(metrics, want) {
			t.Errorf("no %s", want)
		}
	}
}

func TestTLSOfAdminServer(t *testing.T) {
	m := startMutualTLS(t, "--set", "admin.security.protocol=SSL", "--set", "listener.name.admin.ssl.client.auth=required")
	for who, want := range map[*pki.Identity]bool{m.ca.Issue("alice"): true, pki.NewCA("ca").Issue("alice"): false} {
		c := http.Client{Transport: &http.Transport{TLSClientConfig: m.as(who)}}
		resp, err := c.Get("https://" + m.Admin + "/healthz")
		if (err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK) != want {
			t.Errorf("%v; want it served: %v", err, want)
		}
	}
}

// firstFlight is a hello that offers so many protocols, each of which a parser makes a string of.
func firstFlight(protocols int) []byte {
	var c deaf
	_ = tls.Client(&c, &tls.Config{ServerName: "localhost", NextProtos: slices.Repeat([]string{"x"}, protocols)}).Handshake()
	return c.written
}

type deaf struct {
	net.Conn
	written []byte
}

func (*deaf) Read([]byte) (int, error) { return 0, io.EOF }

func (d *deaf) Write(b []byte) (int, error) {
	d.written = append(d.written, b...)
	return len(b), nil
}

// Clients stop within their hello, and after hellos up to the largest.
func TestSlowTLSClients(t *testing.T) {
	m := startMutualTLS(t)
	alice := m.ca.Issue("alice")
	hellos := [][]byte{firstFlight(0)[:200], firstFlight(19_000)[:39_000], firstFlight(19_000), firstFlight(750)}
	before, most := m.Resident(t), int64(0)
	for i := range 5000 {
		_, _ = dial(t, m.addr).Write(hellos[i*len(hellos)/5000])
		if i%250 == 249 {
			exchange(t, m.connect(t, alice), kmsg.NewPtrApiVersionsRequest())
			most = max(most, m.Resident(t)-before)
		}
	}
	if t.Logf("%d MiB more", most>>20); most > 256<<20 {
		t.Fail()
	}
	m.Stop(t)
}

// secure has the brokers speak TLS with each other.
func (c trio) secure() (ca *pki.Identity) {
	ca = pki.NewCA("ca")
	c.Settings["peer.security.protocol"], c.Settings["listener.name.peer.ssl.client.auth"] = "SSL", "required"
	c.Settings["ssl.keystore.location"] = pki.Write(c.Dir, "key", ca.Issue("broker").PEM())
	c.Settings["ssl.truststore.location"] = pki.Write(c.Dir, "ca", ca.CertPEM())
	return ca
}

func TestTLSBetweenPeers(t *testing.T) {
	c := planTrio(t)
	ca := c.secure()
	c.start()
	for _, topic := range []string{"a", "b", "c"} {
		must(t, c.Create(t.Context(), topic, 1, "min.insync.replicas", "3"))
		echoes(t, c.Nodes[0].Addr, topic)
	}
	old := &tls.Config{RootCAs: ca.Pool(), MaxVersion: tls.VersionTLS12}
	if _, err := tls.Dial("tcp", c.Nodes[0].Peer, old); !strings.Contains(fmt.Sprint(err), "protocol version") {
		t.Errorf("TLS 1.2: %v", err)
	}
	for _, n := range c.Nodes {
		if strings.Contains(n.Log(), "TLS record") {
			t.Errorf("node %d has lost a link", n.ID)
		}
	}
}

package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/engine/sasl"
	"millrace/engine/sasl/scram"
	"millrace/internal/tlsio/fake"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// saslRig has one core with SASL, and sessions of a minute. Passwords are the users' names; the bearer token "good" is
// alice's for 20 s. Those that come by connect need no login.
type saslRig struct{ *rig }

func newSASLRig(t testing.TB) saslRig {
	r := saslRig{newRig(t, 1)}
	l := &sasl.Listener{FailureDelay: 100 * time.Millisecond, Verify: func(token string, now int64) (string, int64, error) {
		if token != "good" {
			return "", 0, errors.New("bad")
		}
		return "alice", now + 20_000, nil
	}}
	for _, name := range []string{sasl.Plain, sasl.ScramSHA256, sasl.OAuthBearer} {
		l.Mechanisms = append(l.Mechanisms, sasl.Mechanism{Name: name, ReauthMillis: 60_000})
	}
	r.cores[0].initLogins([]Listener{{SASL: l}})
	r.put("alice", "alice")
	r.put("admin", "admin")
	r.create("t", 1)
	return r
}

func scramUser(name string) raftmeta.ScramUser {
	return raftmeta.ScramUser{Name: name, Mechanism: raftmeta.ScramSHA256}
}

func (r saslRig) alter(cmd raftmeta.AlterScram) {
	r.quorum.Propose(cmd, func(raftmeta.Outcome, error) {})
	r.run()
}

func (r saslRig) put(name, password string) {
	c, _ := scram.FromPassword(scramUser(name), password, "salt", 1)
	r.alter(raftmeta.AlterScram{Put: []raftmeta.Credential{c}})
}

func (r saslRig) guest(host string) int32 {
	r.nextFd++
	n := &conn.Newcomer{Fd: r.nextFd, Host: host, Unknown: true}
	r.ends[n.Fd] = &end{}
	r.cores[0].inbox.Post(func(c *Core) { c.changed.conns++; c.net.Adopt(n) })
	r.run()
	return n.Fd
}

func handshake(mechanism string) kmsg.Request {
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
}

func saslToken(text string) kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(text)}
}

func pipeline(requests ...kmsg.Request) (b []byte) {
	for _, req := range requests {
		b = append(b, formatter.AppendRequest(nil, req, 1)...)
	}
	return b
}

const asAlice = "\x00alice\x00alice"

// login sends a handshake and one token, and says how long the answer took.
func (r saslRig) login(fd int32, mechanism, token string) (resp *kmsg.SASLAuthenticateResponse, took time.Duration) {
	r.t.Helper()
	r.ask(fd, handshake(mechanism))
	for r.write(fd, pipeline(saslToken(token))); len(r.ends[fd].got) == 0 && took < time.Minute; r.run() {
		took += 50 * time.Millisecond
		r.now.Mono = r.now.Mono.Add(50 * time.Millisecond)
	}
	return r.answer(fd, saslToken("")).(*kmsg.SASLAuthenticateResponse), took
}

func (r saslRig) alice(fd int32) int32 {
	r.t.Helper()
	if resp, took := r.login(fd, sasl.Plain, asAlice); resp.SessionLifetimeMillis != 60_000 || took > 0 {
		r.t.Fatalf("%+v after %v", resp, took)
	}
	return fd
}

// open is how many connections there are.
func (r saslRig) open() int { return r.cores[0].net.Figures().Live }

// No mechanism lets a client act as another user.
func TestCVE_2017_12610(t *testing.T) {
	r := newSASLRig(t)
	for mechanism, token := range map[string]string{sasl.Plain: "%s" + asAlice, sasl.ScramSHA256: "n,a=%s,n=alice,r=x",
		sasl.OAuthBearer: "n,a=%s,\x01auth=Bearer good\x01\x01"} {
		for authzid, want := range map[string]protocol.Code{"alice": 0, "admin": protocol.SaslAuthenticationFailed} {
			fd := r.guest("10.0.0.1")
			resp, _ := r.login(fd, mechanism, fmt.Sprintf(token, authzid))
			if resp.ErrorCode != int16(want) || r.ends[fd].shut != (want != 0) {
				t.Errorf("%s as %s: %+v", mechanism, authzid, resp)
			}
		}
	}
}

// No credential makes clients, or the broker for PLAIN, iterate without end.
func TestCVE_2026_10143(t *testing.T) {
	r := newRig(t, 1)
	for n, good := range map[int32]bool{-1: false, 4095: false, 4096: true, 16384: true, 16385: false, 1 << 30: false} {
		resp := r.ask(r.connect(0), &kmsg.AlterUserSCRAMCredentialsRequest{
			Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				{Name: fmt.Sprint(n), Mechanism: 1, Iterations: n, Salt: []byte("s"), SaltedPassword: []byte("p")}},
		}).(*kmsg.AlterUserSCRAMCredentialsResponse)
		_, stored := r.quorum.Image().Credentials().Get(fmt.Sprint(n), 1)
		if stored != good || (resp.Results[0].ErrorCode == int16(protocol.UnacceptableCredential)) == good {
			t.Errorf("%d iterations: %+v", n, resp)
		}
	}
}

// No path, URL, class or secret of ssl.* or sasl.* comes from a client, by either API.
func TestCVE_2025_27819(t *testing.T) {
	r := newRig(t, 1)
	fd, value := r.connect(0), new("file:///canary")
	for _, base := range configdef.BrokerNames() {
		if !strings.HasPrefix(base, "ssl.") && !strings.HasPrefix(base, "sasl.") {
			continue
		}
		for _, name := range []string{base, "listener.name.plaintext." + base, "listener.name.plaintext.plain." + base} {
			for _, broker := range []string{"", "1"} {
				set := r.ask(fd, &kmsg.IncrementalAlterConfigsRequest{
					Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 4, ResourceName: broker,
						Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: value}}}},
				}).(*kmsg.IncrementalAlterConfigsResponse)
				replaced := r.ask(fd, &kmsg.AlterConfigsRequest{
					Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: 4, ResourceName: broker,
						Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: value}}}},
				}).(*kmsg.AlterConfigsResponse)
				if set.Resources[0].ErrorCode == 0 || replaced.Resources[0].ErrorCode == 0 ||
					bytes.Contains(raftmeta.EncodeImage(r.quorum.Image()), []byte(*value)) {
					t.Fatalf("%s of broker %q is taken", name, broker)
				}
			}
		}
	}
}

func TestNothingIsServedWithoutALogin(t *testing.T) {
	r := newSASLRig(t)
	for key := range protocol.Key(protocol.KeyCount) {
		if !rules[key].Served || key == protocol.ApiVersions || key == protocol.SaslHandshake ||
			key == protocol.SaslAuthenticate {
			continue
		}
		req := kmsg.RequestForKey(int16(key))
		req.SetVersion(protocol.VersionsOf(key).Max)
		for _, before := range [][]kmsg.Request{nil, {handshake(sasl.Plain)},
			{handshake(sasl.Plain), saslToken("\x00alice\x00wrong")},
			{handshake(sasl.ScramSHA256), saslToken("n,,n=alice,r=x")},
			{handshake(sasl.OAuthBearer), saslToken("n,,\x01auth=Bearer bad\x01\x01")}} {
			r.write(r.guest("10.0.0.1"), pipeline(append(before, req)...))
			if r.pass(1); r.open() > 0 || r.cores[0].stats.APIs[key].Requests > 0 {
				t.Fatalf("%v after %d requests", key, len(before))
			}
		}
	}
}

func TestReauthenticationBehindRequestsInFlight(t *testing.T) {
	r := newSASLRig(t)
	fd := r.alice(r.guest("10.0.0.1"))
	r.pass(59)
	r.held = true
	all := []kmsg.Request{produceRequest("t", 0, records(1, "v")), fetchRequest("t", 0, 0, 30_000),
		handshake(sasl.Plain), saslToken(asAlice), produceRequest("t", 0, records(1, strings.Repeat("v", 200_000)))}
	r.write(fd, pipeline(all...))
	r.pass(2) // the session ends while the disk holds everything up
	r.release()
	for _, req := range all[:4] {
		r.answer(fd, req)
	}
	if p := produced(t, r.answer(fd, all[4])); p.ErrorCode != 0 || p.BaseOffset != 1 {
		t.Errorf("%+v", p)
	}
}

func TestJavaCannotBufferItsHandshake(t *testing.T) {
	r := newSASLRig(t)
	fd, produce := r.alice(r.guest("10.0.0.1")), produceRequest("t", 0, records(1, "v"))
	r.write(fd, append(pipeline(produce), formatter.AppendRequest(nil, handshake(sasl.Plain), 1<<31-8)...))
	const buffered = 16709 + 16704 // SSLSession's packet and application buffer sizes
	if r.answer(fd, produce); len(r.ends[fd].got) <= buffered {
		t.Fatalf("a response of %d bytes", len(r.ends[fd].got))
	}
	resp := r.answer(fd, handshake(sasl.Plain)).(*kmsg.SASLHandshakeResponse)
	if resp.ErrorCode != 0 || !slices.Equal(slices.Compact(resp.SupportedMechanisms), []string{sasl.Plain}) {
		t.Fatalf("%+v", resp)
	}
	if resp := r.ask(fd, saslToken(asAlice)).(*kmsg.SASLAuthenticateResponse); resp.ErrorCode != 0 {
		t.Errorf("%+v", resp)
	}
}

func TestSessionsEnd(t *testing.T) {
	r := newSASLRig(t)
	asks, idle, late, parked := r.alice(r.guest("a")), r.alice(r.guest("a")), r.alice(r.guest("a")), r.guest("a")
	if resp, _ := r.login(parked, sasl.OAuthBearer, "n,,\x01auth=Bearer good\x01\x01"); resp.SessionLifetimeMillis != 20_000 {
		t.Fatalf("%+v", resp)
	}
	fetch := fetchRequest("t", 0, 0, 3_600_000)
	r.write(parked, pipeline(fetch))
	if r.pass(19); len(r.ends[parked].got) > 0 {
		t.Fatal("the fetch does not wait")
	}
	r.pass(1)
	r.answer(parked, fetch) // so nothing that is written later reaches it
	r.pass(40)
	if r.write(asks, pipeline(&kmsg.MetadataRequest{})); len(r.ends[asks].got) > 0 || r.open() != 2 {
		t.Errorf("a request after the end: %d connections", r.open())
	}
	r.pass(9)
	r.alice(late)
	if r.pass(1); !r.ends[idle].shut || r.open() != 1 || r.cores[0].stats.Logins.Expired != 3 {
		t.Errorf("%d connections, %+v", r.open(), r.cores[0].stats.Logins)
	}
}

// A login waits behind a Produce. To close the connection meanwhile would lose an answer, and have records sent twice.
func TestSessionsOutlastASlowProduce(t *testing.T) {
	r := newSASLRig(t)
	fd, produce := r.alice(r.guest("a")), produceRequest("t", 0, records(1, "v"))
	r.pass(59)
	r.held, produce.TimeoutMillis = true, 30_000
	r.write(fd, pipeline(produce))
	if r.pass(15); r.ends[fd].shut {
		t.Fatal("closed while its request waits")
	}
	r.release()
	if resp := r.answer(fd, produce).(*kmsg.ProduceResponse); resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("%+v", resp)
	}
	if r.pass(11); !r.ends[fd].shut {
		t.Error("it stays without a login")
	}
}

func TestDeletedUsers(t *testing.T) {
	r := newSASLRig(t)
	fd, racing := r.alice(r.guest("a")), r.guest("a")
	r.login(r.guest("a"), sasl.Plain, "\x00admin\x00admin")
	if r.put("alice", "new"); r.open() != 3 {
		t.Fatal("a new password ends sessions")
	}
	r.ask(racing, handshake(sasl.Plain))
	r.ends[racing].in = pipeline(saslToken("\x00alice\x00new"))
	r.feed(racing)
	r.turn(0) // a helper has found the password right
	r.alter(raftmeta.AlterScram{Drop: []raftmeta.ScramUser{scramUser("alice")}})
	if !r.ends[fd].shut {
		t.Error("her connection is open")
	}
	if r.pass(1); r.answer(racing, saslToken("")).(*kmsg.SASLAuthenticateResponse).ErrorCode == 0 || r.open() != 1 {
		t.Errorf("a login that was under way: %d connections", r.open())
	}
}

func TestFailuresDelayOnlyFailures(t *testing.T) {
	r := newSASLRig(t)
	fails := func(host, user string, want time.Duration) {
		t.Helper()
		if resp, took := r.login(r.guest(host), sasl.Plain, "\x00"+user+"\x00x"); resp.ErrorCode == 0 || took != want {
			t.Errorf("%s from %s: %+v after %v", user, host, resp, took)
		}
	}
	guess := func() {
		for range 100 {
			r.write(r.guest("10.0.0.1"), pipeline(handshake(sasl.Plain), saslToken("\x00alice\x00guess")))
		}
	}
	guess()
	r.alice(r.guest("10.0.0.1"))
	fails("10.0.0.2", "nobody", 100*time.Millisecond)
	fails("10.0.0.2", "alice", 5*time.Second)
	guess()
	fails("10.0.0.1", "admin", 5*time.Second)
	r.pass(11)
	fails("10.0.0.1", "alice", 100*time.Millisecond)
}

func TestSlowGuestsLockNobodyOut(t *testing.T) {
	r := newSASLRig(t)
	member, slow := r.alice(r.guest("2001:db8::1")), r.guest("10.0.0.2")
	most := append(binary.BigEndian.AppendUint32(nil, conn.TokenFrameMax), make([]byte, 30_000)...)
	for i := range 5000 {
		fd := r.guest(fmt.Sprintf("2001:db8::%x", i))
		if i >= 4000 {
			r.write(fd, append(pipeline(&kmsg.SASLHandshakeRequest{Mechanism: sasl.Plain}), most...))
		}
		if f := r.cores[0].net.Figures(); f.Guests > 1000 || f.GuestBytes > 16<<20 || f.Received > 16<<10 {
			t.Fatalf("with %d: %+v", i, f)
		}
	}
	r.alice(slow)
	r.alice(r.guest("2001:db8::1"))
	if r.pass(9); r.open() < 400 {
		t.Errorf("%d connections are left before their time", r.open())
	}
	r.pass(1)
	if f := r.cores[0].net.Figures(); f.Live != 3 || f.GuestBytes != 0 || r.ends[member].shut {
		t.Errorf("after ten seconds: %+v", f)
	}
}

func TestFramesOfGuestsAreSmall(t *testing.T) {
	r := newSASLRig(t)
	for size, before := range map[uint32][]byte{8 << 10: nil, conn.TokenFrameMax: pipeline(handshake(sasl.Plain))} {
		for more := range uint32(2) {
			was := r.open()
			if r.write(r.guest("a"), binary.BigEndian.AppendUint32(before, size+more)); r.open()-was != int(1-more) {
				t.Errorf("%d bytes: %d connections more", size+more, r.open()-was)
			}
		}
	}
}

func TestSmallRequestsHaveToEnd(t *testing.T) {
	r := saslRig{newRig(t, 1)}
	drips, steady, frame := r.connect(0), r.connect(0), pipeline(&kmsg.MetadataRequest{})
	r.write(drips, []byte{0, 0, 1, 0})
	r.write(steady, frame[:5])
	both := func() {
		r.write(drips, []byte{0})
		r.write(steady, append(bytes.Clone(frame[5:]), frame[:5]...)) // always in the middle of one
	}
	if r.pass(30, both); r.open() != 2 {
		t.Error("closed early")
	}
	if r.pass(2, both); r.open() != 1 || r.ends[steady].shut {
		t.Errorf("%d connections", r.open())
	}
}

// FuzzLogin sends any bytes in pieces of any size, while time passes. Nobody gets a principal without its secret, and
// nothing is left of a connection.
func FuzzLogin(f *testing.F) {
	versions, metadata := kmsg.NewPtrApiVersionsRequest(), &kmsg.MetadataRequest{}
	f.Add(pipeline(versions, handshake(sasl.Plain), saslToken(asAlice), metadata, handshake(sasl.Plain),
		saslToken(asAlice), handshake(sasl.OAuthBearer)), uint8(30), uint16(100))
	f.Add(pipeline(handshake(sasl.ScramSHA256), saslToken("n,,n=admin,r=x"), saslToken("c=biws,r=x,p=")), uint8(9), uint16(0))
	f.Add(pipeline(handshake(sasl.OAuthBearer), saslToken("n,,\x01auth=Bearer x\x01\x01"), saslToken("\x01"), versions),
		uint8(200), uint16(9000))
	f.Add(append(pipeline(&kmsg.SASLHandshakeRequest{Mechanism: sasl.Plain}), "\x00\x00\x00\x0c"+asAlice...), uint8(0), uint16(1))
	r := newSASLRig(f)
	f.Fuzz(func(t *testing.T, sent []byte, piece uint8, millis uint16) {
		r.t = t
		fd := r.guest("10.0.0.1")
		for b := range slices.Chunk(sent, int(piece)+1) {
			r.now.Mono = r.now.Mono.Add(time.Duration(millis) * time.Millisecond)
			r.write(fd, b)
			for cn := range r.cores[0].net.All() {
				user := strings.TrimPrefix(cn.Session().Principal, "User:")
				if user != "" && !bytes.Contains(sent, []byte(user+"\x00"+user)) && !bytes.Contains(sent, []byte("good")) {
					t.Fatalf("logged in as %q", user)
				}
			}
		}
		r.cores[0].inbox.Post(func(c *Core) { c.hangUpIdle(true) })
		if r.pass(6); r.cores[0].net.Figures() != (conn.Figures{}) {
			t.Fatalf("left: %+v", r.cores[0].net.Figures())
		}
		delete(r.ends, fd)
	})
}

// The passwords of a network that has wasted handshakes are checked one after the other, but all of them.
func TestGuessesAreSlowedDown(t *testing.T) {
	r := newSASLRig(t)
	for range 20 {
		r.nextFd++
		n := &conn.Newcomer{Fd: r.nextFd, Host: "10.0.0.1", Unknown: true, TLS: &fake.Acceptor{}}
		r.ends[n.Fd] = &end{}
		r.cores[0].inbox.Post(func(c *Core) { c.changed.conns++; c.net.Adopt(n) })
		r.run()
		r.write(n.Fd, fake.NewClient(1, "").Hello())
		r.ends[n.Fd].shut = true
		r.write(n.Fd, nil)
	}
	for i, want := range []time.Duration{0, 50 * time.Millisecond, 50 * time.Millisecond} {
		if resp, took := r.login(r.guest("10.0.0.1"), sasl.Plain, asAlice); resp.ErrorCode != 0 || took != want {
			t.Errorf("login %d: %+v after %v", i, resp, took)
		}
		r.alice(r.guest("10.0.0.2"))
	}
}

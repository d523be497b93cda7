package sim

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta/acl"
)

// simGuest is known by its certificate or by a password, and tries everything.
type simGuest struct {
	*security
	link *link
	user string
	in   bool
	at   map[*dataTopic]int64
}

func newGuest(s *security) *simGuest {
	g := &simGuest{security: s, user: pick(s.b, guestNames...), at: map[*dataTopic]int64{}}
	g.link = newLink(s.b, g.login, func() { g.in = false })
	g.link.principal = pick(s.b, "User:"+g.user, "User:"+g.user, "")
	return g
}

func (g *simGuest) login() {
	if g.link.principal != "" {
		g.next()
		return
	}
	b, from, password := g.b, g.now(), g.user
	if !b.ending && b.rng.IntN(8) == 0 {
		password = "wrong"
	}
	g.link.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}, func(kmsg.Response) {})
	token := []byte("\x00" + g.user + "\x00" + password)
	g.link.ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token}, func(r kmsg.Response) {
		g.in = r.(*kmsg.SASLAuthenticateResponse).ErrorCode == 0
		b.check(slices.ContainsFunc(g.policies[from:], func(p policy) bool {
			return g.in == (p.users[g.user] && password == g.user)
		}), "%s with password %s: let in is %v", g.user, password, g.in)
		if g.in {
			b.w.Tally[Logins]++
		}
	})
	g.link.ask(&kmsg.MetadataRequest{Version: 9}, func(kmsg.Response) { // without waiting for the verdict
		b.check(g.in, "%s is served after a login that failed", g.user)
		g.next()
	})
}

func (g *simGuest) next() {
	if g.b.ending {
		return
	}
	g.link.soon(time.Millisecond, func() {
		if g.b.rng.IntN(50) == 0 {
			g.tamper()
			return
		}
		pick(g.b, g.write, g.write, g.read, g.list)(pick(g.b, g.vaults...), g.now())
	})
}

// tamper changes a record on its way: there must be no answer.
func (g *simGuest) tamper() {
	wire := g.link.tls.Seal(g.link.format.AppendRequest(nil, &kmsg.MetadataRequest{}, -1))
	if len(wire) == 0 { // kept for after the handshake
		g.link.drop()
		return
	}
	wire[len(wire)-1] ^= 1
	g.link.conn.Write(wire)
	g.b.w.Tally[Tampered]++
}

// record has its number at its end, before the count of its headers.
func (s *security) record(size int) []byte {
	var b batch.Builder
	b.Reset(batch.Options{})
	b.Add(s.b.w.now.Wall, nil, binary.BigEndian.AppendUint32(make([]byte, size), uint32(len(s.sent))), nil)
	s.sent = append(s.sent, s.now())
	v, _ := b.Finish()
	return v
}

func allowed(code int16) bool { return protocol.Code(code) != protocol.TopicAuthorizationFailed }

func (g *simGuest) write(t *dataTopic, from int) {
	number := len(g.sent)
	g.link.ask(produceTo(t.id, 0, g.record(0)), func(r kmsg.Response) {
		ok := allowed(r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		if g.judge(from, g.user, acl.Write, t.name, ok); !ok {
			g.sent[number] = -1
		}
		g.next()
	})
}

// read may wait: what is written after a right was taken must not come.
func (g *simGuest) read(t *dataTopic, from int) {
	req := fetchFrom(t.id, 0, g.at[t], 1<<20)
	req.MinBytes, req.MaxWaitMillis = pick[int32](g.b, 1, 500), 40
	g.link.fetch(req, func(p *kmsg.FetchResponseTopicPartition) {
		for rest := p.RecordBatches; len(rest) > 0; {
			v := batch.View(rest[:batch.LogOverhead+int(binary.BigEndian.Uint32(rest[8:]))])
			sent := g.sent[binary.BigEndian.Uint32(v[len(v)-5:])]
			g.b.check(sent >= 0, "%s has a record that was refused", t.name)
			from, g.at[t], rest = max(from, sent), v.NextOffset(), rest[len(v):]
		}
		if protocol.Code(p.ErrorCode) == protocol.OffsetOutOfRange { // a power loss under durability write
			g.at[t] = 0
		}
		g.judge(from, g.user, acl.Read, t.name, allowed(p.ErrorCode) || len(p.RecordBatches) > 0)
		g.next()
	})
}

func (g *simGuest) list(t *dataTopic, from int) {
	g.link.ask(&kmsg.MetadataRequest{Version: 12}, func(r kmsg.Response) {
		g.judge(from, g.user, acl.Describe, t.name, slices.ContainsFunc(r.(*kmsg.MetadataResponse).Topics,
			func(m kmsg.MetadataResponseTopic) bool { return m.TopicID == t.id }))
		g.next()
	})
}

// newHog produces as fast as it is answered, and tells the sizes of its requests.
func newHog(s *security, answered func(bytes int)) (l *link) {
	var write func()
	write = func() {
		req := produceTo(s.vaults[0].id, 0, s.record(600))
		l.ask(req, func(r kmsg.Response) {
			if r.(*kmsg.ProduceResponse).ThrottleMillis > 0 {
				s.b.w.Tally[Throttled]++
			}
			answered(len(l.format.AppendRequest(nil, req, 0)))
			write()
		})
	}
	l = newLink(s.b, write, nil)
	l.stays = true
	return l
}

package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/engine"
	"millrace/engine/authz"
	"millrace/engine/sasl"
	"millrace/engine/sasl/scram"
	"millrace/internal/tlsio/fake"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// A secured run has TLS on all connections. The usual clients are a super user's; beside them guests use what their
// rights allow, which change all the time. An answer has to be right by some policy that was in force between the
// request and the answer.

const superUser = "User:root"

var (
	guestNames = []string{"ann", "bob"}
	vaultNames = []string{"vault-a", "vault-ab", "vault-b"}
)

type security struct {
	b        *brokerRun
	open     bool  // allow.everyone.if.no.acl.found
	saslFd   int32 // the second listener
	policies []policy
	vaults   []*dataTopic
	sent     []int // the policy in force when each record was sent, by its number; −1: it was refused
}

// policy is who is known, and who may do what.
type policy struct {
	acls  []acl.Binding
	users map[string]bool
}

func pick[T any](b *brokerRun, list ...T) T { return list[b.rng.IntN(len(list))] }

func newSecurity(b *brokerRun, create func(string, int, ...raftmeta.Config) *dataTopic) *security {
	s := &security{b: b, open: b.rng.IntN(2) == 0, policies: []policy{{users: map[string]bool{}}}}
	for _, name := range vaultNames {
		s.vaults = append(s.vaults, create(name, 1, b.configs()...))
	}
	for range 4 + b.rng.IntN(4) {
		newGuest(s)
	}
	return s
}

// guard changes what a broker is started with.
func (s *security) guard(cfg *engine.Config, h *engine.SimHooks) {
	cfg.Authorizer = authz.Options{On: true, SuperUsers: []string{superUser}, AllowIfNoACL: s.open}
	h.Bound[0].Protocol, h.Bound[0].TLS = "SSL", fake.Acceptor{Seed: s.b.rng.Uint64()}
	second := h.Bound[0]
	second.Name, second.Protocol, second.Port = "SASL_SSL", "SASL_SSL", 9093
	second.SASL = &sasl.Listener{Mechanisms: []sasl.Mechanism{{Name: "PLAIN"}}, FailureDelay: time.Millisecond}
	s.saslFd = s.b.w.Net.Listen()
	h.Bound, h.Fds = append(h.Bound, second), append(h.Fds, s.saslFd)
}

func (s *security) now() int { return len(s.policies) - 1 }

func (s *security) agree(cmd raftmeta.Command) {
	_, err := s.b.quorum.apply(cmd)
	s.b.check(err == nil, "%T: %v", cmd, err)
}

// govern changes the policy again and again.
func (s *security) govern() {
	b, p := s.b, s.policies[s.now()]
	if b.ending || b.stopped != 0 {
		return
	}
	switch user := pick(b, guestNames...); {
	case !p.users[user] && b.rng.IntN(2) == 0, b.rng.IntN(20) == 0:
		p = s.setUser(user, !p.users[user])
	case b.rng.IntN(8) < len(p.acls):
		gone := pick(b, p.acls...)
		p.acls = slices.DeleteFunc(slices.Clone(p.acls), func(a acl.Binding) bool { return a == gone })
		s.agree(raftmeta.DeleteACLs{Filters: []acl.Filter{{Binding: gone}}})
	default:
		a := acl.Binding{
			Pattern: acl.Pattern{Type: acl.Topic, Name: pick(b, "*", "vault", pick(b, vaultNames...)),
				Kind: pick(b, acl.Literal, acl.Prefixed)},
			Entry: acl.Entry{Principal: "User:" + pick(b, user, "*"), Host: pick(b, "*", "*", "127.0.0.1", "10.0.0.1"),
				Operation:  pick(b, acl.All, acl.All, acl.Read, acl.Write, acl.Describe),
				Permission: pick(b, acl.Allow, acl.Allow, acl.Deny)},
		}
		p.acls = append(slices.Clone(p.acls), a)
		s.agree(raftmeta.CreateACLs{Bindings: []acl.Binding{a}})
	}
	s.policies = append(s.policies, p)
	b.w.After(b.w.around(5*time.Millisecond), s.govern)
}

// setUser makes or drops a credential, whose password is the user's name.
func (s *security) setUser(name string, known bool) policy {
	p, u := s.policies[s.now()], raftmeta.ScramUser{Name: name, Mechanism: raftmeta.ScramSHA256}
	p.users = maps.Clone(p.users)
	if p.users[name] = known; !known {
		s.agree(raftmeta.AlterScram{Drop: []raftmeta.ScramUser{u}})
		return p
	}
	c, _ := scram.FromPassword(u, name, fmt.Sprint("salt", s.now()), 1)
	s.agree(raftmeta.AlterScram{Put: []raftmeta.Credential{c}})
	return p
}

// allows is Kafka's rule, without an index or a cache.
func (s *security) allows(p policy, user string, op acl.Operation, topic string) bool {
	named, allowed := false, false
	for _, a := range p.acls {
		if a.Kind == acl.Prefixed && !strings.HasPrefix(topic, a.Name) ||
			a.Kind == acl.Literal && a.Name != topic && a.Name != "*" {
			continue
		}
		if named = true; a.Principal != "User:"+user && a.Principal != "User:*" || a.Host == "10.0.0.1" {
			continue
		}
		meant := a.Operation == op || a.Operation == acl.All
		if meant && a.Permission == acl.Deny {
			return false
		}
		allowed = allowed || a.Permission == acl.Allow && (meant || op == acl.Describe)
	}
	return allowed || s.open && !named
}

// judge holds a decision of the broker against the policies from one on.
func (s *security) judge(from int, user string, op acl.Operation, topic string, allowed bool) {
	right := slices.ContainsFunc(s.policies[from:],
		func(p policy) bool { return s.allows(p, user, op, topic) == allowed })
	s.b.check(right, "%s, operation %v on %s: allowed is %v under %v", user, op, topic, allowed, s.policies[from:])
	if allowed {
		s.b.w.Tally[Allowed]++
	} else {
		s.b.w.Tally[Denied]++
	}
}

// pass lets simulated time go by.
func (s *security) pass(d time.Duration) {
	over := false
	s.b.w.After(d, func() { over = true })
	s.b.check(s.b.run(5_000_000, func() bool { return over }), "%v take for ever", d)
}

// finish is for what takes seconds, when all others have left: a dropped user's connections end within one; clients
// that ignore what they are told get their quota over all cores, within a tenth.
func (s *security) finish() {
	b := s.b
	s.policies = append(s.policies, s.setUser("last", true))
	last := newGuest(s)
	last.user, last.link.principal, last.link.stays = "last", "", true
	b.check(b.run(500_000, func() bool { return last.in }), "a user cannot log in")
	last.link.stays = false
	s.policies = append(s.policies, s.setUser("last", false))
	s.pass(time.Second)
	b.check(last.link.conn == nil, "the connection of a dropped user goes on")

	rate, got := 4000+b.rng.IntN(8000), 0
	s.agree(raftmeta.AlterQuotas{Edits: []raftmeta.QuotaEdit{{
		Entity: raftmeta.QuotaEntity{User: raftmeta.QuotaName{Kind: raftmeta.QuotaDefault}},
		Set:    []raftmeta.QuotaValue{{Key: "producer_byte_rate", Value: float64(rate)}},
	}}})
	var hogs []*link
	for range 3 {
		hogs = append(hogs, newHog(s, func(n int) {
			got += n
			b.check(got <= 11*rate, "%d bytes within 10 s at a quota of %d a second", got, rate)
		}))
	}
	s.pass(2 * time.Second) // the burst is used up
	got = 0
	s.pass(10 * time.Second)
	b.check(got >= 9*rate, "only %d bytes in 10 s at a quota of %d a second", got, rate)
	for _, l := range hogs {
		l.stays = false
		l.drop()
	}
	b.leave()
}

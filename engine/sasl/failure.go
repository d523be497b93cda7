package sasl

import (
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/internal/clock"
	"millrace/protocol"
)

const (
	// Each failure adds failureCost to the debt of its address and of its user, which time pays off; each doublingDebt
	// doubles the delay. So one client with a wrong password keeps hearing of it well within its timeout, and many
	// that guess in parallel wait for delayMax.
	failureCost  = 250 * time.Millisecond
	doublingDebt = 2 * time.Second
	debtMax      = 8 * doublingDebt
	delayMax     = 5 * time.Second
	// debtSlots is fixed, so that made-up names take no memory. Names that share a slot share their debt.
	debtSlots = 4096
	// checksMax of a core are with the helpers at a time: TLS handshakes queue there too.
	checksMax = 2
	// The checks of suspects begin suspectGap apart, or closer, so that the last waits suspectWait at most.
	suspectGap  = 25 * time.Millisecond
	suspectWait = 5 * time.Second
)

// backoff remembers recent failures.
type backoff struct {
	seed   uint64
	paidAt []clock.Instant // the slots of addresses, then those of users
}

func (b *backoff) slots(l *login) (of [2]*clock.Instant) {
	if b.paidAt == nil {
		b.paidAt = make([]clock.Instant, 2*debtSlots)
	}
	network := conn.Network(l.cn.Session().Host)
	names := [2]string{network, l.user}
	if l.user == "" {
		names[1] = network
	}
	for i, name := range names {
		h := xxhash.NewWithSeed(b.seed)
		_, _ = h.WriteString(name) // never fails
		of[i] = &b.paidAt[i*debtSlots+int(h.Sum64()%debtSlots)]
	}
	return of
}

// debts are those of a login's address and of its user.
func (b *backoff) debts(l *login, now clock.Instant) (address, user time.Duration) {
	of := b.slots(l)
	return max(of[0].Sub(now), 0), max(of[1].Sub(now), 0)
}

// fail notes a failure, and says how long its answer is held back.
func (b *backoff) fail(l *login, now clock.Instant) time.Duration {
	address, user := b.debts(l, now)
	for _, at := range b.slots(l) {
		*at = min(max(*at, now).Add(failureCost), now.Add(debtMax))
	}
	least := l.listener.FailureDelay
	return max(least, min(least<<(max(address, user)/doublingDebt), delayMax))
}

// failed audits a failure, and has then run when its delay is over, unless the connection is over by then (I5).
func (s *Server) failed(l *login, why string, then func()) (at clock.Instant) {
	now := s.core.Now().Mono
	at = now.Add(s.failures.fail(l, now))
	s.record(l, why)
	to := l.to
	l.later = then
	s.core.After(at, func() {
		if l := s.find(to); l != nil {
			l.later()
		}
	})
	return at
}

// reject fails a login: resp is the last thing that the connection gets.
func (s *Server) reject(l *login, resp kmsg.Response, why string) {
	s.net.Reject(l.cn, s.failed(l, why, func() { s.last(l, resp) }))
}

// last sends the answer of a failure. Raw tokens have no way to tell of one.
func (s *Server) last(l *login, resp kmsg.Response) {
	if l.raw {
		s.net.HangUp(l.cn)
		return
	}
	l.rq.Answer(resp)
}

// deny rejects a token. The client is told message, the audit log why.
func (s *Server) deny(l *login, message, why string) { s.reject(l, denial(message), why) }

func denial(message string) kmsg.Response {
	return &kmsg.SASLAuthenticateResponse{ErrorCode: int16(protocol.SaslAuthenticationFailed), ErrorMessage: &message}
}

// cutOff closes a connection that does not keep to the protocol, without an answer.
func (s *Server) cutOff(l *login, why string) {
	s.record(l, why)
	s.net.HangUp(l.cn)
}

// check has a helper do the expensive part of a login. While helpers are short, those that have failed of late let the
// others go first. The address weighs more, since anybody can fail in a user's name.
func (s *Server) check(l *login, run func() any, then func(v any)) {
	l.later = func() {
		s.running++
		s.core.WorkCrypto(run, func(v any) {
			if s.running--; s.find(l.to) != nil {
				then(v)
			}
			s.startChecks()
		})
	}
	now := s.core.Now().Mono
	address, user := s.failures.debts(l, now)
	queue := &s.waiting
	if s.net.Suspect(l.cn) {
		queue = &s.suspects
	}
	queue.Push(now.Add(address+user/8), l.to, nil)
	s.startChecks()
}

func (s *Server) startChecks() {
	for s.running < checksMax && s.waiting.Len() > 0 {
		if l := s.find(s.waiting.Pop()); l != nil {
			l.later()
		}
	}
	for s.running < checksMax && s.suspects.Len() > 0 && !s.resting {
		gap := min(suspectGap, suspectWait/time.Duration(s.suspects.Len()))
		if l := s.find(s.suspects.Pop()); l != nil {
			l.later()
			s.resting = true
			s.core.After(s.core.Now().Mono.Add(gap), func() {
				s.resting = false
				s.startChecks()
			})
		}
	}
}

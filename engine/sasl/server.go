package sasl

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/audit"
	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/engine/sasl/scram"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Core is what logins need of their core.
type Core interface {
	Now() clock.Now
	After(at clock.Instant, then func())
	// WorkCrypto has a helper run something that anybody may cause.
	WorkCrypto(run func() any, then func(v any))
}

// Server has the logins of one core.
type Server struct {
	core      Core
	requests  *request.Core
	net       *conn.Set
	listeners []*Listener
	chance    *rand.ChaCha8
	users     *scram.Users
	receipts  map[string]scram.Receipt // of PLAIN's right passwords, by stored key, since the users last changed
	failures  backoff
	waiting   heap.Heap[conn.Ref] // for a helper
	suspects  heap.Heap[conn.Ref] // the same, of those that conn.Set.Suspect names
	running   int
	resting   bool // no suspect's check begins
}

// New makes a server for listeners by index, nil where one has no SASL. chance must be its alone.
func New(core Core, requests *request.Core, listeners []*Listener, chance *rand.ChaCha8) *Server {
	return &Server{core: core, requests: requests, net: requests.Net, listeners: listeners, chance: chance,
		users: scram.NewUsers(raftmeta.Empty().Credentials()), receipts: make(map[string]scram.Receipt),
		failures: backoff{seed: chance.Uint64()}}
}

// login is the state of one connection.
type login struct {
	cn        *conn.Conn
	listener  *Listener
	greetings int // ApiVersions before the handshake
	mechanism Mechanism
	stored    raftmeta.ScramUser // that the session rests on, if any
	mortal    bool               // the session has an end, and so may be renewed
	renewFrom clock.Instant
	exchange
}

// exchange is a login from its handshake to its last answer.
type exchange struct {
	step  func(l *login, token string) // takes the next token; nil: there is no exchange
	raw   bool
	user  string // as claimed
	to    conn.Ref
	rq    *request.Request // that is to be answered; nil: a raw token
	later func()           // what a timer or a free helper is waited for with (I5)
}

const (
	greetingsMax = 4
	renewPause   = time.Second
	// lifetimeMax keeps clients' arithmetic in nanoseconds from overflowing, and ours: ten years of milliseconds.
	lifetimeMax = 3650 * 86_400_000
)

// loginOf is the login of a frame's connection, nil where there is no SASL.
func (s *Server) loginOf(f *conn.Frame) *login {
	cn := s.net.Find(f.To)
	if cn == nil || f.Session.Internal || s.listeners[f.Session.Listener] == nil {
		return nil
	}
	if cn.Login == nil {
		cn.Login = &login{cn: cn, listener: s.listeners[f.Session.Listener]}
	}
	return cn.Login.(*login)
}

// find is the login that a response is due to, nil when its connection is over.
func (s *Server) find(to conn.Ref) *login {
	if cn := s.net.Find(to); cn != nil {
		return cn.Login.(*login)
	}
	return nil
}

// renewal says whether the connection has logged in before.
func (l *login) renewal() bool { return l.cn.Session().Principal != "" }

// AdmitsVersions says whether an ApiVersions request is to be answered as usual; else it has been dealt with.
func (s *Server) AdmitsVersions(f *conn.Frame) bool {
	l := s.loginOf(f)
	switch {
	case l == nil || l.step == nil && l.renewal():
		return true
	case l.step != nil:
		if l.to, l.rq = f.To, s.requests.Decode(f); l.rq != nil {
			resp := kmsg.NewPtrApiVersionsResponse()
			resp.ErrorCode = int16(protocol.IllegalSaslState)
			s.reject(l, resp, "ApiVersions in the middle of a login")
		}
		return false
	case l.greetings == greetingsMax:
		s.cutOff(l, "ApiVersions again and again")
		return false
	}
	l.greetings++
	return true
}

// Handshake answers SaslHandshake.
func (s *Server) Handshake(f *conn.Frame) {
	l, rq, now := s.loginOf(f), s.requests.Decode(f), s.core.Now().Mono
	if rq == nil {
		return
	}
	illegal := &kmsg.SASLHandshakeResponse{ErrorCode: int16(protocol.IllegalSaslState)}
	if l == nil || l.step == nil && l.renewal() && (!l.mortal || now < l.renewFrom) {
		if l != nil && l.cn.Expired() {
			s.cutOff(l, "a second re-authentication within a second")
		} else {
			rq.Answer(illegal)
		}
		return
	}
	if l.to, l.rq = f.To, rq; l.step != nil {
		s.reject(l, illegal, "SaslHandshake in the middle of a login")
		return
	}
	resp, chosen := new(kmsg.SASLHandshakeResponse), Mechanism{}
	name := rq.Message.(*kmsg.SASLHandshakeRequest).Mechanism
	for _, m := range l.listener.Mechanisms {
		if resp.SupportedMechanisms = append(resp.SupportedMechanisms, m.Name); m.Name == name {
			chosen = m
		}
	}
	switch {
	case chosen.Name == "":
		resp.ErrorCode = int16(protocol.UnsupportedSaslMechanism)
		s.reject(l, resp, "the mechanism is not enabled: "+name)
		return
	case l.renewal() && chosen != l.mechanism: // I1
		s.reject(l, resp, "re-authentication with another mechanism: "+name)
		return
	case l.renewal():
		l.renewFrom = now.Add(renewPause)
	}
	l.mechanism, l.exchange = chosen, exchange{raw: rq.Version == 0}
	s.expect(l, s.firstStep(name))
	if l.renewal() && f.Correlation >= javaCorrelations {
		resp.SupportedMechanisms = slices.Repeat([]string{name}, javaBuffers/(2+len(name))+1)
	}
	rq.Answer(resp)
}

// Java's client re-authenticates with requests in flight, under correlation ids that it keeps for SASL. It takes one
// response each time its socket is readable. If it has read the handshake's into its TLS buffers together with those
// before it, it sleeps on an empty socket until its request timeout. So the handshake's response is made longer than
// those buffers, by naming the mechanism again and again: its end stays in the socket until its turn has come, however
// late the client is.
const (
	javaCorrelations = math.MaxInt32 - 7
	javaBuffers      = 36 << 10 // it has two, each of one TLS record: 33.4 KB
)

// Authenticate answers SaslAuthenticate, and the raw tokens that stand in its place.
func (s *Server) Authenticate(f *conn.Frame) {
	l := s.loginOf(f)
	if l != nil && l.raw {
		l.to = f.To
		l.step(l, string(f.Body))
		return
	}
	switch rq := s.requests.Decode(f); {
	case rq == nil:
	case l != nil && l.step != nil:
		l.to, l.rq = f.To, rq
		token := rq.Message.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes
		rq.Message = nil // it may have to wait
		l.step(l, string(token))
	case l != nil && !l.renewal():
		s.cutOff(l, "SaslAuthenticate before SaslHandshake")
	default:
		rq.Answer(&kmsg.SASLAuthenticateResponse{ErrorCode: int16(protocol.IllegalSaslState),
			ErrorMessage: new("SaslAuthenticate request received after successful authentication")})
	}
}

func (s *Server) expect(l *login, step func(l *login, token string)) {
	gate := conn.GateTokens
	if l.raw {
		gate = conn.GateRaw
	}
	l.step = step
	s.net.Expect(l.cn, gate, cmp.Or(l.listener.ReceiveMax, conn.TokenFrameMax))
}

// send answers a token with ours.
func (s *Server) send(l *login, token string, lifetimeMillis int64) {
	if l.raw {
		s.net.RespondCopy(l.to, append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
		return
	}
	l.rq.Answer(&kmsg.SASLAuthenticateResponse{
		ErrorMessage: new(""), SASLAuthBytes: []byte(token), SessionLifetimeMillis: lifetimeMillis})
}

// proof is what a mechanism has found.
type proof struct {
	stored  raftmeta.Credential // that the client knows the password of; zero: none of the image's
	expires int64               // wall time in milliseconds, 0: never
	token   string              // our last one
}

// grant ends an exchange in which the client has proved to be l.user.
func (s *Server) grant(l *login, p proof) {
	principal, was, now := "User:"+l.user, l.cn.Session().Principal, s.core.Now()
	if current, _ := s.users.Get(p.stored.Name, p.stored.Mechanism); current != p.stored {
		s.deny(l, l.invalid(), "the credential has changed meanwhile")
		return
	}
	if l.renewal() && principal != was { // I1
		s.deny(l, fmt.Sprintf("Cannot change principals during re-authentication from User.%s: User.%s",
			was[len("User:"):], l.user), "re-authentication as another user")
		return
	}
	lifetime := min(max(l.mechanism.ReauthMillis, 0), lifetimeMax)
	if p.expires != 0 {
		lifetime = min(cmp.Or(lifetime, lifetimeMax), max(p.expires-now.Wall, 1))
	}
	s.record(l, "")
	s.net.Authenticated(l.cn, principal, l.mechanism.Name)
	if l.stored, l.mortal = p.stored.ScramUser, lifetime > 0; l.mortal {
		s.net.ExpireAt(l.cn, now.Mono.Add(time.Duration(lifetime)*time.Millisecond))
	}
	s.send(l, p.token, lifetime)
	l.exchange = exchange{}
}

func (l *login) operation() string {
	if l.renewal() {
		return "re-authentication"
	}
	return "authentication"
}

// invalid is what Kafka tells a client whose credentials it does not take (I2).
func (l *login) invalid() string {
	if l.mechanism.Name == Plain {
		return "Authentication failed: Invalid username or password"
	}
	return "Authentication failed during " + l.operation() + " due to invalid credentials with SASL mechanism " +
		l.mechanism.Name
}

// record counts and audits the outcome of a login; why is "" for success.
func (s *Server) record(l *login, why string) {
	who, counts := *l.cn.Session(), &s.requests.Stats.Logins.First
	if l.renewal() {
		counts = &s.requests.Stats.Logins.Again
	}
	if who.Mechanism = l.mechanism.Name; why == "" {
		who.Principal = "User:" + l.user
		counts.Succeeded++
	} else {
		counts.Failed++
	}
	s.requests.Audit.Add(&who, audit.Event{
		Kind: audit.Authentication, OK: why == "", Operation: l.operation(), Name: l.user, Why: why})
}

// Install takes the credentials of a new image, and closes the connections of those that are gone (I4).
func (s *Server) Install(users *raftmeta.Credentials) {
	if users == s.users.Credentials {
		return
	}
	s.users, s.receipts = scram.NewUsers(users), make(map[string]scram.Receipt)
	for cn := range s.net.All() {
		l, _ := cn.Login.(*login)
		if l == nil || l.stored.Name == "" {
			continue
		}
		if _, kept := users.Get(l.stored.Name, l.stored.Mechanism); !kept {
			s.requests.Stats.Logins.Revoked++
			s.requests.Audit.Add(cn.Session(), audit.Event{
				Kind: audit.Authentication, Operation: "disconnection", Why: "the credential was deleted"})
			s.net.HangUp(cn)
		}
	}
}

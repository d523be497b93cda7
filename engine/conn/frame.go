package conn

import (
	"encoding/binary"

	"millrace/internal/arena"
	"millrace/protocol"
	"millrace/protocol/hot"
)

// minFrame is key, version and correlation id.
const minFrame = 8

// pipelinedFor is for how many requests a client counts as one that does not wait.
const pipelinedFor = 16

// Rule is how requests of an API are admitted.
type Rule struct {
	Served    bool
	Overlaps  bool // may be outstanding together with others of its connection (I1)
	Pipelined bool // or only with others of its API, whose order the handler keeps
	Early     bool // may come before the client has said who it is
	Copied    bool // its handler has a copy of it on the heap, until it is answered

	Repeatable bool // it is served alone, and to serve it twice does no harm (deferred.go)
}

// Frame is one request as it came. It is valid until the next one; its bytes for as long as
// their buffer is held (Set.Hold).
type Frame struct {
	hot.Header
	Body    []byte
	To      Ref // where the response belongs
	Conn    *Conn
	Session *Session

	Pipelined bool // its client has lately sent requests without waiting for answers

	// Aligned is its buffer if nothing follows it there, now or later: storage may take it (Given).
	Aligned *arena.Buf
}

// TakeFrame takes the next request of a connection that may be served now. When it gives nil,
// Read has the connection read on.
func (s *Set) TakeFrame(cn *Conn) *Frame {
	s.resume(cn, PauseOrder|PauseMany) // mustWait decides anew
	if rq := cn.repeatable; rq != nil && rq.state == repeatCalled {
		rq.state = repeatSecond
		return &rq.frame
	}
	in := &cn.in
	if !cn.open() || s.stopping || cn.paused&pausedServing != 0 {
		return nil
	}
	if cn.gate != gateOpen {
		return s.takeGated(cn)
	}
	b := in.bytes()
	if len(b) < 4 {
		in.need = 0
		return nil
	}
	size := int64(int32(binary.BigEndian.Uint32(b)))
	if size < minFrame || size > s.FrameMax() {
		s.badSize(cn, b, size)
		return nil
	}
	if int64(len(b)) < 4+size {
		s.partOfFrame(cn, b, int(4+size))
		return nil
	}
	in.need = 0
	s.large.end(s, cn)
	if why := s.mustWait(cn, b); why != 0 {
		s.pause(cn, why)
		return nil
	}
	if s.isWide(keyOf(b), int(size)) && s.wide.defers(s, cn, int(size)) {
		return nil
	}
	if keyOf(b) == protocol.Produce && s.batches.defers(s, cn, int(size)) {
		return nil
	}
	in.rd += int(4 + size)
	in.frame, in.align.asked, in.called = int(4+size), false, false
	in.proven = max(in.proven, in.frame)
	return s.admit(cn, b[4:4+size:4+size])
}

// keyOf is the API of the request that begins with b, which has its size in front.
func keyOf(b []byte) protocol.Key { return protocol.Key(binary.BigEndian.Uint16(b[4:])) }

// partOfFrame notes how much of a frame is needed, of which b is here. A large one that has to
// wait for something else than its bytes is left in the socket until then.
func (s *Set) partOfFrame(cn *Conn, b []byte, need int) {
	if cn.in.need == 0 {
		cn.arrival = arrival{cn.due.tail, s.now}
	}
	cn.in.need = need
	if need <= smallFrame {
		return
	}
	if len(b) >= 4+minFrame && cn.phase == phaseOpen {
		cn.in.producer = cn.in.producer || keyOf(b) == protocol.Produce && cn.gate == gateOpen
		why := s.mustWait(cn, b)
		if why == 0 && s.wide.parked >= parkedMax && s.isWide(keyOf(b), need) {
			why = PauseMemory
		}
		if why != 0 {
			s.large.end(s, cn)
			s.pause(cn, why)
			return
		}
	}
	s.large.begin(cn, s.now, s.idle.last)
}

// admit reads a request's header, checks what does not depend on its body, and reserves its
// response.
func (s *Set) admit(cn *Conn, frame []byte) *Frame {
	f := &s.frame
	body, err := f.Parse(frame)
	if err != nil {
		s.badFrame(cn, "a request whose header cannot be read", "size", len(frame))
		return nil
	}
	rule := s.rule(f.Key)
	if !rule.Served {
		s.badFrame(cn, "an API that is not served", "api", f.Key.String())
		return nil
	}
	if v := protocol.VersionsOf(f.Key); !v.Has(f.Version) && f.Key != protocol.ApiVersions {
		s.badFrame(cn, "a version that is not served", "api", f.Key.String(), "version", f.Version,
			"first", v.Min, "last", v.Max)
		return nil
	}
	f.Session = cn.identify(f.ClientID)
	if f.Session.Principal == "" && !rule.Early {
		s.badFrame(cn, "a request before the client has said who it is", "api", f.Key.String())
		return nil
	}
	if cn.pipelined = max(cn.pipelined-1, 0); cn.due.count() > 0 {
		cn.pipelined = pipelinedFor
	}
	f.Pipelined, f.Aligned = cn.pipelined > 0, nil
	if in := &cn.in; in.align.aligned && in.rd == in.wr && in.op == opNone {
		f.Aligned = in.buf
	}
	f.Body, f.Conn, f.To = body, cn, cn.reserve(f.Key, s.now)
	s.promised++
	if !rule.Overlaps {
		cn.due.exclusive++
	}
	if rule.Copied {
		cn.due.at(f.To.seq).copied = len(frame)
		s.copied += int64(len(frame))
	}
	if rule.Repeatable {
		cn.repeatable = newRepeatable(f)
	}
	switch f.Key {
	case protocol.Produce:
		cn.in.producer = true
	case protocol.Fetch:
		cn.due.fetching = true
	}
	bytes := len(frame) + 4
	st := &s.core.Stats.APIs[f.Key]
	st.Requests++
	st.BytesIn += uint64(bytes)
	if s.quotas.On() {
		s.meter(cn, f, bytes)
	}
	return f
}

// Malformed closes the connection of a request that has a good header only.
func (s *Set) Malformed(f *Frame) {
	if cn := s.Find(f.To); cn != nil {
		if cn.gate == gateOpen && s.isWide(f.Key, len(f.Body)) { // others have not waited for their turn
			s.wide.restUntil = s.now.Add(wasteRest)
		}
		s.badFrame(cn, "a request that cannot be read", "api", f.Key.String(), "version", f.Version,
			"size", len(f.Body))
	}
}

// Unanswerable closes the connection of a request whose answer has a string that the protocol cannot carry.
func (s *Set) Unanswerable(to Ref, key protocol.Key) {
	if cn := s.Find(to); cn != nil {
		s.dismiss(cn, "an answer that cannot be written", "api", key.String())
	}
}

// badFrame closes a connection that sent what is no request.
func (s *Set) badFrame(cn *Conn, why string, figures ...any) {
	s.core.Stats.BadFrames++
	if cn.guest.shaken && !cn.guest.In() {
		s.guests.standings.wastedLogin(cn.guest.from.name, s.now)
	}
	s.dismiss(cn, why, figures...)
}

// dismiss closes a connection and has the log say why.
func (s *Set) dismiss(cn *Conn, why string, figures ...any) {
	s.core.Note("closing connection", cn.session.Host, why, figures...)
	s.HangUp(cn)
}

// strangers are protocols that come to the wrong port, by their first bytes. Read as the size
// of a request they are enormous.
var strangers = map[string]string{
	"\x16\x03": "a TLS client came, and this listener is plaintext", "GET ": "an HTTP client came to the Kafka port",
	"POST": "an HTTP client came to the Kafka port", "HEAD": "an HTTP client came to the Kafka port",
	"PUT ": "an HTTP client came to the Kafka port", "PRI ": "an HTTP client came to the Kafka port",
	"SSH-": "an SSH client came to the Kafka port",
}

// badSize closes a connection whose next request cannot have the size that it says.
func (s *Set) badSize(cn *Conn, first []byte, size int64) {
	for _, n := range []int{2, 4} {
		if why := strangers[string(first[:n])]; why != "" {
			s.badFrame(cn, why)
			return
		}
	}
	limit, setting := s.FrameMax(), "memory.bytes"
	if limit >= s.core.RequestMax {
		setting = "socket.request.max.bytes"
	}
	if size < minFrame {
		s.badFrame(cn, "no request is this small", "size", size, "least", minFrame)
		return
	}
	s.badFrame(cn, "a request is larger than the limit", "size", size, "limit", limit, "setting", setting)
}

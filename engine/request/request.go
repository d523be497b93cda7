package request

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/audit"
	"millrace/engine/conn"
	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/internal/spare"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/raftmeta/acl"
)

// Core is what requests need of their core.
type Core struct {
	Net    *conn.Set
	Stats  *status.Core
	Log    *logbuf.Buffer
	Seldom *logbuf.Seldom // of Log
	Audit  *audit.Log
	Now    func() clock.Instant
	Work   func(run func() any, then func(v any)) // has a helper run something
	After  func(at clock.Instant, then func())

	CommitTimeout time.Duration // see LimitWait; 0: there is none

	frame    []byte // in which answers are encoded
	commits  spare.Structs[commit]
	timeouts timeouts
}

// Request is one request.
type Request struct {
	*conn.Session
	Key     protocol.Key
	Version int16
	Message kmsg.Request

	// What authorization leaves with it (engine/authz).
	Rights *acl.Rights         // when it came
	Amend  func(kmsg.Response) // has the last word on the answer; may be nil

	correlation int32
	size        int  // of its body
	resets      bool // see NoteCommit
	core        *Core
	to          conn.Ref
	in          *commit // that it is part of, or nil
	timeout     timeout
}

// Decode makes a request of a frame; nil: it cannot be read, and its connection ends. The handler may
// keep what is decoded for as long as it likes, but for an OffsetCommit, whose memory is used again after the answer.
func (c *Core) Decode(f *conn.Frame) *Request {
	if f.Key == protocol.OffsetCommit && len(f.Body) <= hot.CommitMax {
		return c.decodeCommit(f)
	}
	rq := &Request{
		Session: f.Session, Key: f.Key, Version: f.Version, correlation: f.Correlation, core: c, to: f.To,
		size: len(f.Body),
	}
	if f.Key == protocol.ApiVersions && !protocol.VersionsOf(f.Key).Has(f.Version) {
		rq.Message = kmsg.NewPtrApiVersionsRequest() // newer than what we can read, but it gets an answer
		return rq
	}
	var err error
	rq.Message, err = protocol.Decode(f.Key, f.Version, f.Body)
	if err != nil || repetitive(rq.Message) {
		c.Net.Malformed(f)
		return nil
	}
	return rq
}

// Conn is the connection that it came by; nil when that is over.
func (rq *Request) Conn() *conn.Conn { return rq.core.Net.Find(rq.to) }

// Forget lets go of Message. That is for requests which wait for other clients: no share of the memory counts it.
func (rq *Request) Forget() { rq.Message = nil }

// Audit records an event of the request.
func (rq *Request) Audit(e audit.Event) {
	e.API = rq.Key.String()
	rq.core.Audit.Add(rq.Session, e)
}

// Mutate is conn.Set.Mutate for the request's client.
func (rq *Request) Mutate(partitions int, strict bool) (may bool) {
	return rq.core.Net.Mutate(rq.Conn(), partitions, strict)
}

// Answer sends resp, whose version is set to the request's.
func (rq *Request) Answer(resp kmsg.Response) {
	rq.tellChanges(resp)
	rq.finish(resp)
}

// Deny is Answer for a request that no handler has seen: it has changed nothing.
func (rq *Request) Deny(resp kmsg.Response) { rq.finish(resp) }

func (rq *Request) finish(resp kmsg.Response) {
	if rq.core.timeouts.end(rq); !rq.timeout.over {
		rq.send(resp)
	}
	if rq.in != nil {
		rq.core.recycle(rq.in)
	}
}

func (rq *Request) amend(resp kmsg.Response) {
	if rq.Amend != nil {
		rq.Amend(resp)
	}
}

// frameKept is the largest frame whose memory serves the next answer.
const frameKept = 1 << 20

func (c *Core) keep(frame []byte) {
	if cap(frame) <= frameKept {
		c.frame = frame
	}
}

func (rq *Request) send(resp kmsg.Response) {
	rq.amend(resp)
	codes := Errors(resp)
	frame := rq.encode(rq.core.frame[:0], resp, rq.core.Net.ThrottleMillis(rq.Conn()))
	rq.respond(frame, codes)
	rq.core.keep(frame)
}

func (rq *Request) respond(frame []byte, codes []protocol.Code) {
	if frame == nil {
		rq.core.Net.Unanswerable(rq.to, rq.Key)
		return
	}
	if deferred := rq.core.Net.RespondCopy(rq.to, frame); !deferred {
		rq.core.Count(rq.Key, codes...)
	}
}

// AnswerShares is Answer for records that are sent from where they lie: see hot.EncodeShareFetch. lineUp puts them
// into the gaps, and conn.Set.Released tells task when they are out. False: the connection is over, and it will not.
func (rq *Request) AnswerShares(resp *kmsg.ShareFetchResponse, task any, size func(protocol.TopicPartition) int,
	lineUp func(frame []byte, gaps []hot.Gap) conn.Pieces) bool {
	c, cn := rq.core, rq.Conn()
	if c.Count(rq.Key, Errors(resp)...); cn == nil {
		return false
	}
	resp.Version, resp.ThrottleMillis = rq.Version, c.Net.ThrottleMillis(cn)
	frame, gaps := hot.EncodeShareFetch(c.frame[:0], rq.correlation, resp, size)
	c.keep(frame)
	b := c.Net.Buffer(cn, len(frame))
	if b == nil {
		return false
	}
	c.Net.Attach(rq.to, task)
	c.Net.RespondPieces(cn, rq.to, b, lineUp(append(b.Mem[:0], frame...), gaps))
	return true
}

// Reply is Answer as a value.
func (rq *Request) Reply() func(kmsg.Response) {
	if rq.in != nil {
		return rq.in.reply
	}
	return rq.Answer
}

func (rq *Request) encode(dst []byte, resp kmsg.Response, throttleMillis int32) []byte {
	if r, has := resp.(kmsg.SetThrottleResponse); has {
		r.SetThrottle(throttleMillis)
	}
	resp.SetVersion(rq.Version)
	return protocol.Encode(dst, rq.correlation, resp)
}

// Many is from how many partitions on an answer is built by a helper: about 100 µs of work.
const Many = 1000

// AnswerFrom builds an answer about so many partitions from immutable data: here, or on a helper
// when it is large.
func (rq *Request) AnswerFrom(size int, build func() kmsg.Response) {
	if size < Many {
		rq.Answer(build())
		return
	}
	type built struct {
		frame []byte
		codes []protocol.Code
	}
	throttleMillis := rq.core.Net.ThrottleMillis(rq.Conn())
	rq.core.Work(func() any {
		resp := build()
		rq.amend(resp)
		return built{rq.encode(nil, resp, throttleMillis), Errors(resp)}
	}, func(v any) {
		b := v.(built)
		rq.respond(b.frame, b.codes)
	})
}

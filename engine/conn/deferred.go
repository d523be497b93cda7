package conn

import (
	"bytes"
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// A request of twenty bytes may have an answer of megabytes, and a fleet of clients asks at the same moment. Where
// a request only reads, an answer that finds no room is thrown away, and the request is served anew when there is
// some. What waits is so only as large as what was sent (docs/decisions/0079-answers-wait.md).

const (
	// deferMost is the clients' usual request.timeout.ms: after it nobody waits for the answer.
	deferMost = 30 * time.Second
	// deferRetry is how soon room is looked for that no send has made.
	deferRetry = 10 * time.Millisecond
	// deferBytes of answers are made anew in a turn for each line, and the one that exceeds that.
	deferBytes = 128 << 10
)

// repeatState is how far a request has come that can be served again.
type repeatState uint8

const (
	repeatFirst   repeatState = iota // its handler has it
	repeatWaiting                    // for room
	repeatCalled                     // it has room, and is the connection's next frame
	repeatSecond                     // its handler has it again
)

// repeatable is a request with Rule.Repeatable that is not answered. A connection has one at most (I1).
type repeatable struct {
	frame Frame // with a body of its own
	state repeatState
}

func newRepeatable(f *Frame) *repeatable {
	rq := &repeatable{frame: *f}
	rq.frame.Body, rq.frame.ClientID, rq.frame.Aligned = bytes.Clone(f.Body), nil, nil
	return rq
}

// deferredRequests are those of a core that wait for room.
type deferredRequests struct {
	small, large queue.Queue[deferredRequest] // by their answers
	bytes        int64                        // of the requests
	moved        bool                         // one was called in this turn
}

type deferredRequest struct {
	to              Ref
	request, answer int // bytes
	until           clock.Instant
}

func (d *deferredRequests) count() int { return d.small.Len() + d.large.Len() }

func (d *deferredRequests) line(answer int) *queue.Queue[deferredRequest] {
	if answer > smallResponse {
		return &d.large
	}
	return &d.small
}

// Ample says whether a response of n bytes should take a Buffer now, if it has a choice.
func (s *Set) Ample(n int) bool {
	return n <= arena.MinSize || s.deferred.line(n).Len() == 0 && s.spares(n)
}

// defers says whether a connection's request, which has an answer of n bytes, is to be served again instead.
func (d *deferredRequests) defers(s *Set, cn *Conn, n int) bool {
	rq, budget := cn.repeatable, s.core.Pool.Budget()
	r := cn.due.at(rq.frame.To.seq)
	s.freeBuffer(r) // that kept the room
	hopeless := int64(n) > budget/2 || d.bytes+int64(r.copied) > budget/copiedPart
	if hopeless || s.Ample(n) || rq.state == repeatSecond && s.withinShare(n, 0) {
		cn.repeatable = nil
		return false
	}
	d.line(n).Push(deferredRequest{rq.frame.To, r.copied, n, s.now.Add(deferMost)})
	// It is no handler's now: clients that do not read would else keep all other requests from theirs.
	d.bytes, s.copied = d.bytes+int64(r.copied), s.copied-int64(r.copied)
	rq.state, r.copied = repeatWaiting, 0
	return true
}

// resume calls those for which there is room.
func (d *deferredRequests) resume(s *Set) {
	if d.moved = false; d.count() > 0 {
		d.advance(s, &d.small)
		d.advance(s, &d.large)
	}
}

func (d *deferredRequests) advance(s *Set, line *queue.Queue[deferredRequest]) {
	for called := 0; called < deferBytes && line.Len() > 0; {
		first := *line.Front()
		switch cn := s.Find(first.to); {
		case cn == nil:
		case s.now >= first.until:
			s.noMemory(cn)
		case first.call(s, cn):
			called, d.moved = called+first.answer, true
		default:
			return
		}
		d.bytes -= int64(line.Pop().request)
	}
}

// call takes room for the answer, if there is some, and has the request served under the bounds of a new one.
func (f deferredRequest) call(s *Set, cn *Conn) bool {
	r := cn.due.at(f.to.seq)
	wide := s.isWide(r.key, f.request)
	if wide && !s.wide.open(s.now) || !s.mayCopy(r.key, int64(f.request)) || !s.spares(f.answer) {
		return false
	}
	if r.buf = s.takeBuffer(f.answer); r.buf == nil {
		return false
	}
	if wide {
		s.wide.begun, s.wide.turn = s.wide.begun+f.request, s.now
	}
	r.copied, s.copied = f.request, s.copied+int64(f.request)
	cn.repeatable.state, cn.lastUsed = repeatCalled, s.now // the wait was not its doing
	s.serveSoon(cn)
	return true
}

func (d *deferredRequests) wakes(now clock.Instant) clock.Instant {
	switch {
	case d.count() == 0:
		return clock.Never
	case d.moved:
		return now
	}
	return now.Add(deferRetry)
}

package conn

import (
	"encoding/binary"

	"millrace/internal/arena"
	"millrace/protocol"
)

// Pause is the set of reasons why a connection is not read. They come and go on their own; it
// is read when there is none (Set.Read).
type Pause uint16

// The reasons. While one of pausedServing lasts, what is here already is not served either.
const (
	PauseOrder   Pause = 1 << iota // its next request must wait for responses to earlier ones (I1)
	PauseMany                      // maxInFlight of its requests wait for responses, or memory for those is short
	PauseMoving                    // a Produce waits for a partition that moves between cores
	PauseBudget                    // it is muted for a quota
	PauseStorage                   // it produces, and storage is behind
	PauseBacklog                   // it produces much, and waits for its turn since storage was
	PauseMemory                    // there is no memory for its next bytes
	PauseLarge                     // nor, now, for the rest of its large frame
	PauseWide                      // its next request is wide or has many batches, and waits for its turn
	PauseHelpers                   // batches of its wait for helpers that are far behind

	pausedServing = PauseOrder | PauseMany | PauseMoving | PauseBudget | PauseWide | PauseHelpers
	pausedWaiting = PauseStorage | PauseMemory // those are in Set.waiting
	pausedByUs    = pausedWaiting | PauseBacklog | PauseLarge | PauseBudget | PauseWide
)

// maxInFlight requests of a connection may wait for responses.
const maxInFlight = 256

// pause adds reasons.
func (s *Set) pause(cn *Conn, why Pause) {
	if why&pausedWaiting != 0 && cn.paused&pausedWaiting == 0 {
		s.waiting = append(s.waiting, cn)
	}
	if why&^cn.paused&PauseLarge != 0 {
		s.large.waiting++
	}
	cn.paused |= why
}

// resume takes reasons away.
func (s *Set) resume(cn *Conn, why Pause) {
	if why&cn.paused&PauseLarge != 0 {
		s.large.waiting--
	}
	if why&cn.paused != 0 && cn.large.listed && cn.in.op == opNone {
		s.excuse(cn)
	}
	cn.paused &^= why
}

// Pause holds a request's connection up, if it is still there.
func (s *Set) Pause(to Ref, why Pause) {
	if cn := s.get(to.slot, to.gen); cn != nil {
		s.pause(cn, why)
	}
}

// Unpause takes a reason of Pause away.
func (s *Set) Unpause(to Ref, why Pause) {
	if cn := s.get(to.slot, to.gen); cn != nil {
		s.resume(cn, why)
		s.serveSoon(cn)
	}
}

// AwaitHelpers holds a request's connection up, until each call has had its Helped.
func (s *Set) AwaitHelpers(to Ref) {
	if cn := s.get(to.slot, to.gen); cn != nil {
		cn.awaited++
		s.pause(cn, PauseHelpers)
	}
}

// Helped ends one AwaitHelpers.
func (s *Set) Helped(to Ref) {
	if cn := s.get(to.slot, to.gen); cn != nil {
		if cn.awaited--; cn.awaited == 0 {
			s.Unpause(to, PauseHelpers)
		}
	}
}

// mustWait says why the request that begins with b cannot be served yet: I1, or that handlers have
// copies of too many others. The connection is looked at again when a response is ready, and when
// it is out.
func (s *Set) mustWait(cn *Conn, b []byte) Pause {
	size, key := int64(binary.BigEndian.Uint32(b)), keyOf(b)
	switch {
	case s.quotas.On() && !cn.throttle.queued && key == protocol.Produce && s.queues(cn):
		return PauseBudget
	case cn.due.all() >= maxInFlight:
		return PauseMany // until the client has taken some
	case cn.due.count() == 0:
		if !s.mayCopy(key, size) {
			return PauseMemory
		}
		return 0
	case s.responses+s.promised*arena.MinSize > s.core.Pool.Budget()/responsePart/2:
		return PauseMany // else there would be no memory for an answer
	case s.rule(key).Pipelined && cn.due.at(cn.due.tail-1).key == key && s.mayCopy(key, size):
		return 0
	case cn.due.exclusive > 0 || !s.rule(key).Overlaps || key == protocol.Fetch && cn.due.fetching:
		return PauseOrder
	}
	return 0
}

func (s *Set) mayCopy(key protocol.Key, size int64) bool {
	return s.copied == 0 || s.copied+size <= s.core.Pool.Budget()/copiedPart || !s.rule(key).Copied
}

// rule is how requests of an API are admitted; the zero rule is that of APIs that are not served.
func (s *Set) rule(key protocol.Key) Rule {
	if key < 0 || int(key) >= len(s.core.Rules) {
		return Rule{}
	}
	return s.core.Rules[key]
}

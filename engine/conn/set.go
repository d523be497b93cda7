package conn

import (
	"time"

	"millrace/engine/quota"
	"millrace/engine/tlsbuf"
	"millrace/internal/admin/status"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/queue"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
	"millrace/protocol"
)

// Kinds of tags of the operations of connections. The core's own begin at TagOther.
const (
	TagAccept uint8 = 1 + iota
	TagRecv
	TagSend
	TagQueued
	tagConn // close, shutdown, cancel: nobody waits for it
	TagOther
)

var tagNobody = netio.MakeTag(tagConn, 0, 0)

// Core is what connections need of their core. Nothing of it is called for a small request.
type Core struct {
	Pool  *arena.Pool
	Stats *status.Core
	Ops   *[]netio.Op              // of the turn
	Rules *[protocol.KeyCount]Rule // how the requests of each API are admitted

	RequestMax  int64 // socket.request.max.bytes
	IdleMillis  int64 // connections.max.idle.ms
	StallMillis int64 // request.stall.ms
	MemoryBytes int64 // memory.bytes, for the log

	Sockets SocketLimits

	LoginTimeout time.Duration // connections.max.unauthenticated.ms

	// Align is asked about frames of AlignFrom bytes and more: where in a page one with this head and size (both
	// without the prefix) should begin, so that storage can take its buffer.
	Align     func(head []byte, size int) (at int, ok bool)
	AlignFrom int

	Yield func(n int) bool // has storage give up memory that it only keeps for readers
	Short func() bool      // memory is short on some core
	Gone  func(host string, listener int32)
	After func(at clock.Instant, fn func())
	Note  func(what, host, why string, figures ...any) // a line of the log, at a limited rate

	WorkCrypto func(run func() any, then func(v any)) // on a helper
	Secured    func(cn *Conn, last stage.Flight)      // a TLS handshake has ended, either way
}

// SocketLimits are the bytes that a socket may hold beyond the core's shares, for where they count against a limit of
// the process's memory (I12). 0: as many as the kernel sees fit.
type SocketLimits struct {
	Receive int64 // socket.receive.buffer.bytes
	Send    int64 // socket.send.buffer.bytes, of which what is on its way takes nothing
}

// Set is the connections of one core.
type Set struct {
	core     Core
	now      clock.Instant
	stopping bool

	slots []*Conn
	free  []uint32
	live  int
	idle  idleCheck

	guests    guests
	deadlines heap.Heap[*Conn] // of logins and of sessions

	ready    queue.Queue[*Conn] // may be served again
	waiting  []*Conn            // want to read, but memory or storage is short
	retry    clock.Instant      // when those are looked at again
	unsent   []*Conn            // have responses to send
	answered []timed            // in this turn
	released []any              // tasks whose responses are out, or whose clients are gone
	ended    []any              // those that Released has given last

	received  int64 // bytes of receive buffers but large's, with those that requests still hold
	responses int64 // bytes of responses' buffers
	promised  int64 // responses that have none yet
	copied    int64 // bytes of requests that handlers have copies of
	pinned    int64 // bytes of the kernel's memory that sockets may keep for answers
	growing   int64 // sockets whose room for received bytes is left to the kernel, though it counts
	crowd     crowd
	backlog   backlog
	batches   batchLine
	large     largeFrames
	wide      wideFrames
	frame     Frame // that is being served
	admission admission

	largeResponses int64 // those bytes of responses that are in buffers beyond smallResponse
	deferred       deferredRequests

	slicer slicer

	sealed     tlsbuf.Buffers
	toSeal     queue.Queue[Ref] // have long responses to encrypt
	handshakes handshakes

	quotas quota.Meters
	muted  heap.Heap[*Conn]
}

// New makes an empty set.
func New(c Core) *Set {
	s := &Set{core: c, admission: admission{byHost: make(map[string]int)}}
	s.sealed = tlsbuf.Buffers{Pool: c.Pool, Get: s.memory}
	return s
}

// Begin starts a turn.
func (s *Set) Begin(now clock.Instant) {
	s.batches.turn()
	if s.now = now; s.deadlines.Len() > 0 {
		s.watchLogins()
	}
}

// Resume begins the part of a turn in which connections go on that were held up: those that
// waited for memory or storage, when it is time to look at them, and large frames. Next is
// then called until it has none. behind is as for Read.
func (s *Set) Resume(behind bool) {
	s.backlog.call(s, behind)
	s.batches.behind = behind
	if len(s.waiting) > 0 && s.now >= s.retry {
		s.retry = s.now + retryPause + clock.Instant(len(s.waiting))*retryEach
		s.recall()
		for i, cn := range s.waiting {
			s.waiting[i] = nil
			s.resume(cn, pausedWaiting)
			s.serveSoon(cn)
		}
		s.waiting = s.waiting[:0]
	}
	s.unmute()
	s.large.resume(s)
	s.deferred.resume(s)
	s.wide.resume(s)
}

// Next is a connection that is to be served, nil when there is none.
func (s *Set) Next() *Conn {
	for s.ready.Len() > 0 {
		cn := s.ready.Pop()
		if cn.ready = false; cn.open() {
			return cn
		}
	}
	if cn := s.batches.call(s); cn != nil {
		return cn
	}
	return s.large.goOn(s)
}

func (s *Set) serveSoon(cn *Conn) {
	if !cn.ready {
		cn.ready = true
		s.ready.Push(cn)
	}
}

// Wakes is when connections have something to do that no completion tells.
func (s *Set) Wakes() clock.Instant {
	if s.ready.Len() > 0 || len(s.released) > 0 || s.toSeal.Len() > 0 || s.guestsOverShare() {
		return s.now
	}
	next := min(s.large.wakes(s.now), s.wide.wakes(s.now), s.batches.wakes(s.now), s.muted.Next(),
		s.admission.held.Next())
	if len(s.waiting) > 0 {
		next = min(next, s.retry)
	}
	return min(next, s.backlog.wakes(), s.deadlines.Next(), s.slicer.wakes(s.now), s.deferred.wakes(s.now))
}

// Released are the tasks of responses that are out, or whose clients are gone. The list is
// valid until it is asked for again: who ends them may release others.
func (s *Set) Released() []any {
	clear(s.ended)
	s.ended, s.released = s.released, s.ended[:0]
	return s.ended
}

// Figures is what a core's connections hold.
type Figures struct {
	Live, Waiting       int   // connections; those that are not read because memory or storage is short
	Received, Responses int64 // bytes of small receive buffers and those of TLS, and of responses
	Large, LargeWaiting int   // connections in the middle of a large frame; those of them that wait
	LargeBytes          int64 // of their buffers
	Guests              int   // connections that have not authenticated
	GuestBytes          int64 // of their buffers
}

// Figures counts.
func (s *Set) Figures() Figures {
	f := Figures{
		Live: s.live, Waiting: len(s.waiting) + s.backlog.line.Len() + s.batches.line.Len() + s.deferred.count(),
		Received: s.received + s.sealed.Held(), Responses: s.responses,
		LargeWaiting: s.large.waiting, LargeBytes: s.large.held, Guests: s.guests.count, GuestBytes: s.guests.bytes,
	}
	for cn := s.large.first; cn != nil; cn = cn.large.next {
		f.Large++
	}
	return f
}

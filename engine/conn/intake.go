package conn

import (
	"millrace/internal/clock"
	"millrace/netio"
)

// The kernel lets a socket that is read quickly grow to megabytes, at times by one read, and its client fills them when
// it is paused. Where that counts against the process's memory, all begin with a limit, and as many busy ones are freed
// of it as a share of the core's memory pays for (I12).

const (
	// growingShare is that share, for socketHolds each.
	growingShare = 8
	// calmAfter is how long one keeps the last of those places without being busy.
	calmAfter = clock.Instant(60_000_000_000)
)

// intake is what is known of a socket's room for received bytes.
type intake struct {
	growing bool          // it has a place
	came    int64         // bytes
	since   clock.Instant // from then on
	busy    clock.Instant // when as many as the limit last came within a second
}

// limitIntake gives a socket the limit, or as much room as the kernel sees fit.
func (s *Set) limitIntake(cn *Conn, limited bool) {
	op := netio.Op{Kind: netio.OpLimitReceived, Fd: cn.fd, Tag: tagNobody}
	if limited {
		op.Off = s.core.Sockets.Receive
	}
	s.op(op)
}

func (s *Set) mayGrow() bool { return (s.growing+1)*socketHolds <= s.core.Pool.Budget()/growingShare }

// noteIntake is told of n bytes from a socket.
func (s *Set) noteIntake(cn *Conn, n int) {
	k := &cn.in.intake
	if s.now-k.since > quiet {
		k.came, k.since = 0, s.now
	}
	if k.came += int64(n); k.came < s.core.Sockets.Receive {
		return
	}
	if k.busy = s.now; !k.growing && s.mayGrow() {
		k.growing = true
		s.growing++
		s.limitIntake(cn, false)
	}
}

// checkIntake frees a place for the next busy one. That is not done sooner: what a client sends into the room that it
// was promised before may be dropped, and has to come again.
func (s *Set) checkIntake(cn *Conn) {
	if k := &cn.in.intake; k.growing && s.now-k.busy >= calmAfter && !s.mayGrow() {
		s.endIntake(cn)
		s.limitIntake(cn, true)
	}
}

// endIntake gives a socket's place on, if it has one.
func (s *Set) endIntake(cn *Conn) {
	if k := &cn.in.intake; k.growing {
		k.growing = false
		s.growing--
	}
}

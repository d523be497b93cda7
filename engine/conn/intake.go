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
	// receivedMost is the limit: Kafka's socket.receive.buffer.bytes. Who sends as much in a second is busy.
	receivedMost = 100 << 10
)

// intake is what is known of a socket's room for received bytes.
type intake struct {
	limited bool
	came    int           // bytes, while it is
	since   clock.Instant // from then on
}

// limitIntake gives a socket room for so many bytes; 0: as the kernel sees fit.
func (s *Set) limitIntake(cn *Conn, bytes int64) {
	cn.in.intake.limited = bytes > 0
	s.op(netio.Op{Kind: netio.OpLimitReceived, Fd: cn.fd, Tag: tagNobody, Off: bytes})
}

// tookLimited is told of n bytes from a socket with a limit.
func (s *Set) tookLimited(cn *Conn, n int) {
	k := &cn.in.intake
	if s.now-k.since > quiet {
		k.came, k.since = 0, s.now
	}
	if k.came += n; k.came >= receivedMost && (s.growing+1)*socketHolds <= s.core.Pool.Budget()/growingShare {
		s.growing++
		s.limitIntake(cn, 0)
	}
}

// endIntake gives the place of a socket without a limit on.
func (s *Set) endIntake(cn *Conn) {
	if s.core.SocketsCount && !cn.in.intake.limited {
		s.growing--
	}
}

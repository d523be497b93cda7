package conn

import (
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/netio"
)

// What sendfile has put into a socket keeps its pages from the kernel until the client has it, and a page may have
// 2 MiB for a few bytes. Consumers that stand still would so take all memory. What they may keep is reckoned, and
// beyond a share of the core's memory sockets get copies (I11). Neither a further request nor the end of a connection
// proves that its client has read: only the socket tells.
//
// In a cgroup of the second version the sockets' own buffers count, too, and the process is killed for them. There they
// are part of the reckoning, and a socket takes little of what is not reckoned: the rest waits where it lies (I12).

const (
	// pinnedShare is that share.
	pinnedShare = 2
	// socketHolds is about what the buffers of both ends take, with Linux's defaults.
	socketHolds = 8 << 20
	// lingerMost is how long the client of a connection that has ended may take for its last pages; lingerPause is
	// how often that is looked at.
	lingerMost, lingerPause = clock.Instant(30_000_000_000), clock.Instant(250_000_000)
)

// pins are the bytes of the kernel's memory that a socket may keep.
type pins struct {
	bytes  int64
	asked  int64         // those of them that the netio.OpQueued under way tells about; 0: there is none
	beyond bool          // what is lined up now would exceed the share, and goes as copies
	until  clock.Instant // not 0: the connection has ended, but for these

	large   bool // what is lined up now has more than SocketLimits.Send, and that is reckoned
	limited bool // the socket takes no more than that
}

// pin comes before a Fetch's response is sent.
func (s *Set) pin(cn *Conn, r *response) {
	p := &cn.out.pins
	var bytes int64
	if r.windows > 0 && cn.tls == nil {
		bytes = int64(min(r.windows, r.windows*socketHolds/r.size+1)) * vfs.PageWindow
	}
	if most := s.core.Sockets.Send; most > 0 && int64(r.size) > most {
		bytes, p.large = bytes+int64(min(r.size, socketHolds/2)), true
	}
	if bytes == 0 || p.beyond {
		return
	}
	if p.beyond = s.pinned+bytes > s.core.Pool.Budget()/pinnedShare; !p.beyond {
		p.bytes, s.pinned = p.bytes+bytes, s.pinned+bytes
	}
}

// limitUnsent tells the socket how much it may take of what is lined up, if that is another amount than before.
func (s *Set) limitUnsent(cn *Conn) {
	p := &cn.out.pins
	limited := s.core.Sockets.Send > 0 && (p.beyond || !p.large)
	if limited == p.limited {
		return
	}
	op := netio.Op{Kind: netio.OpLimitUnsent, Fd: cn.fd, Tag: tagNobody}
	if p.limited = limited; limited {
		op.Off = s.core.Sockets.Send
	}
	s.op(op)
}

func (s *Set) unpin(cn *Conn, bytes int64) {
	cn.out.pins.bytes -= bytes
	s.pinned -= bytes
}

// askQueued finds out what is left of so many pinned bytes, of which no more is going to be sent.
func (s *Set) askQueued(cn *Conn, bytes int64) {
	if p := &cn.out.pins; bytes > 0 && p.asked == 0 {
		p.asked = bytes
		s.op(netio.Op{Kind: netio.OpQueued, Fd: cn.fd, Tag: cn.tag(TagQueued)})
	}
}

// Queued takes the answer. A kernel that gives none is taken to keep nothing.
func (s *Set) Queued(d *netio.Completion) {
	cn := s.get(d.Tag.Slot(), d.Tag.Generation())
	if cn == nil {
		return
	}
	p, pieces := &cn.out.pins, int64(0)
	if d.Res > 0 {
		pieces = int64(d.Res)/netio.MappedLeast + 2 // the first and the last one may be there in part
	}
	s.unpin(cn, max(p.asked-pieces*vfs.PageWindow, 0))
	p.asked = 0
	switch {
	case p.until == 0:
	case p.bytes == 0 || s.stopping:
		s.release(cn)
	case s.now >= p.until:
		s.op(netio.Op{Kind: netio.OpShutdown, Flags: netio.Abort, Fd: cn.fd, Tag: tagNobody})
		s.release(cn)
	default:
		s.cut(cn) // the client finds the end behind its bytes
		s.core.After(s.now+lingerPause, func() { s.askQueued(cn, p.bytes) })
	}
}

// linger keeps the socket of a connection that has ended until its pages are out: closed, it would keep them unseen.
func (s *Set) linger(cn *Conn) {
	cn.out.pins.until = s.now + lingerMost
	s.askQueued(cn, cn.out.pins.bytes)
}

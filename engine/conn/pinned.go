package conn

import "millrace/internal/vfs"

// What sendfile has put into a socket keeps its pages from the kernel until the client has it, and a page may have
// 2 MiB for a few bytes. Consumers that stand still would so take all memory. What they may keep is reckoned, and
// beyond a share of the core's memory sockets get copies (I11).

const (
	// pinnedShare is that share.
	pinnedShare = 2
	// socketHolds is about what the buffers of both ends take, with Linux's defaults.
	socketHolds = 8 << 20
)

// pin comes before a Fetch's response is sent. Its client has asked again, so it has read the last one.
func (s *Set) pin(cn *Conn, r *response) {
	s.unpin(cn)
	if r.windows == 0 || cn.tls != nil {
		return
	}
	windows := min(r.windows, r.windows*socketHolds/r.size+1)
	if bytes := int64(windows) * vfs.PageWindow; s.pinned+bytes <= s.core.Pool.Budget()/pinnedShare {
		cn.out.pinned, s.pinned = bytes, s.pinned+bytes
	}
}

func (s *Set) unpin(cn *Conn) { cn.out.pinned, s.pinned = 0, s.pinned-cn.out.pinned }

package admin

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// maxConns is how many connections the server has at a time: each is a descriptor and some
// memory, which clients of the broker need, too.
const maxConns = 64

// conns counts the server's connections. One too many takes the place of one that is before or between
// requests; if there is none, it goes itself.
type conns struct {
	mu   sync.Mutex
	open int
	idle map[net.Conn]bool
}

// changed is the server's ConnState.
func (c *conns) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.idle, conn)
	switch state {
	case http.StateNew:
		c.open++
		defer func(newcomer net.Conn) { c.idle[newcomer] = true }(conn)
		if c.open <= maxConns {
			return
		}
		for old := range c.idle {
			delete(c.idle, old)
			conn = old
			break
		}
		if t, ok := conn.(*tls.Conn); ok {
			conn = t.NetConn() // its own Close writes, and may wait
		}
		_ = conn.Close()
	case http.StateIdle:
		c.idle[conn] = true
	case http.StateClosed, http.StateHijacked:
		c.open--
	}
}

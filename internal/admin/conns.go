package admin

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"millrace/internal/admin/access"
)

// maxConns is how many connections the server has at a time: each is a descriptor and some
// memory, which clients of the broker need, too.
const maxConns = 64

// conns counts the server's connections. One too many takes the place of one that is before or between
// requests, or whose request is a stranger's; if there is none, it goes itself.
type conns struct {
	mu    sync.Mutex
	open  int
	loose map[net.Conn]bool // those that may lose their place
}

// changed is the server's ConnState.
func (c *conns) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
		c.open++
		defer func(newcomer net.Conn) { c.loose[newcomer] = true }(conn)
		if c.open <= maxConns {
			return
		}
		for old := range c.loose {
			delete(c.loose, old)
			conn = old
			break
		}
		if t, ok := conn.(*tls.Conn); ok {
			conn = t.NetConn() // its own Close writes, and may wait
		}
		_ = conn.Close()
	case http.StateIdle:
		c.loose[conn] = true
	case http.StateClosed, http.StateHijacked:
		delete(c.loose, conn)
		c.open--
	}
}

type connKey struct{}

// withConn is the server's ConnContext.
func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// protect lets the requests of those whom the gate knows keep their place.
func (c *conns) protect(g *access.Gate, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if role := g.Who(r).Role; !isProbe(r.URL.Path) && (role == access.Admin || role > g.Anybody()) {
			c.mu.Lock()
			delete(c.loose, r.Context().Value(connKey{}).(net.Conn))
			c.mu.Unlock()
		}
		next.ServeHTTP(w, r)
	})
}

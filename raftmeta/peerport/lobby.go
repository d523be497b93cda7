package peerport

import (
	"net"
	"slices"
	"sync"
	"time"
)

// lobby holds the connections whose greeting is under way (I4).
type lobby struct {
	mu     sync.Mutex
	guests []*guest // oldest first
	of     map[string]int
	known  map[string]bool // addresses that have shown the secret
}

type guest struct {
	conn net.Conn
	host string
	came time.Time
}

// grace is how long a greeting from a known address is let run in a full lobby: brokers with many cores dial hundreds
// at once. Strangers have none, or they would set the pace at which connections are accepted.
const grace = 100 * time.Millisecond

// enter lets c in. If there are too many then, and none leaves while it has grace, the oldest of the address that has
// most is closed. leave says whether c was spared that.
func (l *lobby) enter(c net.Conn) (leave func(greeted bool) bool) {
	g := &guest{conn: c, came: time.Now()}
	g.host, _, _ = net.SplitHostPort(c.RemoteAddr().String())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of, l.known = map[string]int{}, map[string]bool{}
	}
	l.guests = append(l.guests, g)
	for l.of[g.host]++; len(l.guests) > greetingsMax; {
		out := slices.MaxFunc(l.guests, func(a, b *guest) int { return l.of[a.host] - l.of[b.host] })
		if l.known[out.host] && time.Since(out.came) < grace {
			l.mu.Unlock()
			time.Sleep(time.Millisecond)
			l.mu.Lock()
			continue
		}
		l.remove(out)
		_ = out.conn.Close()
	}
	return func(greeted bool) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		if greeted {
			l.known[g.host] = true
		}
		return l.remove(g)
	}
}

func (l *lobby) remove(g *guest) bool {
	i := slices.Index(l.guests, g)
	if i < 0 {
		return false
	}
	l.guests = slices.Delete(l.guests, i, i+1)
	if l.of[g.host]--; l.of[g.host] == 0 {
		delete(l.of, g.host)
	}
	return true
}

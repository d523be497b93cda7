// Package audit keeps a core's record of logins, denials and administrative acts until its turn is over.
//
// Not its job: deciding anything, and files: lines go to a log/slog logger.
//
// Invariants:
//
//	I1  An event has names and reasons only: never a record, a password or a token.
//	I2  Equal logins and refusals within a second are two lines; the second has their count.
//	I3  Refusals, which cost a client nothing, cannot push logins and administrative acts out of the record.
package audit

import (
	"log/slog"
	"strings"
	"time"

	"millrace/engine/conn"
	"millrace/internal/clock"
	"millrace/internal/logbuf"
)

// Kind is what an event is about.
type Kind string

// The kinds.
const (
	Authentication Kind = "authn"
	Authorization  Kind = "authz"
	Admin          Kind = "admin"
)

// Event is one thing that a client did or tried. Empty fields are left out; Name and Why are copied.
type Event struct {
	Kind      Kind
	OK        bool
	API       string
	Operation string // READ, WRITE, …; of an administrative act, what was done
	Resource  string // TOPIC, GROUP, USER, …
	Name      string // of the resource; of a failed login, the user that was claimed
	Detail    string
	Why       string // of a refusal
}

type entry struct {
	Event
	principal, mechanism, address string
	listener                      int32
}

const (
	textMax = 256
	// distinctMax different refusals are told in a second, and so many logins are remembered to be counted.
	distinctMax = 200
)

// Log is the record of one core.
type Log struct {
	Listeners []string // names by index
	Acts      bool     // administrative acts are wanted
	Now       func() clock.Instant
	After     func(at clock.Instant, fn func())

	granted, refused lane
	armed            bool
}

// lane has the events of one outcome (I3).
type lane struct {
	lines   logbuf.Buffer
	recent  []entry // of this second, in order
	repeats map[entry]int
	untold  int
}

// Add records an event of a session.
func (l *Log) Add(s *conn.Session, e Event) {
	if e.Kind == Admin && !l.Acts {
		return
	}
	e.Name, e.Why = cut(e.Name), cut(e.Why)
	n, to := entry{e, cut(s.Principal), cut(s.Mechanism), s.Host, s.Listener}, &l.refused
	if e.OK {
		to = &l.granted
	}
	switch _, again := to.repeats[n]; {
	case again:
		to.repeats[n]++
	case e.OK && (e.Kind == Admin || len(to.recent) == distinctMax):
		l.write(to, n, 1)
	case len(to.recent) == distinctMax:
		to.untold++
	default:
		l.remember(to, n)
		l.write(to, n, 1)
	}
}

func cut(s string) string { return strings.Clone(s[:min(len(s), textMax)]) }

func (l *Log) remember(to *lane, n entry) {
	if to.repeats == nil {
		to.repeats = make(map[entry]int)
	}
	to.recent, to.repeats[n] = append(to.recent, n), 0
	if !l.armed {
		l.armed = true
		l.After(l.Now().Add(time.Second), l.sumUp)
	}
}

func (l *Log) sumUp() {
	l.armed = false
	for _, of := range []*lane{&l.granted, &l.refused} {
		for _, n := range of.recent {
			if count := of.repeats[n]; count > 0 {
				l.write(of, n, count)
			}
		}
		if of.untold > 0 {
			of.lines.Warn("audit", "ok", false, "why", "too many different refusals to tell each", "n", of.untold)
		}
		of.recent, of.repeats, of.untold = nil, nil, 0
	}
}

func (l *Log) write(to *lane, n entry, count int) {
	listener := ""
	if n.listener >= 0 && int(n.listener) < len(l.Listeners) {
		listener = l.Listeners[n.listener]
	}
	args := []any{"event", string(n.Kind), "ok", n.OK}
	for _, f := range [][2]string{
		{"principal", n.principal}, {"mechanism", n.mechanism}, {"address", n.address}, {"listener", listener},
		{"api", n.API}, {"operation", n.Operation}, {"resource", n.Resource}, {"name", n.Name},
		{"detail", n.Detail}, {"why", n.Why},
	} {
		if f[1] != "" {
			args = append(args, f[0], f[1])
		}
	}
	to.lines.Info("audit", append(args, "n", count)...)
}

// Flush writes the lines of a turn, whatever the logger's level is.
func (l *Log) Flush(to *slog.Logger) {
	l.granted.lines.Flush(to)
	l.refused.lines.Flush(to)
}

package tlsio

import (
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/mutant"
)

// Server is the TLS of one listener. Any goroutine may use it.
type Server struct {
	o       Options
	current atomic.Pointer[material]
	mu      sync.Mutex             // one reload at a time
	failure atomic.Pointer[string] // of the last one

	full, resumed, failed atomic.Uint64 // handshakes
}

// New loads the files. Errors name the listener and the file, and contain no secret.
func New(o Options) (*Server, error) {
	s := &Server{o: o}
	if _, err := s.Reload(time.Now()); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload reads the files again for the handshakes to come, and rotates the ticket keys when they are due. After an
// error the old material stays in use, and what is newly revoked is refused as well.
func (s *Server) Reload(now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.current.Load()
	m, err := s.load(old)
	if old != nil {
		if old.rotate(now); err == nil {
			err = s.succeeds(m, old)
		}
	}
	failure := ""
	defer s.failure.Store(&failure)
	if err != nil {
		err = fmt.Errorf("TLS of listener %s: %w", s.o.Name, err)
		if failure = err.Error(); old != nil {
			s.revokeAnyway(old)
		}
		return false, err
	}
	if mutant.SharedTickets {
		m.tickets, m.rotated = make([][32]byte, 1), now
	}
	m.rotate(now)
	s.current.Store(m)
	return m != old, nil
}

// Failure is why the last reload failed, or "".
func (s *Server) Failure() string { return *s.failure.Load() }

// Config is for net/http. It follows reloads.
func (s *Server) Config() *tls.Config {
	return &tls.Config{
		ClientAuth:         s.o.ClientAuth,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().config, nil },
	}
}

// Principal is the client of a finished handshake, as "User:CN=a"; "" if it has shown no certificate.
func (s *Server) Principal(state *tls.ConnectionState) string {
	name, _ := s.principal(state.PeerCertificates) // an error has ended the handshake
	return name
}

func (s *Server) count(state *tls.ConnectionState) {
	if state.DidResume {
		s.resumed.Add(1)
	} else {
		s.full.Add(1)
	}
}

// Figures are for metrics.
func (s *Server) Figures() status.TLS {
	return status.TLS{
		Listener: s.o.Name, Full: s.full.Load(), Resumed: s.resumed.Load(), Failed: s.failed.Load(),
		Stale: s.Failure() != "", Expires: s.current.Load().expires,
	}
}

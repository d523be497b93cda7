package raw

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"millrace/internal/profile"

	"golang.org/x/sys/unix"
)

// socket is a non-blocking one, with its TLS where the load has that. Handshakes and logins take
// milliseconds, which would make a thread's other connections late: a goroutine does them. From then
// on the thread itself encrypts and decrypts.
type socket struct {
	fd    int // −1: none
	tls   *records
	login *login // under way
}

var noSocket = socket{fd: -1}

type login struct {
	cancel context.CancelFunc
	done   chan struct{}
	tls    *records
	err    error
}

// loginTimeout bounds a handshake and a login, for which thousands may queue at a broker.
const loginTimeout = 30 * time.Second

func secured(p *profile.Profile) bool { return p.Encrypted() || p.Authenticates() }

// establish is called for the events of a socket that connects, until it is usable or has failed.
func (s *socket) establish(t *thread, who int32, addr string) (usable bool, err error) {
	if l := s.login; l != nil {
		<-l.done
		s.tls, s.login = l.tls, nil
		return l.err == nil, l.err
	}
	if err := connected(s.fd); err != nil || !secured(t.run.profile) {
		return err == nil, err
	}
	if err := unix.EpollCtl(t.epoll, unix.EPOLL_CTL_DEL, s.fd, nil); err != nil {
		return false, fmt.Errorf("raw: epoll: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l, fd := &login{cancel: cancel, done: make(chan struct{})}, s.fd
	s.login = l
	go func() {
		defer close(l.done)
		defer cancel()
		l.tls, l.err = handshake(ctx, t.run.profile, fd, addr)
		if err := t.watch(fd, who, unix.EPOLLOUT); err != nil { // the event that tells the thread
			t.run.m.Stop(err.Error())
		}
	}()
	return false, nil
}

// dial connects, logs in, and waits for both.
func (r *run) dial(addr string) (s socket, err error) {
	if s.fd, err = dial(addr); err != nil || !secured(r.profile) {
		return s, err
	}
	if s.tls, err = handshake(context.Background(), r.profile, s.fd, addr); err != nil {
		s.close()
		return s, fmt.Errorf("raw: connect %s: %w", addr, err)
	}
	return s, nil
}

// handshake lends a socket to Go's poller for TLS and SASL. Without TLS there are no records.
func handshake(ctx context.Context, p *profile.Profile, fd int, addr string) (*records, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(dup), addr)
	lent, err := net.FileConn(file)
	_ = file.Close()
	if err != nil {
		return nil, err
	}
	defer lent.Close()
	below := &transport{Conn: lent, fd: -1}
	session, err := p.Handshake(ctx, below, addr)
	if err != nil || session.TLS == nil {
		return nil, err
	}
	below.fd = fd
	return &records{conn: session.TLS, below: below}, nil
}

func (s *socket) close() {
	if s.login != nil {
		s.login.cancel()
		<-s.login.done
	}
	if s.fd >= 0 {
		_ = unix.Close(s.fd)
	}
	*s = noSocket
}

// readSome and writeSome are read(2) and write(2), for connections that do little.
func (s *socket) readSome(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.conn.Read(b)
	}
	return unix.Read(s.fd, b)
}

func (s *socket) writeSome(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.write([][]byte{b}, 0)
	}
	return unix.Write(s.fd, b)
}

// transport is what crypto/tls reads and writes: Conn during the handshake, then the socket, without
// waiting. A read may end with EAGAIN, which crypto/tls takes as temporary; a failed write would be
// final there, so writes go to memory.
type transport struct {
	net.Conn
	fd     int // −1 during the handshake
	sealed []byte
}

func (t *transport) Read(b []byte) (int, error) {
	if t.fd < 0 {
		return t.Conn.Read(b)
	}
	n, err := unix.Read(t.fd, b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return max(n, 0), err
}

func (t *transport) Write(b []byte) (int, error) {
	if t.fd < 0 {
		return t.Conn.Write(b)
	}
	t.sealed = append(t.sealed, b...)
	return len(b), nil
}

// records is the TLS of a connection that stands.
type records struct {
	conn  *tls.Conn
	below *transport
	plain int // bytes of frames that are in below.sealed
	sent  int // bytes of below.sealed that are gone
}

// maxSealed is what is encrypted ahead of the socket.
const maxSealed = 256 << 10

// write sends frames but for their first skip bytes, and says how many bytes of them have left. After
// EAGAIN the next call must begin with the same bytes. Every frame begins a record, as those of
// Kafka's clients do.
func (r *records) write(frames [][]byte, skip int) (int, error) {
	for i, fresh := 0, r.plain == 0; fresh && i < len(frames) && r.plain < maxSealed; i++ {
		b := frames[i][skip:]
		n, err := r.conn.Write(b[:min(len(b), maxSealed-r.plain)])
		if err != nil {
			return 0, err
		}
		r.plain, skip = r.plain+n, 0
	}
	for r.sent < len(r.below.sealed) {
		n, err := unix.Write(r.below.fd, r.below.sealed[r.sent:])
		if err != nil {
			return 0, err
		}
		r.sent += n
	}
	n := r.plain
	r.plain, r.sent, r.below.sealed = 0, 0, r.below.sealed[:0]
	return n, nil
}

// read fills b as far as records have come. It goes on until the socket is empty, for no event would
// tell of those that crypto/tls holds.
func (r *records) read(b []byte) (n int, err error) {
	for k := 0; n < len(b) && err == nil; n += k {
		k, err = r.conn.Read(b[n:])
	}
	if errors.Is(err, unix.EAGAIN) {
		err = nil
	}
	return n, err
}

package peerport

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"millrace/internal/tlsio"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Kind is what a connection is for.
type Kind uint8

// Only a survey is answered to who is not of the cluster.
const (
	Survey  Kind = iota // the hellos are all
	Raft                // hashicorp/raft's transport
	Control             // proposals, heartbeats, membership
	Data                // core to core
	Console             // console to console
)

// Hello is who speaks.
type Hello struct {
	Cluster string // "": it has none yet
	Node    protocol.NodeID
	raftmeta.Identity
	Peers string // that it was started with, sorted

	Kind    Kind
	To      protocol.NodeID // who is meant, but for a survey
	Route   raftmeta.Route  // of Data
	Refusal string          // of who accepts
}

// Errors of a greeting.
var (
	ErrSecret   = errors.New("peerport: the two ends do not have the same secret")
	ErrStranger = errors.New("peerport: the other end is no peer port of this version")
	ErrRefused  = errors.New("refused")
)

const (
	magic     = "MRPP\x01"
	nonceSize = 32
	// Patience is how long connecting and greeting may take.
	Patience = 2 * time.Second
	// greetingsMax are under way at a time: strangers can hold no more descriptors than that.
	greetingsMax = 256
)

// Port accepts and dials.
type Port struct {
	Secret []byte
	TLS    *tlsio.Server // nil: plaintext
	Self   func() Hello
	Admit  func(h Hello) error          // is asked at both ends
	Take   func(c net.Conn, from Hello) // on a goroutine of the connection's own

	names names
}

// Serve accepts until the listener is closed.
func (p *Port) Serve(l net.Listener) {
	var waiting lobby
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors
			time.Sleep(10 * time.Millisecond)
			continue
		}
		leave := waiting.enter(c)
		go func() {
			var from Hello
			socket := c
			c, err := p.secure(c, "")
			if err == nil {
				from, err = p.answer(c)
			}
			if !leave(err == nil) || err != nil || from.Kind == Survey {
				_ = c.Close()
				return
			}
			if from.Kind == Raft {
				watchHost(socket)
			}
			p.Take(c, from)
		}()
	}
}

// secure puts TLS over c, if the port has it. host is who was dialled. With an error it returns c.
func (p *Port) secure(c net.Conn, host string) (net.Conn, error) {
	if p.TLS == nil {
		return c, nil
	}
	_ = c.SetDeadline(time.Now().Add(Patience))
	k, err := p.TLS.Secure(c, host)
	if err != nil {
		return c, err
	}
	return k, nil
}

func (p *Port) answer(c net.Conn) (from Hello, err error) {
	g, err := p.greet(c, false)
	if err == nil {
		from, err = g.read()
	}
	if errors.Is(err, ErrSecret) {
		_, _ = c.Write([]byte{0, 0})
	}
	if err != nil {
		return from, err
	}
	self := p.Self()
	if err = p.Admit(from); err == nil && from.Kind != Survey && from.To != self.Node {
		err = fmt.Errorf("this is node %d, not %d", self.Node, from.To)
	}
	if self.Kind = from.Kind; err != nil {
		self.Refusal = err.Error()
	}
	return from, errors.Join(err, g.write(self), c.SetDeadline(time.Time{}))
}

// Dial connects to a node at an address. ErrRefused has the other end's reason.
func (p *Port) Dial(addr string, kind Kind, to protocol.NodeID, r raftmeta.Route) (net.Conn, Hello, error) {
	c, err := p.names.dial(addr)
	if err != nil {
		return nil, Hello{}, err
	}
	if kind == Raft {
		watchHost(c)
	}
	self := p.Self()
	self.Kind, self.To, self.Route = kind, to, r
	var other Hello
	host, _, _ := net.SplitHostPort(addr)
	if c, err = p.secure(c, host); err == nil {
		other, err = p.ask(c, self)
	}
	if err != nil {
		_ = c.Close()
		return nil, other, fmt.Errorf("%s: %w", addr, err)
	}
	return c, other, nil
}

func (p *Port) ask(c net.Conn, self Hello) (other Hello, err error) {
	g, err := p.greet(c, true)
	if err == nil {
		err = g.write(self)
	}
	if err == nil {
		other, err = g.read()
	}
	switch {
	case err != nil:
		return other, err
	case other.Refusal != "":
		return other, fmt.Errorf("%w: %s", ErrRefused, other.Refusal)
	}
	return other, errors.Join(p.Admit(other), c.SetDeadline(time.Time{}))
}

// greeting is one end, once the nonces are known.
type greeting struct {
	conn   net.Conn
	secret []byte
	nonces []byte // the dialler's first; then the channel binding of TLS (I3)
	dials  bool
}

func (p *Port) greet(c net.Conn, dials bool) (*greeting, error) {
	_ = c.SetDeadline(time.Now().Add(Patience))
	own, other := make([]byte, len(magic)+nonceSize), make([]byte, len(magic)+nonceSize)
	_, _ = rand.Read(own[copy(own, magic):]) // never fails, says its documentation
	if _, err := c.Write(own); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c, other); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(other, []byte(magic)) {
		return nil, ErrStranger
	}
	if !dials {
		own, other = other, own
	}
	g := &greeting{conn: c, secret: p.Secret, nonces: append(own, other...), dials: dials}
	if k, ok := c.(*tlsio.Socket); ok {
		binding, err := k.Binding()
		g.nonces = append(g.nonces, binding...)
		return g, err
	}
	return g, nil
}

// proof has the role in it, so that nobody is answered with his own words.
func (g *greeting) proof(dials bool, text []byte) []byte {
	mac := hmac.New(sha256.New, g.secret)
	mac.Write(slices.Concat([]byte(strconv.FormatBool(dials)), g.nonces, text))
	return mac.Sum(nil)
}

func (g *greeting) write(h Hello) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	size := binary.BigEndian.AppendUint16(nil, uint16(len(text)))
	_, err = g.conn.Write(slices.Concat(size, text, g.proof(g.dials, text)))
	return err
}

func (g *greeting) read() (h Hello, err error) {
	var size uint16
	if err := binary.Read(g.conn, binary.BigEndian, &size); err != nil {
		return h, err
	}
	if size == 0 {
		return h, ErrSecret
	}
	b := make([]byte, int(size)+sha256.Size)
	if _, err := io.ReadFull(g.conn, b); err != nil {
		return h, err
	}
	if !hmac.Equal(b[size:], g.proof(!g.dials, b[:size])) {
		return h, ErrSecret
	}
	return h, json.Unmarshal(b[:size], &h)
}

// Detach takes a connection's socket away from Go's runtime.
func Detach(c net.Conn) (s raftmeta.Socket, err error) {
	if k, ok := c.(*tlsio.Socket); ok {
		c, s.TLS = k.Detach()
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		return s, err
	}
	var failed error
	err = raw.Control(func(old uintptr) {
		n, _, errno := syscall.Syscall(syscall.SYS_FCNTL, old, syscall.F_DUPFD_CLOEXEC, 0)
		if s.Fd = int32(n); errno != 0 {
			failed = errno
		}
	})
	return s, errors.Join(err, failed)
}

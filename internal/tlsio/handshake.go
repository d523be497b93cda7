package tlsio

import (
	"crypto/tls"
	"errors"
	"iter"

	"millrace/internal/tlsio/stage"
)

// Bounds on what a client sends during a handshake (I4). Java takes 32 KiB for one message.
const (
	maxHandshakeBytes = 40 << 10
	maxHandshakeSteps = 64
)

var (
	errPlaintext = errors.New("tls: the client does not speak TLS")
	errTooLong   = errors.New("tls: the handshake is too large or too fragmented")
)

// unexpectedMessage is a fatal alert. Kafka's clients recognize a TLS listener by it.
const unexpectedMessage = "\x15\x03\x03\x00\x02\x02\x0a"

// handshake implements stage.Handshake. crypto/tls keeps the state of a handshake on its stack, so it runs as a
// coroutine. That is made only when the first record is whole.
type handshake struct {
	server       *Server
	records      *records
	fed          framer
	bytes, steps int
	resume       func() (struct{}, bool)
	stop         func()
	err          error
}

// Accept implements stage.Acceptor.
func (s *Server) Accept() stage.Handshake { return &handshake{server: s, records: new(records)} }

func (h *handshake) Feed(wire []byte) bool {
	switch m := &h.records.mem; {
	case h.bytes == 0 && len(wire) > 0 && wire[0] != typeHandshake:
		h.err, m.out = errPlaintext, []byte(unexpectedMessage)
	case h.bytes+len(wire) > maxHandshakeBytes || h.steps == maxHandshakeSteps:
		h.err = errTooLong
	default:
		h.bytes, m.in = h.bytes+len(wire), append(m.in, wire...)
		h.fed.all(wire)
	}
	return h.fed.whole > 0 || h.err != nil
}

func (h *handshake) Step() stage.Flight {
	r := h.records
	h.steps, h.fed.whole = h.steps+1, 0
	if h.err == nil {
		if h.resume == nil {
			h.resume, h.stop = iter.Pull(h.run)
		}
		if _, waits := h.resume(); waits {
			return stage.Flight{Out: r.Out()}
		}
	}
	if h.err != nil {
		f := stage.Flight{Out: r.Out(), Err: h.err}
		if e, ok := errors.AsType[*tls.CertificateVerificationError](h.err); ok {
			f.Principal, _ = h.server.principal(e.UnverifiedCertificates)
		}
		h.Abort()
		return f
	}
	state := r.conn.ConnectionState()
	h.server.count(&state)
	if len(r.mem.in) > 0 {
		r.early = r.mem.in
	}
	r.mem.in, r.mem.wait = nil, nil
	return stage.Flight{Out: r.Out(), Records: r, Principal: h.server.Principal(&state)}
}

func (h *handshake) run(yield func(struct{}) bool) {
	r := h.records
	r.mem.wait = func() bool { return yield(struct{}{}) }
	r.conn = tls.Server(&r.mem, h.server.current.Load().config)
	h.err = r.conn.Handshake()
}

func (h *handshake) Abort() {
	if h.server.failed.Add(1); h.stop != nil {
		h.stop()
	}
}

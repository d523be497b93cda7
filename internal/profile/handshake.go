package profile

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Session is a connection on which requests may be sent.
type Session struct {
	TLS      *tls.Conn     // nil: plaintext
	Lifetime time.Duration // until the broker wants another login (KIP-368); 0: never
}

// Handshake does TLS and SASL, as far as the profile has them, on a new connection to addr. It
// closes conn if ctx ends meanwhile.
func (p *Profile) Handshake(ctx context.Context, conn net.Conn, addr string) (s Session, err error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	stream := conn
	if p.encrypted {
		s.TLS = tls.Client(conn, p.tlsFor(addr))
		stream, err = s.TLS, s.TLS.Handshake()
	}
	if err == nil && p.sasl != nil {
		s.Lifetime, err = p.login(ctx, stream, addr)
	}
	return s, cmp.Or(ctx.Err(), err)
}

// Lifetime logs in once, and says for how long a broker lets that hold; 0: for ever.
func (p *Profile) Lifetime(ctx context.Context, addr string) (time.Duration, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	s, err := p.Handshake(ctx, conn, addr)
	return s.Lifetime, err
}

// login uses version 1 of both requests, which brokers have since Kafka 2.2.
func (p *Profile) login(ctx context.Context, conn io.ReadWriter, addr string) (time.Duration, error) {
	offer := kmsg.SASLHandshakeResponse{Version: 1}
	if err := exchange(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: p.sasl.Name()}, &offer); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(offer.ErrorCode); err != nil {
		return 0, err
	}
	session, message, err := p.sasl.Authenticate(ctx, addr)
	answer := kmsg.SASLAuthenticateResponse{Version: 1}
	for done := false; err == nil && !done; {
		err = exchange(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, &answer)
		if err = cmp.Or(err, kerr.ErrorForCode(answer.ErrorCode)); err == nil {
			done, message, err = session.Challenge(answer.SASLAuthBytes)
		}
	}
	const year = 365 * 24 * time.Hour // more could overflow
	return time.Duration(min(max(answer.SessionLifetimeMillis, 0), year.Milliseconds())) * time.Millisecond, err
}

// maxAnswer bounds a frame of a login; real ones have some hundred bytes.
const maxAnswer = 64 << 10

func exchange(conn io.ReadWriter, req kmsg.Request, resp kmsg.Response) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	if size < 4 || size > maxAnswer {
		return fmt.Errorf("an answer of %d bytes to a login", size)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return err
	}
	return resp.ReadFrom(frame[4:])
}

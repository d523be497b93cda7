// Package wire asks brokers over bare connections, so that a test has every field, and the time of every request, in
// its hand.
//
// Not its job: what to ask; what real clients do with answers.
//
// Data in: requests of kmsg. Data out: the answers.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// ErrClosed: the broker closed the connection instead of an answer.
var ErrClosed = errors.New("wire: closed")

// Conn is a connection. Answers come in the order of requests.
type Conn struct {
	net.Conn
	patience time.Duration
	asked    []kmsg.Request
}

// Dial connects. No dial, request or answer may take longer than patience.
func Dial(addr string, patience time.Duration) (*Conn, error) {
	c, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return nil, fmt.Errorf("wire: %w", err)
	}
	return Over(c, patience), nil
}

// Over uses a connection that is there.
func Over(c net.Conn, patience time.Duration) *Conn { return &Conn{Conn: c, patience: patience} }

// Ask is Send and Take.
func (c *Conn) Ask(req kmsg.Request) (kmsg.Response, error) {
	if err := c.Send(req); err != nil {
		return nil, err
	}
	return c.Take()
}

// Send does not wait for the answer.
func (c *Conn) Send(req kmsg.Request) error { return c.SendFrame(req, Frame(req)) }

// Frame is a request as it is sent.
func Frame(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("wire")).AppendRequest(nil, req, 7)
}

// SendFrame is Send for a request that was encoded before.
func (c *Conn) SendFrame(req kmsg.Request, frame []byte) error {
	c.asked = append(c.asked, req)
	_ = c.SetDeadline(time.Now().Add(c.patience))
	_, err := c.Write(frame)
	return ended(err)
}

func ended(err error) error {
	for _, one := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, one) {
			return ErrClosed
		}
	}
	return err
}

// most bounds what a broker can make us allocate.
const most = 64 << 20

// Take is the next answer.
func (c *Conn) Take() (kmsg.Response, error) { return c.TakeWithin(c.patience) }

// TakeWithin is Take with a patience of its own. After os.ErrDeadlineExceeded the connection is of no use.
func (c *Conn) TakeWithin(patience time.Duration) (kmsg.Response, error) {
	req := c.asked[0]
	c.asked = c.asked[1:]
	_ = c.SetDeadline(time.Now().Add(patience))
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, ended(err)
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > most {
		return nil, fmt.Errorf("wire: an answer of %d bytes", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(c, body); err != nil {
		return nil, ended(err)
	}
	body = body[4:]
	resp, key := req.ResponseKind(), protocol.Key(req.Key())
	if key.ResponseHeader(req.GetVersion()) >= 1 && len(body) > 0 {
		body = body[1:]
	}
	if key == protocol.ApiVersions && len(body) > 1 && body[1] == byte(protocol.UnsupportedVersion) {
		resp.SetVersion(0) // a client that knows no better must be able to read it (KIP-511)
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("wire: %v version %d: %w", key, req.GetVersion(), err)
	}
	return resp, nil
}

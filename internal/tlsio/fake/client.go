package fake

import (
	"math/rand/v2"

	"millrace/internal/tlsio/stage"
)

// Client is the other half. What its methods return for the server has to be sent in the order of the calls.
type Client struct {
	r           records
	principal   string
	established bool
	queued      []byte
}

// NewClient has a certificate for a principal such as "User:a", or none for "".
func NewClient(seed uint64, principal string) *Client {
	return &Client{r: records{rng: rand.New(rand.NewPCG(seed, 1))}, principal: principal}
}

// Hello is what it sends first.
func (c *Client) Hello() []byte { return c.r.write(nil, hello, be.AppendUint64(nil, c.r.rng.Uint64())) }

// Seal makes records of any size. Until the server's hello has come it keeps the bytes, and Open returns them.
func (c *Client) Seal(plain []byte) (wire []byte) {
	if !c.established {
		c.queued = append(c.queued, plain...)
		return nil
	}
	for len(plain) > 0 {
		if c.r.rng.IntN(64) == 0 {
			wire = c.r.write(wire, update, nil)
		}
		n := min(len(plain), stage.MaxPlaintext>>c.r.rng.IntN(12))
		wire, plain = c.r.write(wire, data, plain[:n]), plain[n:]
	}
	return wire
}

// Open takes received bytes, cut anywhere; reply is to be sent. Errors are io.EOF for close_notify, ErrAlert and
// ErrRecord; plain is good also then.
func (c *Client) Open(wire []byte) (plain, reply []byte, err error) {
	r := &c.r
	for r.in = append(r.in, wire...); err == nil && r.missing() <= 0; {
		kind, body := r.take()
		if kind == hello && !c.established {
			c.established = true
			reply = r.write(nil, finished, []byte(c.principal))
			reply, c.queued = append(reply, c.Seal(c.queued)...), nil
			continue
		}
		err = r.handle(kind, body)
		plain, r.plain = append(plain, r.plain...), nil
	}
	return plain, append(reply, r.Out()...), err
}

// Close is close_notify.
func (c *Client) Close() []byte { return c.r.write(nil, closeNotify, nil) }

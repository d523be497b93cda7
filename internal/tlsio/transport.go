package tlsio

import (
	"net"
	"time"
)

const (
	headerSize    = 5 // of a record: type, version, length
	typeHandshake = 22
)

// framer follows the borders of records in a stream.
type framer struct {
	header int // bytes of the current header that were seen
	left   int // of its body
	whole  int // records that have ended
}

// next passes over b up to the end of the current record, and says how many bytes those are.
func (f *framer) next(b []byte) (n int) {
	for ; f.header < headerSize; f.header, n = f.header+1, n+1 {
		if n == len(b) {
			return n
		}
		f.left = (f.left<<8 | int(b[n])) & 0xffff // the length comes last
	}
	body := min(f.left, len(b)-n)
	if f.left -= body; f.left == 0 {
		f.header = 0
		f.whole++
	}
	return n + body
}

func (f *framer) all(b []byte) {
	for len(b) > 0 {
		b = b[f.next(b):]
	}
}

// wouldBlock is a temporary net.Error. After the handshake crypto/tls does not latch those: read deadlines rely on it.
type wouldBlock struct{}

func (wouldBlock) Error() string   { return "tlsio: no more bytes" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }

// memory is the net.Conn below a tls.Conn.
type memory struct {
	in, out []byte
	framer  framer
	wait    func() bool // during the handshake: suspends it until there are bytes; false: none will come
}

// Read gives one record at most, so that crypto/tls never moves the beginning of the next one, nor grows its buffer
// for it.
func (m *memory) Read(p []byte) (int, error) {
	for len(m.in) == 0 {
		if m.in = nil; m.wait == nil || !m.wait() {
			return 0, wouldBlock{}
		}
	}
	n := m.framer.next(m.in[:min(len(p), len(m.in))])
	copy(p, m.in[:n])
	m.in = m.in[n:]
	return n, nil
}

func (m *memory) Write(p []byte) (int, error) {
	m.out = append(m.out, p...)
	return len(p), nil
}

func (*memory) Close() error                     { return nil }
func (*memory) LocalAddr() net.Addr              { return nil }
func (*memory) RemoteAddr() net.Addr             { return nil }
func (*memory) SetDeadline(time.Time) error      { return nil }
func (*memory) SetReadDeadline(time.Time) error  { return nil }
func (*memory) SetWriteDeadline(time.Time) error { return nil }

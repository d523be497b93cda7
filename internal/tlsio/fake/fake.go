package fake

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"

	"millrace/internal/tlsio/stage"
)

// Kinds of records.
const (
	none byte = iota
	hello
	finished
	ticket // also the answer to update
	update
	data
	closeNotify
	alert
)

const (
	headerSize, tagSize = 3, 4
	mask                = 0x5a
)

// Untrusted is a principal whose handshake fails.
const Untrusted = "User:untrusted"

// Errors of both halves.
var (
	ErrRecord    = errors.New("fake: bad record")
	ErrAlert     = errors.New("fake: alert from the other end")
	ErrUntrusted = errors.New("fake: untrusted certificate")
)

var be = binary.BigEndian

// records implements stage.Records.
type records struct {
	rng            *rand.Rand
	in, plain, out []byte
	read, written  uint32
}

// NewRecords is one end of a connection without a handshake, as a core gets it for a peer.
func NewRecords(seed uint64) stage.Records { return &records{rng: rand.New(rand.NewPCG(seed, 0))} }

func (r *records) write(out []byte, kind byte, body []byte) []byte {
	from := len(out)
	out = append(be.AppendUint16(append(out, kind), uint16(len(body))), body...)
	flip(out[from+headerSize:])
	r.written++
	return be.AppendUint32(out, crc32.Update(r.written, crc32.IEEETable, out[from:]))
}

func flip(b []byte) []byte {
	for i := range b {
		b[i] ^= mask
	}
	return b
}

// missing is how many bytes the first record lacks at least.
func (r *records) missing() int {
	if len(r.in) < headerSize {
		return headerSize - len(r.in)
	}
	return headerSize + int(be.Uint16(r.in[1:])) + tagSize - len(r.in)
}

// take gives the first record, which is whole; its kind is none if it is damaged.
func (r *records) take() (kind byte, body []byte) {
	end := len(r.in) + r.missing() - tagSize
	b, tag := r.in[:end], be.Uint32(r.in[end:])
	if r.in, r.read = r.in[end+tagSize:], r.read+1; tag != crc32.Update(r.read, crc32.IEEETable, b) {
		return none, nil
	}
	return b[0], flip(b[headerSize:])
}

func (r *records) Open(dst, wire []byte) (n, used int, err error) {
	for n < len(dst) && err == nil {
		switch more := min(r.missing(), len(wire)-used); {
		case len(r.plain) > 0:
			got := copy(dst[n:], r.plain)
			n, r.plain = n+got, r.plain[got:]
		case r.missing() <= 0:
			err = r.handle(r.take())
		case more == 0:
			return n, used, nil
		default:
			r.in, used = append(r.in, wire[used:used+more]...), used+more
		}
	}
	return n, used, err
}

func (r *records) handle(kind byte, body []byte) error {
	switch kind {
	case data:
		r.plain = body
	case update:
		r.out = r.write(r.out, ticket, nil)
	case ticket:
	case closeNotify:
		return io.EOF
	case alert:
		return ErrAlert
	default:
		r.out = r.write(r.out, alert, nil)
		return ErrRecord
	}
	return nil
}

func (r *records) Seal(out, src []byte) []byte {
	cut := r.rng.IntN(len(src) + 1)
	return r.write(r.write(out, data, src[:cut]), data, src[cut:])
}

func (r *records) Out() (out []byte) {
	out, r.out = r.out, nil
	return out
}

func (r *records) Close() { r.out = r.write(r.out, closeNotify, nil) }

// Acceptor implements stage.Acceptor.
type Acceptor struct{ Seed uint64 }

// Accept implements stage.Acceptor.
func (a Acceptor) Accept() stage.Handshake { return &handshake{seed: a.Seed} }

type handshake struct {
	records
	seed uint64
}

func (h *handshake) Feed(wire []byte) bool {
	h.in = append(h.in, wire...)
	return h.missing() <= 0
}

func (h *handshake) Step() stage.Flight {
	switch kind, body := h.take(); {
	case kind == hello && h.rng == nil && len(body) == 8:
		h.rng = rand.New(rand.NewPCG(h.seed, be.Uint64(body)))
		return stage.Flight{Out: h.write(nil, hello, make([]byte, h.rng.IntN(6000)))}
	case kind != finished || h.rng == nil:
		return stage.Flight{Out: h.write(nil, alert, nil), Err: ErrRecord}
	case string(body) == Untrusted:
		return stage.Flight{Out: h.write(nil, alert, nil), Err: ErrUntrusted, Principal: Untrusted}
	default:
		return stage.Flight{Out: h.write(nil, ticket, nil), Records: &h.records, Principal: string(body)}
	}
}

func (*handshake) Abort() {}

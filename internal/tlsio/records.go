package tlsio

import (
	"crypto/tls"
	"errors"

	"millrace/internal/mutant"
	"millrace/internal/tlsio/stage"
)

// Bounds on what is not application data (I4). crypto/tls alone would derive 16 keys for each byte of data, and
// buffer 256 KiB of a handshake message that it is going to refuse.
const (
	maxControlRecords = 64                      // in one Open
	maxControlBytes   = stage.MaxRecord + 4<<10 // since the last data
)

var errControl = errors.New("tls: too many records without data")

// records implements stage.Records.
type records struct {
	conn    *tls.Conn
	mem     memory
	early   []byte // came together with the end of the handshake
	control int    // bytes since the last data
}

func (r *records) Open(dst, wire []byte) (n, used int, err error) {
	if len(r.early) > 0 {
		n, used, err = r.open(dst, r.early)
		if r.early = r.early[used:]; err != nil || len(r.early) > 0 {
			return n, 0, err
		}
		r.early = nil
	}
	more, used, err := r.open(dst[n:], wire)
	return n + more, used, err
}

func (r *records) open(dst, wire []byte) (n, used int, err error) {
	m := &r.mem
	m.in, m.framer.whole = wire, 0
	for reads := 1; n < len(dst) && err == nil; reads++ {
		got, before := 0, len(m.in)
		got, err = r.conn.Read(dst[n:])
		if r.control += before - len(m.in); got > 0 {
			n, r.control = n+got, 0
		}
		if r.control > maxControlBytes || m.framer.whole-reads > maxControlRecords && !mutant.EndlessUpdates {
			err = errControl
		}
	}
	if err == (wouldBlock{}) {
		err = nil
	}
	used, m.in = len(wire)-len(m.in), nil
	return n, used, err
}

func (r *records) Seal(out, src []byte) []byte {
	r.mem.out = out
	_, _ = r.conn.Write(src) // fails only after an error of Open, or after Close
	return r.Out()
}

func (r *records) Out() (out []byte) {
	out, r.mem.out = r.mem.out, nil
	return out
}

func (r *records) Close() { _ = r.conn.CloseWrite() }

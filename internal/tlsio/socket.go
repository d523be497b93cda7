package tlsio

import (
	"cmp"
	"crypto/tls"
	"net"

	"millrace/internal/tlsio/stage"
	"millrace/internal/tlsio/trust"
)

// Socket is a blocking TLS connection between two brokers, which can later be handed to a core.
type Socket struct {
	*tls.Conn
	below   detachable
	records records
}

// detachable is a socket at first, and memory after Detach.
type detachable struct {
	net.Conn
	framer *framer // of that memory, kept in step until then
}

func (d *detachable) Read(p []byte) (int, error) {
	n, err := d.Conn.Read(p)
	if d.framer != nil {
		d.framer.all(p[:n])
	}
	return n, err
}

// Secure does a handshake on c, within its deadline: as the client of host, or as the server if host is "".
func (s *Server) Secure(c net.Conn, host string) (*Socket, error) {
	m, k := s.current.Load(), new(Socket)
	k.below = detachable{c, &k.records.mem.framer}
	config := m.config.Clone()
	if host == "" {
		k.Conn = tls.Server(&k.below, config)
	} else {
		config.ServerName, config.InsecureSkipVerify = host, true // it is done here instead
		config.VerifyConnection = func(state tls.ConnectionState) error { return s.verifyPeer(m, &state, host) }
		k.Conn = tls.Client(&k.below, config)
	}
	if err := k.Handshake(); err != nil {
		s.failed.Add(1)
		return nil, err
	}
	s.full.Add(1)
	return k, nil
}

// verifyPeer is verify for a broker that was dialled.
func (s *Server) verifyPeer(m *material, state *tls.ConnectionState, host string) error {
	if s.o.AnyHost {
		host = ""
	}
	chains, err := trust.Server(state.PeerCertificates, m.config.ClientCAs, host)
	return cmp.Or(err, m.revoked.Load().check(chains))
}

// Binding is a value that only the two ends of this connection have (RFC 9266).
func (k *Socket) Binding() ([]byte, error) {
	state := k.ConnectionState()
	return state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
}

// Close does without close_notify, which could wait for seconds on a peer that is cut off. Messages carry lengths.
func (k *Socket) Close() error { return k.below.Close() }

// Detach parts the socket from the record layer, which keeps what was read ahead. k must not be used any more.
func (k *Socket) Detach() (net.Conn, stage.Records) {
	c := k.below.Conn
	k.below, k.records.conn = detachable{Conn: &k.records.mem}, k.Conn
	return c, &k.records
}

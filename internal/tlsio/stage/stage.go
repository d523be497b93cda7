package stage

// Sizes in bytes (RFC 8446, 5.1 and 5.2; RFC 5246, 6.2.3).
const (
	MaxPlaintext = 16 << 10                // of one record
	MaxRecord    = 5 + MaxPlaintext + 2048 // as it may be received
	Overhead     = 32                      // the most that one Seal adds
)

// Acceptor is the TLS of one listener. All cores share it.
type Acceptor interface {
	// Accept only allocates, so a core may call it.
	Accept() Handshake
}

// Handshake is the server's side of one.
type Handshake interface {
	// Feed takes received bytes, on the core, and says whether Step has something to work on.
	Feed(wire []byte) (ready bool)
	// Step works on what was fed. It may take milliseconds and must not run on a locked thread.
	Step() Flight
	// Abort frees a handshake whose last Step had no outcome. It runs where Step does.
	Abort()
}

// Flight is the result of a step. With neither Records nor Err the handshake wants more bytes.
type Flight struct {
	Out       []byte  // to be sent, also with Err
	Records   Records // it may already hold bytes that followed the handshake
	Principal string  // of the client's certificate, as "User:CN=a"; "" without one. With Err it is only claimed
	Err       error
}

// Records is the record layer of an established connection.
type Records interface {
	// Open decrypts until dst is full or wire is used up, and keeps what it has of an unfinished record. When dst
	// is full there may be more, even with no wire. The n bytes are good also with an error; io.EOF is close_notify.
	Open(dst, wire []byte) (n, used int, err error)
	// Seal appends src, at most MaxPlaintext bytes, to out in encrypted form.
	Seal(out, src []byte) []byte
	// Out takes alerts and answers to KeyUpdates. They must be sent before anything that is sealed later.
	Out() []byte
	// Close puts close_notify into Out.
	Close()
}

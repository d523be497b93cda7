package cli

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"millrace/internal/profile"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// rooms are the names with which this program's packages begin their errors: they say where
// in the source, which nobody who runs it wants to know.
var rooms = regexp.MustCompile(`(^|: |\n)((admin|arena|batch|cli|configdef|engine|group|hraft|inspect|kafkadir|` +
	`netio|protocol|raftmeta|segment|vfs): )+`)

// calls are the names of the kernel's calls before the file that they were about.
var calls = regexp.MustCompile(`(^|: |\n)(?:stat|lstat|open|openat|mkdir|readdirent) (/[^:]*|[^ :]+): `)

// spoken is an error's text without what is only of interest to programmers.
func spoken(err error) string {
	text := rooms.ReplaceAllString(err.Error(), "$1")
	text = calls.ReplaceAllString(text, "$1$2: ")
	return strings.ReplaceAll(text, ": bind: ", ": ")
}

const noSuchBroker = "the cluster has no broker of this id"

// why says in plain words what a client's or the kernel's error means.
func why(err error) string {
	var op *net.OpError
	var dns *net.DNSError
	var closed *kgo.ErrFirstReadEOF
	var kafka *kerr.Error
	switch {
	case errors.As(err, &dns):
		return fmt.Sprintf("no address is known for the name %s", dns.Name)
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &closed), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return "it closes the connection without an answer"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "no answer in time"
	case errors.As(err, &op) && op.Err != nil:
		return strings.TrimPrefix(op.Err.Error(), "connect: ")
	case errors.As(err, &kafka):
		return cmp.Or(denied[kafka.Code], strings.TrimSuffix(kafka.Description, ".")) + " (" + kafka.Message + ")"
	case strings.Contains(err.Error(), "invalid record partitioning choice"):
		return "the topic has no partition of this number"
	case strings.HasSuffix(err.Error(), "unknown broker"):
		return noSuchBroker
	}
	return err.Error()
}

// strangers are what other programs begin to say to a request of Kafka's protocol.
var strangers = map[string]string{
	"HTTP": "an HTTP server answers there", "<htm": "an HTTP server answers there",
	"SSH-": "an SSH server answers there", "\x15\x03": "it wants TLS: give --tls",
}

// diagnose finds out what listens at an address that gave no good answer; "" when it cannot say
// more.
func diagnose(addr string) string {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	// ApiVersions 0, with an id by which the answer is known again.
	request := []byte{0, 0, 0, 10, 0, 18, 0, 0, 'm', 'r', 'a', 'c', 0xff, 0xff}
	if _, err := conn.Write(request); err != nil {
		return ""
	}
	var head [8]byte
	n, _ := io.ReadFull(conn, head[:])
	for first, words := range strangers {
		if strings.HasPrefix(string(head[:n]), first) {
			return words
		}
	}
	if n == len(head) && binary.BigEndian.Uint32(head[4:]) != binary.BigEndian.Uint32(request[8:]) {
		return "what listens there does not speak Kafka's protocol"
	}
	return ""
}

// unreachable says in plain words why no broker answered.
func unreachable(p *profile.Profile, err error) error {
	brokers := p.Brokers
	if words := p.Refusal(err); words != "" {
		return Failed("the broker at %s: %s", strings.Join(brokers, ", "), Printable(words))
	}
	reason := cmp.Or(p.HangUp(err), why(err))
	for _, b := range brokers {
		if errors.Is(err, syscall.ECONNREFUSED) || p.Encrypted() {
			break
		}
		if words := diagnose(withPort(b)); words != "" {
			reason = words
			break
		}
	}
	return &Error{Code: ExitUnreachable, Err: fmt.Errorf(
		"no broker reached at %s: %s\nIs it running? Choose another with --brokers HOST:PORT or MILLRACE_BROKERS",
		strings.Join(brokers, ", "), reason)}
}

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kerr"
)

// probe is that of ../runner/security.go.
type probe struct {
	Name, Addr, Protocol, CA, Cert   string
	Mechanism, User, Password, Token string
	Topic, Group                     string
	Seconds                          int

	tls *tls.Config // nil: none
}

const round = 200 // records

func probeValue(n int) []byte { return []byte(strings.Repeat(fmt.Sprint(n, " "), 100)) }

func checkValue(n int, value []byte) error {
	if string(value) != string(probeValue(n)) {
		return fmt.Errorf("record %d is %.20q", n, value)
	}
	return nil
}

var probers = map[string]func(*probe, context.Context) error{
	"franz-go": (*probe).franz, "sarama": (*probe).sarama, "kafka-go": (*probe).segment,
}

func runProbes(attempt func(*probe, context.Context) error) error {
	var waves [][]*probe
	if err := json.NewDecoder(os.Stdin).Decode(&waves); err != nil {
		return err
	}
	for _, wave := range waves {
		var all sync.WaitGroup
		for _, p := range wave {
			if err := p.readKeys(); err != nil {
				return err
			}
			all.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				err := attempt(p, ctx)
				fmt.Printf("%s\t%s\t%q\n", p.Name, classOf(err), fmt.Sprint(err))
			})
		}
		all.Wait()
	}
	return nil
}

func (p *probe) readKeys() error {
	ca, err := os.ReadFile(p.CA)
	if err != nil || !strings.HasSuffix(p.Protocol, "SSL") {
		return err
	}
	p.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	p.tls.RootCAs.AppendCertsFromPEM(ca)
	if p.Cert != "" {
		p.tls.Certificates = make([]tls.Certificate, 1)
		p.tls.Certificates[0], err = tls.LoadX509KeyPair(p.Cert, p.Cert)
	}
	return err
}

// classOf is what a program can tell of an error by its type; of one without a type, its text.
func classOf(err error) string {
	if err == nil {
		return "ok"
	}
	if e, is := errors.AsType[*kerr.Error](err); is {
		return e.Message
	}
	if errors.Is(err, sarama.ErrSASLAuthenticationFailed) { // wrapped so that only Is finds it
		err = sarama.ErrSASLAuthenticationFailed
	}
	if e, is := errors.AsType[sarama.KError](err); is {
		return kerr.TypedErrorForCode(int16(e)).Message
	}
	if e, is := errors.AsType[kafka.Error](err); is {
		return kerr.TypedErrorForCode(int16(e)).Message
	}
	if e, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return fmt.Sprintf("%T", e.Err)
	}
	if e, is := errors.AsType[*net.OpError](err); is && e.Op == "remote error" {
		return "TLS alert"
	}
	for _, closed := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, closed) {
			return "closed"
		}
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}

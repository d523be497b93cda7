package profile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Refusal says why TLS or a login failed and what to do about it; "" if err is no such failure.
func (p *Profile) Refusal(err error) string {
	if own, is := errors.AsType[*Problem](err); is {
		return own.Error()
	}
	if wrong, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return distrust(wrong.Err)
	}
	if _, is := errors.AsType[tls.RecordHeaderError](err); is {
		return "it does not speak TLS: choose another port, or give --tls=false"
	}
	if _, alert, is := strings.Cut(err.Error(), "remote error: tls: "); is { // alerts have no exported type
		return p.alerted(alert)
	}
	failed := errors.Is(err, kerr.SaslAuthenticationFailed)
	switch {
	case p.sasl == nil:
	case failed && p.settings["sasl"] == "oauthbearer":
		return "the token was refused: it has expired, or its issuer, audience or key is not the broker's " +
			"(SASL_AUTHENTICATION_FAILED)"
	case failed:
		return fmt.Sprintf("the password is wrong, or there is no user %q for %s (SASL_AUTHENTICATION_FAILED)",
			p.settings["user"], p.sasl.Name())
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "it does not offer " + p.sasl.Name() + ": choose another with --sasl (UNSUPPORTED_SASL_MECHANISM)"
	case errors.Is(err, kerr.IllegalSaslState):
		return "it has no SASL: choose another port, or give --sasl none (ILLEGAL_SASL_STATE)"
	}
	return ""
}

func distrust(err error) string {
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		return "its certificate is signed by an authority that is not trusted here: name the right one with --tls-ca"
	}
	text := "its certificate is not accepted: " + strings.TrimPrefix(err.Error(), "x509: ")
	if _, is := errors.AsType[x509.HostnameError](err); is {
		text += ". Use that name as the address, or give it with --tls-server-name"
	}
	return text
}

func (p *Profile) alerted(alert string) string {
	switch {
	case strings.Contains(alert, "protocol version"):
		return "it speaks no version of TLS that ssl.enabled.protocols allows"
	case p.tls.GetClientCertificate == nil:
		return "it ends TLS (" + alert + "): it may want a certificate of the client, by --tls-cert and --tls-key"
	}
	return "it ends TLS (" + alert + "): the client's certificate may have expired, be revoked, or be of an " +
		"authority that it does not trust"
}

// HangUp says what a broker may have missed when it closed a new connection without a word; "" if
// err is something else.
func (p *Profile) HangUp(err error) string {
	_, first := errors.AsType[*kgo.ErrFirstReadEOF](err)
	if !first && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		return ""
	}
	causes := []string{"want TLS (--tls)"}
	if p.encrypted {
		causes = []string{"not speak TLS", "want a certificate that it trusts (--tls-cert)"}
	}
	if p.sasl == nil {
		causes = append(causes, "want a login (--sasl)")
	}
	return "it closes the connection without an answer. It may " + strings.Join(causes, ", ") +
		", or be the port of a controller"
}

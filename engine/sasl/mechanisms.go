package sasl

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"

	"millrace/engine/sasl/scram"
	"millrace/internal/mutant"
	"millrace/raftmeta"
)

func (s *Server) firstStep(mechanism string) func(l *login, token string) {
	switch mechanism {
	case Plain:
		return s.plain
	case OAuthBearer:
		return s.bearer
	}
	return s.scram
}

// impersonates denies a client that wants to act as another than it logs in as (CVE-2017-12610).
func (s *Server) impersonates(l *login, authzid string) bool {
	if mutant.TrustAuthzid {
		l.user = cmp.Or(authzid, l.user)
	}
	if authzid == "" || authzid == l.user {
		return false
	}
	message := "Authentication failed: Client requested an authorization id that is different from username"
	if l.mechanism.Name == OAuthBearer {
		message = fmt.Sprintf("Authentication failed: Client requested an authorization id (%s) that is different "+
			"from the token's principal name (%s)", authzid[:min(len(authzid), 256)], l.user)
	}
	s.deny(l, message, "the authorization id is another user")
	return true
}

func wrong(known bool) string {
	if known {
		return "wrong password"
	}
	return "unknown user"
}

// plain takes authzid NUL user NUL password (RFC 4616).
func (s *Server) plain(l *login, token string) {
	parts := strings.SplitN(token, "\x00", 4)
	switch {
	case len(parts) != 3:
		s.deny(l, fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts)), "malformed token")
		return
	case parts[1] == "":
		s.deny(l, "Authentication failed: username not specified", "no user name")
		return
	case parts[2] == "":
		s.deny(l, "Authentication failed: password not specified", "no password")
		return
	}
	l.user = parts[1]
	var p proof
	credential, known := l.listener.Users[l.user]
	if !known {
		credential, known = s.users.Strongest(l.user)
		p.stored = credential
	}
	receipts := s.receipts
	receipt := receipts[credential.StoredKey]
	s.check(l, func() (right any) {
		receipt, right = scram.Check(credential, parts[2], receipt)
		return right
	}, func(right any) {
		if !right.(bool) || !known {
			s.deny(l, l.invalid(), wrong(known))
		} else if !s.impersonates(l, parts[0]) {
			receipts[credential.StoredKey] = receipt
			s.grant(l, p)
		}
	})
}

// scram takes the client's first message. Both steps are a few hashes, and so stay on the core.
func (s *Server) scram(l *login, token string) {
	x, err := scram.Begin(token)
	if err != nil {
		s.deny(l, l.invalid(), err.Error())
		return
	}
	if l.user = x.User; s.impersonates(l, x.Authzid) {
		return
	}
	hash := raftmeta.ScramSHA256
	if l.mechanism.Name == ScramSHA512 {
		hash = raftmeta.ScramSHA512
	}
	credential, known := s.users.Find(x.User, hash)
	s.expect(l, func(l *login, token string) {
		switch final, err := x.Finish(token); {
		case !known:
			s.deny(l, l.invalid(), wrong(known))
		case err != nil:
			s.deny(l, l.invalid(), err.Error())
		default:
			s.grant(l, proof{stored: credential, token: final})
		}
	})
	var nonce [16]byte
	_, _ = s.chance.Read(nonce[:]) // never fails
	s.send(l, x.Challenge(credential, hex.EncodeToString(nonce[:])), 0)
}

// invalidToken is the challenge that tells a client of a bad token (RFC 7628, 3.2.2).
const invalidToken = `{"status":"invalid_token"}`

// bearer takes the first message of OAUTHBEARER.
func (s *Server) bearer(l *login, message string) {
	authzid, token, ok := parseBearer(message)
	if !ok {
		s.deny(l, l.invalid(), "malformed token")
		return
	}
	type verdict struct {
		subject string
		expires int64
		err     error
	}
	verify, now := l.listener.Verify, s.core.Now().Wall
	s.check(l, func() any {
		subject, expires, err := verify(token, now)
		return verdict{subject, expires, err}
	}, func(result any) {
		if v := result.(verdict); v.err != nil {
			s.expect(l, s.acknowledged)
			s.failed(l, v.err.Error(), func() { s.send(l, invalidToken, 0) })
		} else if l.user = v.subject; !s.impersonates(l, authzid) {
			s.grant(l, proof{expires: v.expires})
		}
	})
}

// acknowledged takes the answer to invalidToken. Whatever it is, there is no second try.
func (s *Server) acknowledged(l *login, _ string) {
	s.net.Reject(l.cn, s.core.Now().Mono)
	s.last(l, denial(invalidToken))
}

// parseBearer reads gs2-header ^A *(key=value ^A) ^A (RFC 7628, 3.1). Extensions (KIP-342) are ignored.
func parseBearer(message string) (authzid, token string, ok bool) {
	authzid, rest, ok := scram.CutHeader(message)
	if !ok || !strings.HasPrefix(rest, "\x01") || !strings.HasSuffix(rest, "\x01\x01") {
		return "", "", false
	}
	_, rest, _ = strings.Cut(rest, "\x01auth=")
	value, _, _ := strings.Cut(rest, "\x01")
	scheme, token, _ := strings.Cut(value, " ")
	token = strings.TrimLeft(token, " ")
	return authzid, token, strings.EqualFold(scheme, "Bearer") && token != ""
}

package scram

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"millrace/internal/mutant"
	"millrace/raftmeta"
)

// Why an exchange fails. None has a byte of the client's.
var (
	ErrMalformed = errors.New("malformed token")
	ErrDelegated = errors.New("delegation tokens are disabled")
	ErrNonce     = errors.New("the nonce or the header is not that of this exchange")
	ErrProof     = errors.New("wrong password")
)

// nonceMax bounds what a client can have us send back.
const nonceMax = 1024

var encode = base64.StdEncoding.EncodeToString

// Exchange is one login: Begin, Challenge, Finish.
type Exchange struct {
	User, Authzid string

	header             string
	clientNonce, nonce string
	transcript         string // AuthMessage, so far
	credential         raftmeta.Credential
}

// CutHeader takes the GS2 header (RFC 5801) off a first message. One that demands channel binding is not ok.
func CutHeader(message string) (authzid, rest string, ok bool) {
	f := strings.SplitN(message, ",", 3)
	if len(f) != 3 || f[0] != "n" && f[0] != "y" {
		return "", "", false
	}
	authzid, ok = name(f[1], "a=")
	return authzid, f[2], ok || f[1] == ""
}

// name reads an attribute whose value is a saslname.
func name(field, attribute string) (string, bool) {
	v, ok := strings.CutPrefix(field, attribute)
	v = strings.ReplaceAll(v, "=2C", ",")
	ok = ok && v != "" && strings.Count(v, "=") == strings.Count(v, "=3D") && !strings.Contains(v, "\x00")
	return strings.ReplaceAll(v, "=3D", "="), ok
}

// Begin reads the client's first message.
func Begin(message string) (*Exchange, error) {
	authzid, bare, ok := CutHeader(message)
	f := strings.SplitN(bare+",", ",", 3)
	if !ok || len(f) != 3 {
		return nil, ErrMalformed
	}
	user, named := name(f[0], "n=")
	nonce, has := strings.CutPrefix(f[1], "r=")
	switch {
	case !named || !has || nonce == "" || len(nonce) > nonceMax,
		strings.ContainsFunc(nonce, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, ErrMalformed
	case strings.Contains(","+strings.ToLower(f[2]), ",tokenauth=true,"): // KIP-48
		return nil, ErrDelegated
	}
	return &Exchange{User: user, Authzid: authzid, header: message[:len(message)-len(bare)], clientNonce: nonce,
		transcript: bare}, nil
}

// Challenge is the server's first message. nonce must be unpredictable, printable and without a comma.
func (x *Exchange) Challenge(c raftmeta.Credential, nonce string) string {
	x.credential, x.nonce = c, x.clientNonce+nonce
	message := fmt.Sprintf("r=%s,s=%s,i=%d", x.nonce, encode([]byte(c.Salt)), c.Iterations)
	x.transcript += "," + message
	return message
}

// Finish judges the client's final message, and gives the server's.
func (x *Exchange) Finish(message string) (string, error) {
	signed, text, _ := strings.Cut(message, ",p=")
	f, c := strings.SplitN(signed, ",", 3), &x.credential
	proof, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(f) < 2 || len(proof) != len(c.StoredKey) {
		return "", ErrMalformed
	}
	// librdkafka before 2.6.1 sends its own nonce twice. Either form has all of ours (CVE-2024-56128).
	fresh := f[1] == "r="+x.nonce || f[1] == "r="+x.clientNonce+x.nonce || mutant.AnyNonce
	// Kafka does not look at the header here, and some clients always send the plain one.
	if !fresh || f[0] != "c="+encode([]byte(x.header)) && f[0] != "c="+encode([]byte("n,,")) {
		return "", ErrNonce
	}
	transcript := x.transcript + "," + signed
	subtle.XORBytes(proof, proof, []byte(mac(c.Mechanism, c.StoredKey, transcript)))
	if !equal(sum(hashOf(c.Mechanism)(), string(proof)), c.StoredKey) {
		return "", ErrProof
	}
	return "v=" + encode([]byte(mac(c.Mechanism, c.ServerKey, transcript))), nil
}

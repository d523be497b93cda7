package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"

	"millrace/internal/mutant"
	"millrace/raftmeta"
)

// Bounds of a credential. Those of iterations are Kafka's.
const (
	MinIterations = 4096
	MaxIterations = 16384
	MaxSalt       = 1024 // bytes
)

// Mechanisms are all that there are, the weakest first.
var Mechanisms = []raftmeta.ScramMechanism{raftmeta.ScramSHA256, raftmeta.ScramSHA512}

func hashOf(m raftmeta.ScramMechanism) func() hash.Hash {
	if m == raftmeta.ScramSHA512 {
		return sha512.New
	}
	return sha256.New
}

func sum(h hash.Hash, text string) string {
	_, _ = h.Write([]byte(text)) // never fails
	return string(h.Sum(nil))
}

func mac(m raftmeta.ScramMechanism, key, text string) string {
	return sum(hmac.New(hashOf(m), []byte(key)), text)
}

func equal(a, b string) bool {
	if mutant.CompareEarly {
		return a == b
	}
	return hmac.Equal([]byte(a), []byte(b)) // I1
}

// FromSalted makes a credential of a SaltedPassword, which is as good as the password and must not be kept.
func FromSalted(u raftmeta.ScramUser, salted, salt string, iterations int32) raftmeta.Credential {
	m := u.Mechanism
	return raftmeta.Credential{ScramUser: u, Iterations: iterations, Salt: salt,
		StoredKey: sum(hashOf(m)(), mac(m, salted, "Client Key")), ServerKey: mac(m, salted, "Server Key")}
}

// FromPassword makes a credential, which takes milliseconds. It fails only where FIPS 140 forbids the parameters.
func FromPassword(u raftmeta.ScramUser, password, salt string, iterations int32) (raftmeta.Credential, error) {
	h := hashOf(u.Mechanism)
	salted, err := pbkdf2.Key(h, password, []byte(salt), int(iterations), h().Size())
	if err != nil {
		return raftmeta.Credential{}, fmt.Errorf("scram: %w", err)
	}
	return FromSalted(u, string(salted), salt, iterations), nil
}

// Receipt is a quick hash of a credential and its password. It must stay in memory, where PLAIN has put the password.
type Receipt string

// Check says whether a credential was made of a password. That takes as long as FromPassword, unless last is what an
// earlier Check of these two gave.
func Check(c raftmeta.Credential, password string, last Receipt) (r Receipt, right bool) {
	quick := mac(c.Mechanism, c.StoredKey, password)
	if equal(quick, string(last)) {
		return last, true
	}
	made, err := FromPassword(c.ScramUser, password, c.Salt, c.Iterations)
	if err != nil || !equal(made.StoredKey, c.StoredKey) {
		return "", false
	}
	return Receipt(quick), true
}

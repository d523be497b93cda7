package raftmeta

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"millrace/protocol"
)

// ScramMechanism has the numbers of the wire (KIP-554).
type ScramMechanism int8

// The mechanisms.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// ScramUser names a credential.
type ScramUser struct {
	Name      string // without "User:"
	Mechanism ScramMechanism
}

// Credential is what a server keeps of a password (RFC 5802). Bytes are in strings, so that == compares two.
type Credential struct {
	ScramUser
	Iterations                 int32
	Salt, StoredKey, ServerKey string
}

// String leaves out what is secret.
func (c Credential) String() string { return fmt.Sprintf("%v [hidden]", c.ScramUser) }

// Credentials is those of all users. It never changes.
type Credentials struct {
	all          hamt[ScramUser, Credential]
	decoy        [16]byte
	bootstrapped bool
}

var noCredentials = &Credentials{}

// Credentials is never nil, and the same pointer until a command about them is applied.
func (m *Image) Credentials() *Credentials { return m.credentials }

// Len is the number of credentials.
func (s *Credentials) Len() int { return s.all.len() }

// Get finds one.
func (s *Credentials) Get(name string, m ScramMechanism) (Credential, bool) {
	return s.all.get(ScramUser{name, m})
}

// List is all of them, sorted by name and mechanism.
func (s *Credentials) List() []Credential {
	list := make([]Credential, 0, s.Len())
	s.all.each(func(_ ScramUser, c Credential) { list = append(list, c) })
	slices.SortFunc(list, func(a, b Credential) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Mechanism, b.Mechanism))
	})
	return list
}

// Decoy is a secret of the cluster from which to make salts for users that do not exist: like real ones, they have
// to be the same at every broker and after every start. It is zero while there is no credential.
func (s *Credentials) Decoy() [16]byte { return s.decoy }

// Bootstrapped says whether an AlterScram with Bootstrap has been applied.
func (s *Credentials) Bootstrapped() bool { return s.bootstrapped }

// AlterScram drops credentials and then puts others, which the proposer has validated. The outcome has an item for
// each of Drop (RESOURCE_NOT_FOUND), and then one for each of Put.
type AlterScram struct {
	Drop  []ScramUser
	Put   []Credential
	Decoy [16]byte // random; taken if the cluster has none
	// Bootstrap counts once in the life of a cluster, and replaces no credential: a start does not bring back a user
	// who was dropped, nor an old password. Later ones succeed and do nothing.
	Bootstrap bool
}

func (c AlterScram) apply(b *builder) Outcome {
	out, s := Outcome{Items: make([]Item, len(c.Drop)+len(c.Put))}, *b.m.credentials
	if c.Bootstrap && s.bootstrapped {
		return out
	}
	for i, u := range c.Drop {
		if _, has := s.all.get(u); !has {
			out.Items[i] = Item{Code: protocol.ResourceNotFound,
				Message: "Attempt to delete a user credential that does not exist"}
		}
		s.all = s.all.delete(u)
	}
	for _, put := range c.Put {
		if _, has := s.all.get(put.ScramUser); !has || !c.Bootstrap {
			s.all = s.all.set(put.ScramUser, put)
		}
	}
	if s.decoy = cmp.Or(s.decoy, c.Decoy); s.Len() == 0 {
		s.decoy = [16]byte{}
	}
	s.bootstrapped = s.bootstrapped || c.Bootstrap
	b.m.credentials = &s
	return out
}

func (c AlterScram) appendBody(b []byte) []byte {
	b = putMany(putMany(b, c.Drop, putScramUser), c.Put, func(b []byte, c Credential) []byte {
		b = putVarint(putScramUser(b, c.ScramUser), int64(c.Iterations))
		return putStr(putStr(putStr(b, c.Salt), c.StoredKey), c.ServerKey)
	})
	return putBool(putID(b, c.Decoy), c.Bootstrap)
}

func readAlterScram(r *reader) Command {
	return AlterScram{Drop: many(r, 2, readScramUser), Put: many(r, 6, func(r *reader) Credential {
		return Credential{readScramUser(r), r.varint32(), r.str(), r.str(), r.str()}
	}), Decoy: r.id(), Bootstrap: r.boolean()}
}

func putScramUser(b []byte, u ScramUser) []byte { return append(putStr(b, u.Name), byte(u.Mechanism)) }

func readScramUser(r *reader) ScramUser {
	u := ScramUser{r.str(), ScramMechanism(r.u8())}
	if u.Mechanism != ScramSHA256 && u.Mechanism != ScramSHA512 {
		r.fail("SCRAM mechanism unknown")
	}
	return u
}

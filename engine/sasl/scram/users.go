package scram

import (
	"math/rand/v2"
	"strings"

	"millrace/raftmeta"
)

// Users are the credentials of an image, and decoys for all other names (I2).
type Users struct {
	*raftmeta.Credentials
	usual map[raftmeta.ScramMechanism]shape // made at first use
}

// shape is what a client can see of a credential. Every tool makes salts in a way of its own.
type shape struct {
	mechanism  raftmeta.ScramMechanism
	iterations int32
	salt       int
	text       bool // the salt is of base36, as Java's are
}

const (
	base36 = "0123456789abcdefghijklmnopqrstuvwxyz"
	// strongest stands for the strongest mechanism that each user has.
	strongest raftmeta.ScramMechanism = 0
)

// NewUsers wraps credentials, for one thread.
func NewUsers(all *raftmeta.Credentials) *Users { return &Users{Credentials: all} }

// Find is a user's credential, or else a decoy.
func (u *Users) Find(name string, m raftmeta.ScramMechanism) (c raftmeta.Credential, known bool) {
	decoy := u.decoy(name, m) // for every name, so that all take the same time
	if c, known = u.Get(name, m); known {
		return c, true
	}
	return decoy, false
}

// Strongest is Find for the strongest mechanism that a user has.
func (u *Users) Strongest(name string) (c raftmeta.Credential, known bool) {
	c = u.decoy(name, strongest)
	for _, m := range Mechanisms {
		if stored, has := u.Get(name, m); has {
			c, known = stored, true
		}
	}
	return c, known
}

func (u *Users) decoy(name string, m raftmeta.ScramMechanism) raftmeta.Credential {
	if u.usual == nil {
		u.survey()
	}
	like, has := u.usual[m]
	if !has {
		like = shape{mechanism: max(m, raftmeta.ScramSHA256), iterations: MinIterations, salt: 24}
	}
	secret, salt := u.Decoy(), make([]byte, like.salt)
	seed := mac(like.mechanism, string(secret[:]), name)
	chance := rand.New(rand.NewChaCha8([32]byte([]byte(seed))))
	for i := range salt {
		if salt[i] = byte(chance.Uint32()); like.text {
			salt[i] = base36[chance.IntN(len(base36))]
		}
	}
	return raftmeta.Credential{ScramUser: raftmeta.ScramUser{Name: name, Mechanism: like.mechanism},
		Iterations: like.iterations, Salt: string(salt), StoredKey: strings.Repeat("\x00", len(seed))}
}

// survey finds the shapes that most credentials have.
func (u *Users) survey() {
	type vote struct {
		among raftmeta.ScramMechanism
		shape
	}
	u.usual = make(map[raftmeta.ScramMechanism]shape)
	votes, list := make(map[vote]int), u.List()
	cast := func(v vote) {
		if votes[v]++; votes[v] > votes[vote{v.among, u.usual[v.among]}] {
			u.usual[v.among] = v.shape
		}
	}
	for i, c := range list {
		of := shape{c.Mechanism, c.Iterations, len(c.Salt), strings.Trim(c.Salt, base36) == ""}
		if cast(vote{c.Mechanism, of}); i+1 == len(list) || list[i+1].Name != c.Name {
			cast(vote{strongest, of})
		}
	}
}

package quota

import (
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"millrace/internal/clock"
	"millrace/raftmeta"
)

// Kind is what a quota of users and client ids limits.
type Kind uint8

// The kinds, with the units that they are charged in.
const (
	Produce   Kind = iota // bytes of requests
	Fetch                 // bytes of records
	Time                  // nanoseconds of a core
	Mutations             // partitions
	Kinds
)

// Keys are Kafka's names of the kinds.
var Keys = [Kinds]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}

// ConnectionsKey is that of the only quota of addresses.
const ConnectionsKey = "connection_creation_rate"

const (
	second = clock.Instant(time.Second)
	// burst is how much a client that was silent may use at once: 5 % of what it gets in ten seconds.
	burst = second / 2
)

// bounds say, by kind, how long a connection waits at a time, and how much a bucket can owe. One second for time is
// Kafka's: a pause of the broker is not to be paid for by whoever was served in it.
var bounds = [Kinds]struct{ wait, debt clock.Instant }{
	Produce: {300 * second, 3600 * second}, Fetch: {300 * second, 3600 * second},
	Time: {second, 10 * second}, Mutations: {300 * second, 3600 * second},
}

// level is which parts an entity has.
type level struct{ user, client raftmeta.QuotaKind }

const absent, byDefault, named = raftmeta.QuotaAbsent, raftmeta.QuotaDefault, raftmeta.QuotaNamed

// precedence is Kafka's (KIP-55).
var precedence = [...]level{
	{named, named}, {named, byDefault}, {named, absent},
	{byDefault, named}, {byDefault, byDefault}, {byDefault, absent},
	{absent, named}, {absent, byDefault},
}

// bucket names those who share a rate. The rate is part of it: a new limit begins without old debts.
type bucket struct {
	kind         Kind
	level        level
	user, client string // empty where the level has no such part
	rate         float64
}

func part(kind raftmeta.QuotaKind, name string) raftmeta.QuotaName {
	if kind != named {
		name = ""
	}
	return raftmeta.QuotaName{Kind: kind, Name: name}
}

// limit is what is set for the bucket's level; 0: nothing.
func (b *bucket) limit(limits *raftmeta.Quotas) float64 {
	of := raftmeta.QuotaEntity{User: part(b.level.user, b.user), ClientID: part(b.level.client, b.client)}
	rate, _ := limits.Get(of, Keys[b.kind])
	return rate
}

// resolve finds the bucket of a client. False: it has no limit of that kind.
func resolve(limits *raftmeta.Quotas, kind Kind, principal, client string) (bucket, bool) {
	b := bucket{kind: kind, user: strings.TrimPrefix(principal, "User:"), client: client}
	for _, b.level = range precedence {
		if b.rate = b.limit(limits); b.rate > 0 {
			b.user, b.client = kept(b.level.user, b.user), kept(b.level.client, b.client)
			return b, true
		}
	}
	return b, false
}

// nameMax is how much is kept of a name that no operator has chosen.
const nameMax = 128

// kept is a name as a bucket has it (I4).
func kept(kind raftmeta.QuotaKind, name string) string {
	switch {
	case kind == absent:
		return ""
	case kind == byDefault && len(name) > nameMax:
		return name[:nameMax] + strconv.FormatUint(xxhash.Sum64String(name), 16)
	}
	return name
}

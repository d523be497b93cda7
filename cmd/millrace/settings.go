package main

import (
	"fmt"
	"sort"
	"strconv"
	"strings"

	"millrace/internal/admin"
	"millrace/internal/cli"
	"millrace/internal/secret"
	"millrace/raftmeta/configdef"
)

// settings are server properties by name, each with where it came from, so that a
// refusal can say it.
type settings map[string]setting

type setting struct {
	value  string
	origin string // "--set", "KAFKA_…" of the environment, a file's name
}

// The names that are this program's own; everything else is Kafka's.
const (
	setAdmin      = "admin.listener"           // HOST:PORT of the admin HTTP server
	setInsecure   = "allow.insecure"           // plaintext without authentication beyond loopback
	setPlaintext  = "allow.plaintext.listener" // the former for listeners alone
	setCluster    = configdef.ClusterID        // of a fresh data directory
	setAudit      = "audit.log.file"           // logins, denials and administrative acts, as lines of JSON
	setCache      = "cache.bytes"              // written chunks kept for readers, all cores
	setCores      = "cores"                    // threads that serve
	setDurability = "durability"               // fsync or write
	setIO         = "io"                       // auto, uring or epoll
	setJournal    = "journal.max.bytes"        // all cores' journals
	setJournalDir = "journal.dir"              // of the journal files, perhaps on another disk
	setErasure    = "journal.retention.ms"     // for so long copies of records may stay beside segments
	setJournals   = "journal.count"            // cores that own partitions
	setThrough    = "write.through.min.bytes"  // batches that may be written once
	setMemory     = "memory.bytes"             // off-heap memory, all cores
	setGroups     = "group.memory.bytes"       // what consumer groups may hold of the heap, all cores
	setProducers  = "producer.memory.bytes"    // and idempotent producers
	setSeries     = admin.SeriesSetting        // metrics of each kind of which there may be any number
	setStall      = "request.stall.ms"         // for so long a request need not come on
	setPeers      = "peers"                    // the peer ports of a cluster
	setPeerBind   = "peer.listener"            // this broker's
	setPeerSelf   = "peer.advertised"          // and where others reach it
	setSecret     = "peer.secret.file"         // that all brokers of the cluster have

	setColdRate = "cold.read.bytes.per.second" // from the disks beside writers, all cores

	setPeerProtocol  = "peer.security.protocol"  // PLAINTEXT or SSL
	setAdminProtocol = "admin.security.protocol" // the same
)

var own = map[string]bool{
	setFirstUser: true, setFirstPassword: true, setGuests: true, setLoginTime: true, setNetworks: true,
	setSuperUsers: true, setIfNoACL: true,
	setAdmin: true, setInsecure: true, setPlaintext: true, setCluster: true, setCache: true, setCores: true,
	setDurability: true, setIO: true, setJournal: true, setJournalDir: true, setJournals: true, setMemory: true,
	setGroups: true, setSeries: true, setStall: true, setAudit: true, setThrough: true, setColdRate: true,
	setTokens: true, setReaders: true, setAdmins: true, setHosts: true, setConsole: true, setRegistry: true,
	setPeers: true, setPeerBind: true, setPeerSelf: true, setSecret: true,
	setPeerProtocol: true, setAdminProtocol: true, setProducers: true, setErasure: true,
}

// prefixed is the second spelling of the own names, for files that keep vendors apart.
const prefixed = "millrace."

// ownName gives the short form of an own name in either spelling.
func ownName(name string) (string, bool) {
	short := strings.TrimPrefix(name, prefixed)
	return short, own[short]
}

// add lays values over what is there: call it from the weakest source to the strongest.
func (s settings) add(values map[string]string, origin string) {
	for name, v := range values {
		if short, isOwn := ownName(name); isOwn {
			name = short
		}
		s[name] = setting{strings.TrimSpace(v), origin}
	}
}

// addEnv lays the settings of the environment over what is there. It holds much that is
// meant for others: aside are variables that look like settings and are none.
func (s settings) addEnv(environ []string) (aside []string) {
	for _, v := range configdef.FromEnv(environ) {
		if _, isOwn := ownName(v.Name); !isOwn {
			if known, hint := configdef.Known(v.Name); !known {
				aside = append(aside, v.Env+hint)
				continue
			}
		}
		s.add(map[string]string{v.Name: v.Value}, v.Env)
	}
	return aside
}

// split parts Kafka's names from ours.
func (s settings) split() (kafka map[string]string) {
	kafka = make(map[string]string)
	for name, v := range s {
		if !own[name] {
			kafka[name] = v.value
		}
	}
	return kafka
}

func (s settings) names() []string {
	out := make([]string, 0, len(s))
	for name := range s {
		out = append(out, name)
	}
	sort.Strings(out)
	return out
}

func (s settings) text(name, otherwise string) string {
	if v, given := s[name]; given {
		return v.value
	}
	return otherwise
}

// ofListener is the name under which a listener has a setting: with its own prefix and that of a SASL mechanism
// (may be ""), with its own prefix alone, or else without any (KIP-103).
func (s settings) ofListener(listener, mechanism, name string) string {
	prefix := "listener.name." + strings.ToLower(listener) + "."
	for _, full := range []string{prefix + strings.ToLower(mechanism) + "." + name, prefix + name} {
		if _, given := s[full]; given {
			return full
		}
	}
	return name
}

// refuse is the error for an impossible value: name, value, where from, why.
func (s settings) refuse(name, format string, args ...any) error {
	return cli.Usage("%s=%s (%s): %s", name, s.shown(name), s[name].origin, fmt.Sprintf(format, args...))
}

// shown is a value as errors may have it.
func (s settings) shown(name string) string {
	if configdef.Secret(name) {
		return secret.Hidden
	}
	return s[name].value
}

// number reads an integer within bounds into dst; without a setting dst stays.
func number[T int | int32 | int64](s settings, name string, dst *T, least, most int64) error {
	v, given := s[name]
	if !given {
		return nil
	}
	n, err := strconv.ParseInt(v.value, 10, 64)
	switch {
	case err != nil:
		return s.refuse(name, "not a whole number")
	case n < least:
		return s.refuse(name, "at least %d", least)
	case n > most:
		return s.refuse(name, "at most %d", most)
	}
	*dst = T(n)
	return nil
}

func boolean(s settings, name string, dst *bool) error {
	v, given := s[name]
	if !given {
		return nil
	}
	switch strings.ToLower(v.value) {
	case "true":
		*dst = true
	case "false":
		*dst = false
	default:
		return s.refuse(name, "want true or false")
	}
	return nil
}

func choice(s settings, name string, dst *string, words ...string) error {
	v, given := s[name]
	if !given {
		return nil
	}
	for _, w := range words {
		if v.value == w {
			*dst = w
			return nil
		}
	}
	return s.refuse(name, "want %s", strings.Join(words, ", "))
}

// assignments reads --set arguments.
func assignments(args []string) (map[string]string, error) {
	out := make(map[string]string)
	for _, a := range args {
		name, value, found := strings.Cut(a, "=")
		name = strings.TrimSpace(name)
		if !found || name == "" {
			if end := strings.IndexAny(a, ": "); end >= 0 { // a secret may follow
				a = a[:end+1] + "…"
			}
			return nil, cli.Usage("--set %q: want name=value", a)
		}
		out[name] = value
	}
	return out, nil
}

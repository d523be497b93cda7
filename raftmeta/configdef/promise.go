package configdef

import (
	"net/netip"
	"slices"
	"strings"
)

// Promise is a setting that asks for a safety which nobody here provides.
type Promise struct {
	Name string
	What string // what it promises, as the end of "it promises that …"
}

// LogsIn is the promise that a listener with SASL keeps.
const LogsIn = "clients log in, which takes a SASL_SSL or SASL_PLAINTEXT listener"

// family is what many names promise alike.
type family struct {
	what  string
	names []string
}

// promised are the names that promise something by any value but their default. Details of
// a thing that another name turns on (algorithms, times, file types) promise nothing.
var promised = []family{
	{"only those who may do so read, write and administer", []string{
		"authorizer.class.name", "principal.builder.class", "create.topic.policy.class.name",
		"alter.config.policy.class.name"}},
	{LogsIn, []string{
		"sasl.enabled.mechanisms", "sasl.jaas.config", "sasl.mechanism.inter.broker.protocol",
		"sasl.mechanism.controller.protocol", "sasl.server.callback.handler.class",
		"sasl.client.callback.handler.class", "sasl.login.callback.handler.class",
		"sasl.login.class", "sasl.kerberos.service.name", "sasl.oauthbearer.jwks.endpoint.url",
		"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.expected.audience",
		"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.client.credentials.client.id",
		"sasl.oauthbearer.client.credentials.client.secret", "connections.max.reauth.ms"}},
	{"clients prove who they are", []string{
		"delegation.token.secret.key", "delegation.token.master.key", "ssl.client.auth"}},
	{"connections are encrypted", []string{
		"security.inter.broker.protocol", "ssl.keystore.location", "ssl.keystore.password",
		"ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.password",
		"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
		"ssl.crl.location", "ssl.engine.factory.class", "security.providers"}},
	{"stored passwords are encrypted", []string{
		"password.encoder.secret", "password.encoder.old.secret"}},
	{"clients are held to a limit", []string{
		"quota.producer.default", "quota.consumer.default", "client.quota.callback.class"}},
	{"old records are kept in remote storage", []string{"remote.log.storage.system.enable"}},
	{"a directory gets no new partitions", []string{"cordoned.log.dirs"}},
}

// StandardAuthorizer is the class of Kafka whose decisions are made here.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// nothing are values that promise nothing although the table has no such default.
var nothing = map[string]string{
	"authorizer.class.name":  StandardAuthorizer,
	"quota.producer.default": "9223372036854775807",
	"quota.consumer.default": "9223372036854775807",
}

const anotherQuorum = "this broker is one of a cluster of several (which --peers makes)"

// Promises finds, in server properties as CheckStatic takes them, what is promised and not
// done. Listeners are not looked at: whoever opens them knows their protocols.
func Promises(values map[string]string) []Promise {
	var out []Promise
	for _, name := range sorted(values) {
		v := strings.TrimSpace(values[name])
		if (name == "controller.quorum.voters" || name == "controller.quorum.bootstrap.servers") &&
			!aloneIn(values, name) {
			out = append(out, Promise{name, anotherQuorum})
		}
		what := promiseOf(name)
		if what == "" || v == "" || strings.EqualFold(v, nothing[baseName(name)]) {
			continue
		}
		if d := anyBroker(name); d != nil {
			if c, why := d.Parse(v); why == "" && c == d.def {
				continue
			}
		}
		if !ofController(values, name) {
			out = append(out, Promise{name, what})
		}
	}
	return out
}

// Replicas finds the settings that only a broker with peers can keep.
func Replicas(values map[string]string) (out []Promise) {
	for _, name := range []string{"default.replication.factor", "min.insync.replicas"} {
		if v, why := Broker(name).Parse(values[name]); why == "" && v != "1" {
			out = append(out, Promise{name, "records are on several brokers"})
		}
	}
	return out
}

// Flushes finds the settings by which somebody counts on it that records are on the disk. They
// promise nothing where every acknowledged one is.
func Flushes(values map[string]string) []Promise {
	var out []Promise
	for _, name := range []string{"flush.messages", "flush.ms", "log.flush.interval.messages",
		"log.flush.interval.ms", "log.flush.scheduler.interval.ms"} {
		if v := strings.TrimSpace(values[name]); v != "" && v != "9223372036854775807" {
			out = append(out, Promise{name, "records are flushed to the disk"})
		}
	}
	return out
}

// baseName is what a name overrides for one listener, or itself.
func baseName(name string) string {
	if d := anyBroker(name); d != nil {
		return d.name
	}
	return name
}

func promiseOf(name string) string {
	base := baseName(name)
	for _, f := range promised {
		if slices.Contains(f.names, base) {
			return f.what
		}
	}
	if base != name && strings.HasPrefix(base, "max.connection") && !limitsListener(name) {
		return "a listener has a limit of its own"
	}
	return ""
}

// ofController says whether a name is about a listener of the controller: it has none here.
func ofController(values map[string]string, name string) bool {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	listener, _, _ := strings.Cut(rest, ".")
	if !ok {
		return false
	}
	for _, c := range splitList(values["controller.listener.names"]) {
		if strings.EqualFold(c, listener) {
			return true
		}
	}
	return false
}

// aloneIn says whether the controllers that a name lists are this node alone: one voter
// with its id, or one server where it cannot be another. A broker without the role of a
// controller may name one on its own machine, as the file that comes with Kafka does.
func aloneIn(values map[string]string, name string) bool {
	list := splitList(values[name])
	if len(list) != 1 {
		return len(list) == 0
	}
	id, at, isVoter := strings.Cut(list[0], "@")
	if !isVoter {
		at = id
	}
	roles := values["process.roles"]
	separate := roles != "" && !strings.Contains(roles, "controller")
	if isVoter && id == nodeOf(values) || !isVoter && !separate && mayBeOwn(values, at) {
		return true
	}
	return separate && local(at)
}

// mayBeOwn says that HOST:PORT is that of this node's controller, or that its listeners do not tell.
func mayBeOwn(values map[string]string, at string) bool {
	var hosts []string
	controllers := splitList(strings.ToUpper(values["controller.listener.names"]))
	for _, entry := range splitList(values["listeners"] + "," + values["advertised.listeners"]) {
		name, address, _ := strings.Cut(entry, "://")
		host := hostOf(address)
		ip, _ := netip.ParseAddr(host)
		if slices.Contains(controllers, strings.ToUpper(name)) && host != "" && !ip.IsUnspecified() {
			hosts = append(hosts, host)
		}
	}
	return len(hosts) == 0 || local(at) ||
		slices.ContainsFunc(hosts, func(h string) bool { return alike(h, hostOf(at)) })
}

// alike says that two hosts may be one: a name may have any address, and be given with its domain or without.
func alike(a, b string) bool {
	x, _ := netip.ParseAddr(a)
	y, _ := netip.ParseAddr(b)
	if x.IsValid() || y.IsValid() {
		return x == y || x.IsValid() != y.IsValid()
	}
	a, _, _ = strings.Cut(a, ".")
	b, _, _ = strings.Cut(b, ".")
	return strings.EqualFold(a, b)
}

func hostOf(at string) string {
	if i := strings.LastIndexByte(at, ':'); i >= 0 {
		return strings.Trim(at[:i], "[]")
	}
	return at
}

func nodeOf(values map[string]string) string {
	for _, name := range []string{"node.id", "broker.id"} {
		if v := strings.TrimSpace(values[name]); v != "" {
			return v
		}
	}
	return "1"
}

// local says whether HOST:PORT is on this machine by its very text.
func local(at string) bool {
	host := hostOf(at)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

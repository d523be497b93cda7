package profile

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/jaas"
	"millrace/raftmeta/configdef"
)

// Option is a setting. Those with a Usage are flags, too.
type Option struct {
	Name    string
	Kind    string // of the value: "bool", "file", "secret", or another word for the help
	Usage   string
	aliases string // its names in Java's client and in librdkafka
}

// Hidden stands for the value of a secret.
const Hidden = "(hidden)"

var options = []Option{
	{"brokers", "host:port,…", "brokers to ask first (also MILLRACE_BROKERS; default " + defaultBroker + ")",
		"bootstrap.servers metadata.broker.list"},
	{"tls", "bool", "connect with TLS; the other options of TLS imply it", ""},
	{"tls-ca", "file", "certificates to trust instead of the system's", "ssl.truststore.location ssl.ca.location"},
	{"tls-cert", "file", "certificate of the client, or its key store",
		"ssl.keystore.location ssl.certificate.location"},
	{"tls-key", "file", "key of that certificate, if it is in a file of its own", "ssl.key.location"},
	{"tls-server-name", "name", "name in the broker's certificate, where it is not its address", ""},
	{"tls-insecure", "bool", "do not check the broker's certificate", ""},
	{"sasl", "mechanism", "log in by " + mechanismNames, "sasl.mechanism sasl.mechanisms"},
	{"user", "name", "who logs in", "sasl.username"},
	{"password", "secret", "of that user; better in the environment as MILLRACE_PASSWORD", "sasl.password"},
	{"token-file", "file", "holds the token for oauthbearer; read at every login", ""},
	{"admin", "host:port", "the broker's admin server; https://HOST:PORT for TLS (default " + defaultAdmin + ")", ""},
	{"admin-token-file", "file", "holds the token for the admin server (or set MILLRACE_ADMIN_TOKEN)", ""},

	{Name: "password-file", Kind: "file"},
	{Name: "token", Kind: "secret"},
	{Name: "admin-token", Kind: "secret"},
	{Name: "ssl.enabled.protocols"},
	{Name: hostCheck},
	{Name: "ssl.truststore.certificates", aliases: "ssl.ca.pem"},
	{Name: "ssl.truststore.password", Kind: "secret"},
	{Name: "ssl.keystore.certificate.chain", aliases: "ssl.certificate.pem"},
	{Name: "ssl.keystore.key", Kind: "secret", aliases: "ssl.key.pem"},
	{Name: "ssl.keystore.password", Kind: "secret"},
	{Name: "ssl.key.password", Kind: "secret"},
	{Name: tokenEndpoint},
	{Name: clientID, aliases: "sasl.oauthbearer.client.credentials.client.id"},
	{Name: clientSecret, Kind: "secret", aliases: "sasl.oauthbearer.client.credentials.client.secret"},
	{Name: scope},
}

const (
	defaultBroker  = "127.0.0.1:9092"
	defaultAdmin   = "127.0.0.1:9644"
	mechanismNames = "plain, scram-sha-256, scram-sha-512, oauthbearer or none"

	hostCheck     = "ssl.endpoint.identification.algorithm"
	tokenEndpoint = "sasl.oauthbearer.token.endpoint.url"
	clientID      = "sasl.oauthbearer.client.id"
	clientSecret  = "sasl.oauthbearer.client.secret"
	scope         = "sasl.oauthbearer.scope"
)

func find(name string) Option {
	for _, o := range options {
		if o.Name == name || slices.Contains(strings.Fields(o.aliases), name) {
			return o
		}
	}
	return Option{}
}

// Problem is a setting that cannot be as it is.
type Problem struct {
	Option string
	Why    string
}

func (p *Problem) Error() string {
	if slices.ContainsFunc(Options(), func(o Option) bool { return o.Name == p.Option }) {
		return "--" + p.Option + ": " + p.Why
	}
	return p.Option + ": " + p.Why
}

func problem(option, format string, args ...any) error {
	return &Problem{Option: option, Why: fmt.Sprintf(format, args...)}
}

// Settings are values by the names of options. An empty value takes back that of a weaker source.
type Settings map[string]string

// Shown is a copy without secrets (P1).
func (s Settings) Shown() Settings {
	out := Settings{}
	for name, v := range s {
		if v != "" && find(name).Kind == "secret" {
			v = Hidden
		}
		out[name] = v
	}
	return out
}

// String is name=value for each, without secrets.
func (s Settings) String() string {
	var parts []string
	for name, v := range s.Shown() {
		parts = append(parts, name+"="+v)
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// rivals say one thing in several ways: a stronger source replaces all of them.
var rivals = [][]string{
	{"password", "password-file"}, {"token", "token-file", tokenEndpoint}, {"admin-token", "admin-token-file"},
	{"tls-ca", "ssl.truststore.certificates"}, {"tls-cert", "ssl.keystore.certificate.chain"},
	{"tls-key", "ssl.keystore.key"},
}

// merge lays sources over each other, the strongest last.
func merge(sources ...Settings) Settings {
	out := Settings{}
	for _, s := range sources {
		for _, names := range rivals {
			if s.hasAny(names...) {
				maps.DeleteFunc(out, func(name, _ string) bool { return slices.Contains(names, name) })
			}
		}
		maps.Copy(out, s)
	}
	maps.DeleteFunc(out, func(_, v string) bool { return v == "" })
	return out
}

func (s Settings) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return s[name] != "" })
}

// set takes a property by any of its names, and says whether it is known.
func (s Settings) set(name, value string) (known bool, err error) {
	switch name {
	case "security.protocol":
		return true, s.setProtocol(strings.ToUpper(value))
	case "sasl.jaas.config":
		return true, s.setJAAS(value)
	case "enable.ssl.certificate.verification":
		s["tls-insecure"] = strconv.FormatBool(value == "false")
		return true, nil
	case "ssl.truststore.type", "ssl.keystore.type", "sasl.oauthbearer.method": // what is given tells
		return true, nil
	}
	o := find(name)
	switch {
	case o.Name == "":
		return false, nil
	case o.Name == hostCheck && value == "": // Java's way to say so
		value = "none"
	case value == "":
	case o.Kind == "bool":
		on, err := strconv.ParseBool(value)
		if err != nil {
			return true, problem(name, "want true or false")
		}
		value = strconv.FormatBool(on)
	case o.Name == "sasl":
		if value = strings.ToLower(value); value != "none" && mechanisms[value] == nil {
			return true, problem(name, "want %s", mechanismNames)
		}
	}
	s[o.Name] = value
	return true, nil
}

func (s Settings) setProtocol(protocol string) error {
	transport, login := strings.CutPrefix(protocol, "SASL_")
	if transport != "SSL" && transport != "PLAINTEXT" {
		return problem("security.protocol", "want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}
	s["tls"] = strconv.FormatBool(transport == "SSL")
	if !login {
		s["sasl"] = "none"
	}
	return nil
}

var (
	jaasModule = regexp.MustCompile(`(Plain|Scram|OAuthBearer)LoginModule$`)
	jaasNames  = map[string]string{
		"username": "user", "password": "password", "clientId": clientID, "clientSecret": clientSecret, "scope": scope,
	}
)

// setJAAS takes the credentials out of the line that Java's clients have them in.
func (s Settings) setJAAS(line string) error {
	module, err := jaas.Parse(line)
	if err != nil {
		return problem("sasl.jaas.config", "%v", err)
	}
	if !jaasModule.MatchString(module.Class) {
		return problem("sasl.jaas.config", "want PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule")
	}
	for option, value := range module.Options {
		if name := jaasNames[option]; name != "" {
			s[name] = string(value)
		}
	}
	return nil
}

// readFile reads a properties file. What is not about connecting (acks, group.id) is left aside.
func readFile(path string) (Settings, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	properties, err := configdef.LoadProperties(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s := Settings{}
	// In order, so that security.protocol has the last word on sasl.mechanism.
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		value := properties[name]
		if find(name).Kind != "secret" {
			value = strings.TrimSpace(value)
		}
		if _, err := s.set(name, value); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return s, nil
}

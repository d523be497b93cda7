package configdef

import (
	"regexp"
	"slices"
	"strings"
)

// Variable is a variable of the environment that may be a setting.
type Variable struct {
	Env   string // as it is called there
	Name  string // of the property
	Value string
}

// ClusterID is the name under which variables that container images take the cluster's id
// from are given.
const ClusterID = "cluster.id"

// plaintextListener is what Bitnami's image asks for before it opens a listener without TLS.
const plaintextListener = "ALLOW_PLAINTEXT_LISTENER"

// clusterIDs are those variables, the weakest first.
var clusterIDs = []string{"KAFKA_CFG_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID",
	"CLUSTER_ID"}

// FromEnv finds what may be settings in the environment (NAME=value, as os.Environ gives
// them), the weakest first. KAFKA_A_B is a.b, __ stands for _ and ___ for -, as Kafka's
// container image has it; KAFKA_CFG_A_B is a.b as Bitnami's has it. Addresses that Docker and
// Kubernetes put there for services called kafka… are none, whatever their names look like.
func FromEnv(environ []string) []Variable {
	var cfg, plain, cluster []Variable
	for _, e := range environ {
		env, value, ok := strings.Cut(e, "=")
		if !ok {
			continue
		}
		if slices.Contains(clusterIDs, env) {
			if value = strings.TrimSpace(value); value != "" {
				cluster = append(cluster, Variable{env, ClusterID, value})
			}
			continue
		}
		if env == plaintextListener {
			plain = append(plain, Variable{env, envName(env), value})
			continue
		}
		rest, ours := strings.CutPrefix(env, "KAFKA_")
		if !ours || rest == "" || serviceLink(env, value) {
			continue
		}
		if rest, isCfg := strings.CutPrefix(rest, "CFG_"); isCfg {
			if value != "" {
				cfg = append(cfg, Variable{env, cfgName(rest), value})
			}
			continue
		}
		if unescaped, err := unescape(value); err == nil { // Kafka's image writes it into a file of properties
			value = unescaped
		}
		plain = append(plain, Variable{env, respell(envName(rest)), value})
	}
	for _, list := range [][]Variable{cfg, plain} {
		slices.SortFunc(list, func(a, b Variable) int { return strings.Compare(a.Env, b.Env) })
	}
	slices.SortFunc(cluster, func(a, b Variable) int {
		return slices.Index(clusterIDs, a.Env) - slices.Index(clusterIDs, b.Env)
	})
	return slices.Concat(cfg, plain, cluster)
}

// link is the shape of the names that are made for a service, after its own name:
// _SERVICE_HOST, _SERVICE_PORT, _SERVICE_PORT_NAME, _PORT_9092_TCP, _PORT_9092_TCP_ADDR.
var link = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|` +
	`PORT_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO|START|END))?)$`)

var linkValue = regexp.MustCompile(`^(tcp|udp|sctp)://`)

// serviceLink says whether a variable was put there for a service or a linked container.
func serviceLink(env, value string) bool {
	switch {
	case link.MatchString(env):
		return true
	case strings.HasSuffix(env, "_PORT"), strings.HasSuffix(env, "_PORT_START"),
		strings.HasSuffix(env, "_PORT_END"):
		return linkValue.MatchString(value)
	case strings.HasSuffix(env, "_NAME"): // of a linked container: /this/that
		return strings.HasPrefix(value, "/") && strings.Count(value, "/") == 2
	}
	return strings.Contains(env, "_ENV_")
}

// cfgName reads what comes after KAFKA_CFG_: every underscore is a dot.
func cfgName(s string) string { return respell(strings.ReplaceAll(strings.ToLower(s), "_", ".")) }

// respell restores the names of security protocols and mechanisms in a listener's prefix, where single underscores have
// become dots. A listener that is called SASL keeps its ssl.* settings.
func respell(name string) string {
	name = strings.Replace(name, ".scram.sha.", ".scram-sha-", 1)
	joined := strings.NewReplacer("sasl.plaintext.", "sasl_plaintext.", "sasl.ssl.", "sasl_ssl.").Replace(name)
	if anyBroker(joined) != nil || strings.Contains(name, "sasl.ssl.ssl.") {
		return joined
	}
	return name
}

// envName turns the runs of underscores: one is a dot, two one underscore, three a dash.
func envName(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); {
		if s[i] != '_' {
			b.WriteByte(s[i])
			i++
			continue
		}
		run := len(s[i:]) - len(strings.TrimLeft(s[i:], "_"))
		switch {
		case i == 0 || i+run == len(s) || run > 3:
			b.WriteString(s[i : i+run])
		case run == 1:
			b.WriteByte('.')
		case run == 2:
			b.WriteByte('_')
		default:
			b.WriteByte('-')
		}
		i += run
	}
	return strings.ToLower(b.String())
}

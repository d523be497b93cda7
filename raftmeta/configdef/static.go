package configdef

import (
	"errors"
	"fmt"
	"strings"

	"millrace/internal/typo"
)

// Errors of CheckStatic.
var (
	ErrUnknownName = errors.New("not a name of Kafka's server properties")
	ErrBadValue    = errors.New("impossible value")
)

// Idle is a setting that was accepted but changes nothing here.
type Idle struct{ Name, Why string }

// CheckStatic judges server properties. Unknown names and impossible values are refused;
// names without effect come back sorted, each with the reason.
func CheckStatic(values map[string]string) ([]Idle, error) {
	var idle []Idle
	var faults []error
	for _, name := range sorted(values) {
		if why := removedBroker(name); why != "" {
			idle = append(idle, Idle{name, why})
			continue
		}
		if plugin(name) {
			idle = append(idle, Idle{name, "plug-ins are not loaded"})
			continue
		}
		d := anyBroker(name)
		if d == nil {
			faults = append(faults, fmt.Errorf("configdef: %s: %w%s", name, ErrUnknownName,
				didYouMean(name)))
			continue
		}
		if _, why := d.Parse(values[name]); why != "" {
			faults = append(faults, fmt.Errorf("configdef: %w: %s", ErrBadValue, why))
			continue
		}
		if d.Acts() && (ofLogins(d.name) || ofTLS(d.name)) {
			continue
		}
		if !d.Acts() || d.name != name && !limitsListener(name) {
			idle = append(idle, Idle{name, "nothing here depends on it"})
		}
	}
	return idle, errors.Join(faults...)
}

// ofLogins says whether a name is about SASL, which each listener may have its own way.
func ofLogins(name string) bool {
	return strings.HasPrefix(name, "sasl.") || name == "connections.max.reauth.ms" ||
		name == "connection.failed.authentication.delay.ms"
}

// Secret says whether the value of a server property must never be shown.
func Secret(name string) bool {
	d := anyBroker(name)
	return d != nil && d.Sensitive()
}

// Known says whether a name is one of Kafka's server properties, of any version, or belongs
// to a plug-in; if not, hint may say which was meant.
func Known(name string) (known bool, hint string) {
	if removedBroker(name) != "" || plugin(name) || anyBroker(name) != nil {
		return true, ""
	}
	return false, didYouMean(name)
}

// plugin names belong to classes that Kafka would load.
func plugin(name string) bool {
	for _, p := range []string{"rsm.config.", "rlmm.config.", "config.providers.",
		"confluent.", "cruise.control.", "metric.reporters.", "kafka.csv.metrics."} {
		if strings.HasPrefix(name, p) && name != "config.providers" {
			return true
		}
	}
	return false
}

// removedTopic are topic configs that older Kafkas had, and why they went.
var removedTopic = map[string]string{
	"message.format.version":              "record batches are always of format 2",
	"message.downconversion.enable":       "record batches are always of format 2",
	"message.timestamp.difference.max.ms": "see message.timestamp.before.max.ms and after",
}

// removed are names beside those of the table that Kafka's properties files have, most of
// them from older Kafkas, and why nothing comes of them.
var removed = map[string]string{
	"inter.broker.protocol.version":           "versions are agreed on as features",
	"log.message.format.version":              "record batches are always of format 2",
	"log.message.downconversion.enable":       "record batches are always of format 2",
	"log.message.timestamp.difference.max.ms": "see log.message.timestamp.before.max.ms and after",
	"control.plane.listener.name":             "there is no ZooKeeper",
	"broker.id.generation.enable":             "there is no ZooKeeper",
	"reserved.broker.max.id":                  "there is no ZooKeeper",
	"zookeeper.metadata.migration.enable":     "there is no ZooKeeper",
	"offsets.commit.required.acks":            "committed offsets are as durable as acks=all",
	"delegation.token.master.key":             "see delegation.token.secret.key",
	"auto.include.jmx.reporter":               "there is no JMX",
	"jmx.port":                                "there is no JMX",
	"eligible.leader.replicas.enable":         "it is a feature level",
	"controlled.shutdown.max.retries":         "there is no ZooKeeper",
	"controlled.shutdown.retry.backoff.ms":    "there is no ZooKeeper",
	"leader.imbalance.per.broker.percentage":  "Kafka 4.3 does not have it",
	"group.coordinator.new.enable":            "there is one group coordinator",
	"group.share.enable":                      "it is a feature level",
	"group.share.max.groups":                  "Kafka 4.3 does not have it",
	"metadata.log.segment.min.bytes":          "Kafka 4.3 does not have it",
	"metrics.jmx.include":                     "there is no JMX",
	"metrics.jmx.exclude":                     "there is no JMX",
	"metrics.jmx.whitelist":                   "there is no JMX",
	"metrics.jmx.blacklist":                   "there is no JMX",
	"replica.lag.max.messages":                "see replica.lag.time.max.ms",
	"quota.producer.default":                  "quotas are set by kafka-configs",
	"quota.consumer.default":                  "quotas are set by kafka-configs",
	"host.name":                               "see listeners",
	"port":                                    "see listeners",
	"advertised.host.name":                    "see advertised.listeners",
	"advertised.port":                         "see advertised.listeners",
}

func removedBroker(name string) string {
	for _, p := range []string{"zookeeper.", "authorizer.zookeeper.", "password.encoder."} {
		if strings.HasPrefix(name, p) {
			return "there is no ZooKeeper"
		}
	}
	return removed[name]
}

// didYouMean helps with a topic's name for what a broker calls otherwise, and with typing errors.
func didYouMean(name string) string {
	var known []string
	for _, d := range brokers.list {
		if !d.Internal() {
			known = append(known, d.name)
		}
	}
	meant := typo.Meant(name, known)
	if list := topicSynonyms[name]; len(list) > 0 {
		meant = list[0].name
	}
	if meant == "" {
		return ""
	}
	return " (did you mean " + meant + "?)"
}

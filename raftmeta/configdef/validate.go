package configdef

import (
	"errors"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/mutant"
	"millrace/internal/pattern"
	"millrace/protocol"
	"millrace/raftmeta"
)

func bad(code protocol.Code, message string) raftmeta.Item {
	return raftmeta.Item{Code: code, Message: message}
}

// sorted makes the first refusal the same every time.
func sorted(values map[string]string) []string { return slices.Sorted(maps.Keys(values)) }

// dropped judges a config that older Kafkas had. One bounded timestamps: records with wrong ones would be taken, and
// be deleted at once.
func dropped(name, value string) raftmeta.Item {
	if name == "message.timestamp.difference.max.ms" && strings.TrimSpace(value) != "9223372036854775807" {
		return bad(protocol.InvalidConfig, "Unknown topic config name: "+name+": "+removedTopic[name])
	}
	return raftmeta.Item{}
}

// ValidateTopic judges the overrides of a topic, each by itself.
func ValidateTopic(values map[string]string) raftmeta.Item {
	for _, name := range sorted(values) {
		if removedTopic[name] != "" {
			if it := dropped(name, values[name]); it.Code != protocol.None {
				return it
			}
			continue
		}
		d := Topic(name)
		if d == nil {
			return bad(protocol.InvalidConfig, "Unknown topic config name: "+name)
		}
		if _, why := d.Parse(values[name]); why != "" {
			return bad(protocol.InvalidConfig, why)
		}
	}
	if strings.EqualFold(strings.TrimSpace(values["remote.storage.enable"]), "true") {
		return bad(protocol.InvalidConfig, "Tiered Storage functionality is disabled in the "+
			"broker. Topic cannot be configured with remote log storage.")
	}
	return raftmeta.Item{}
}

// ValidateBroker judges dynamic broker configs, of one broker or of all. What nobody would act
// on before the next start is refused, and so is a name that only a plug-in could know.
func ValidateBroker(values map[string]string) raftmeta.Item {
	if mutant.DynamicSecurity {
		return raftmeta.Item{}
	}
	var static []string
	for _, name := range sorted(values) {
		d := dynamicBroker(name)
		if d == nil {
			return bad(protocol.InvalidConfig, "Unknown config name: "+name)
		}
		if !d.Dynamic() || d.name != name && !limitsListener(name) {
			static = append(static, name)
		}
	}
	if len(static) > 0 {
		return bad(protocol.InvalidRequest,
			"Cannot update these configs dynamically: ["+strings.Join(static, ", ")+"]")
	}
	for _, name := range sorted(values) {
		d := dynamicBroker(name)
		v, why := d.Parse(values[name])
		if why != "" {
			return bad(protocol.InvalidRequest, why)
		}
		if v == "0" && limitsConnections(d.name) { // nobody could come to undo it, also after a restart
			return notDynamically("Invalid " + d.name + " 0")
		}
	}
	for _, p := range Promises(values) {
		return bad(protocol.InvalidConfig, p.Name+" promises that "+p.What+
			", which this broker does not do")
	}
	return raftmeta.Item{}
}

// notDynamically is how Kafka refuses a value that it would take at a start.
func notDynamically(why string) raftmeta.Item {
	return bad(protocol.InvalidRequest, "Invalid value org.apache.kafka.common.config.ConfigException: "+why+
		" for configuration Invalid dynamic configuration")
}

// dynamicBroker finds the definition of a broker config, also under a listener's prefix.
func dynamicBroker(name string) *Def {
	if d := throttles.by[name]; d != nil {
		return d
	}
	return anyBroker(name)
}

const listenerPrefix = "listener.name."

// anyBroker finds a name, or what it overrides for one listener, nil if it is unknown:
// listener.name.LISTENER.NAME or listener.name.LISTENER.MECHANISM.NAME.
func anyBroker(name string) *Def {
	if d := Broker(name); d != nil {
		return d
	}
	rest, prefixed := strings.CutPrefix(name, listenerPrefix)
	for range 2 {
		if !prefixed {
			return nil
		}
		_, rest, prefixed = strings.Cut(rest, ".")
		if d := Broker(rest); d != nil {
			return d
		}
	}
	return nil
}

// ValidateGroup judges the configs of a group; broker gives the broker's own limits.
func ValidateGroup(values map[string]string, broker func(name string) int64) raftmeta.Item {
	for _, name := range sorted(values) {
		d := Group(name)
		if d == nil {
			return bad(protocol.InvalidConfig, "Unknown group config name: "+name)
		}
		v, why := d.Parse(values[name])
		if why == "" && name == "share.auto.offset.reset" {
			why = offsetReset(v)
		}
		if why != "" {
			return bad(protocol.InvalidConfig, why)
		}
		if why := groupLimit(name, v, broker); why != "" {
			return bad(protocol.InvalidConfig, why)
		}
	}
	return sessionsFit(values, broker)
}

// groupLimit holds a group's value against the broker's group.KIND.min.… and .max.….
func groupLimit(name, v string, broker func(string) int64) string {
	kind, rest, _ := strings.Cut(name, ".")
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return ""
	}
	if least := "group." + kind + ".min." + rest; Broker(least) != nil && n < broker(least) {
		return name + " must be greater than or equal to " + least
	}
	most := "group." + kind + ".max." + rest
	if name == "streams.num.standby.replicas" {
		most = "group.streams.max.standby.replicas"
	}
	if Broker(most) != nil && n > broker(most) {
		return name + " must be less than or equal to " + most
	}
	return ""
}

// javaDuration is what java.time.Duration reads, of days and less and not below zero.
var javaDuration = regexp.MustCompile(
	`(?i)^P(\d+D)?(T(\d+H)?(\d+M)?(\d+([.,]\d{0,9})?S)?)?$`)

func offsetReset(v string) string {
	rest, by := strings.CutPrefix(v, "by_duration:")
	if v == "latest" || v == "earliest" || by && javaDuration.MatchString(rest) &&
		strings.ContainsAny(rest, "0123456789") && !strings.HasSuffix(strings.ToUpper(rest), "T") {
		return ""
	}
	const name = "share.auto.offset.reset"
	return invalid(name, v, "Invalid value `"+v+"` for configuration "+name+". The value must be "+
		"either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.")
}

// matcher says whether one item of match is FIELD=PATTERN. A pattern may be of a kind that
// only Java knows.
func matcher(item string) bool {
	field, expr, _ := strings.Cut(item, "=")
	expr = strings.TrimSpace(expr)
	if !slices.Contains(matchers, strings.TrimSpace(field)) || expr == "" || strings.Contains(expr, "=") {
		return false
	}
	err := pattern.Check(expr)
	var why *syntax.Error
	return err == nil || errors.As(err, &why) && why.Code == syntax.ErrInvalidPerlOp
}

// matchers are the client fields that a metrics subscription may select by.
var matchers = []string{"client_instance_id", "client_id", "client_software_name",
	"client_software_version", "client_source_address", "client_source_port"}

// ValidateClientMetrics judges a metrics subscription.
func ValidateClientMetrics(values map[string]string) raftmeta.Item {
	for _, name := range sorted(values) {
		d := ClientMetrics(name)
		if d == nil {
			return bad(protocol.InvalidRequest, "Unknown client metrics configuration: "+name)
		}
		v, why := d.Parse(values[name])
		if why != "" {
			return bad(protocol.InvalidConfig, why)
		}
		switch name {
		case "interval.ms":
			if n, _ := strconv.ParseInt(v, 10, 64); n < 100 || n > 3600000 {
				return bad(protocol.InvalidRequest, "Invalid value "+v+" for interval.ms, "+
					"interval must be between 100 and 3600000 (1 hour)")
			}
		case "match":
			for _, m := range splitList(v) {
				if !matcher(m) {
					return bad(protocol.InvalidConfig, "Illegal client matching pattern: "+m)
				}
			}
		}
	}
	return raftmeta.Item{}
}

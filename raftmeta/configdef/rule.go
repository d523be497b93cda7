package configdef

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// rule says which values of the right type are meant.
type rule struct {
	kind   ruleKind
	lo, hi float64
	words  []string
}

type ruleKind uint8

const (
	ruleFree ruleKind = iota
	ruleRange
	ruleOneOf
	ruleOneOfFold // letters of any case
	ruleListOf
	ruleNonEmpty
	ruleGzip
	ruleThrottled
	ruleNotZero   // a time: below zero means no limit
	ruleNeed      // as ruleRange, said in the words of Kafka's own checks
	ruleOverrides // ADDRESS:COUNT,…
	ruleAssignors // of consumer groups
)

func plain(x float64) string       { return strconv.FormatFloat(x, 'f', -1, 64) }
func mustBe(words []string) string { return "String must be one of: " + strings.Join(words, ", ") }
func invalid(n, v, why string) string {
	return "Invalid value " + v + " for configuration " + n + ": " + why
}

// Parse judges a value: it gives the form in which the value is reported, or why it is
// refused, in Kafka's words.
func (d *Def) Parse(value string) (canonical, why string) {
	v := strings.TrimSpace(value)
	switch d.typ {
	case Boolean:
		if v = strings.ToLower(v); v != "true" && v != "false" {
			return "", d.refuse(value, "Expected value to be either true or false")
		}
		return v, ""
	case Int, Short, Long:
		return d.integer(value, v)
	case Double:
		f, ok := javaFloat(v)
		if !ok {
			return "", d.refuse(value, "Not a number of type DOUBLE")
		}
		if why := d.rule.bounds(f); why != "" {
			return "", d.refuse(v, why)
		}
		return javaDouble(f), ""
	case List:
		return d.items(v)
	case Password:
		return value, ""
	}
	return v, d.text(v)
}

// javaFloat reads a number as Java does: with a letter for its type behind it, and
// Infinity under this name alone.
func javaFloat(v string) (float64, bool) {
	digits := strings.TrimLeft(v, "+-")
	if digits == "" || strings.ContainsAny(digits[:1], "iIn") && digits != "Infinity" ||
		strings.Contains(v, "_") {
		return 0, false
	}
	if last := len(v) - 1; strings.ContainsRune("fFdD", rune(v[last])) {
		v = v[:last]
	}
	f, err := strconv.ParseFloat(v, 64)
	return f, err == nil
}

// javaDouble writes a number as Kafka's answers have it: 0.5, 5.0, 1.0E10.
func javaDouble(f float64) string {
	format := byte('f')
	if a := math.Abs(f); a != 0 && (a < 1e-3 || a >= 1e7) {
		format = 'E'
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, format, -1, 64), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if exponent == "" {
		return digits
	}
	n, _ := strconv.Atoi(exponent)
	return digits + "E" + strconv.Itoa(n)
}

func (d *Def) refuse(value, why string) string {
	if d.Sensitive() {
		value = "[hidden]"
	}
	return invalid(d.name, value, why)
}

var widths = map[Type]int{Short: 16, Int: 32, Long: 64}

func (d *Def) integer(value, v string) (string, string) {
	n, err := strconv.ParseInt(v, 10, widths[d.typ])
	if err != nil {
		return "", d.refuse(value, "Not a number of type "+d.typ.String())
	}
	const broken = "requirement failed: "
	switch d.rule.kind {
	case ruleGzip:
		if n != -1 && (n < 1 || n > 9) {
			return "", d.refuse(v, "Value must be between 1 and 9 or equal to -1")
		}
	case ruleNotZero:
		if n == 0 {
			return "", broken + d.name + " must be unlimited (-1) or, greater than or equal to 1"
		}
	case ruleNeed:
		if float64(n) < d.rule.lo {
			return "", broken + d.name + " must be greater than or equal to " + plain(d.rule.lo)
		}
	default:
		if why := d.rule.bounds(float64(n)); why != "" {
			return "", d.refuse(v, why)
		}
	}
	return strconv.FormatInt(n, 10), ""
}

func (r rule) bounds(x float64) string {
	if r.kind != ruleRange {
		return ""
	}
	if x < r.lo || math.IsNaN(x) {
		return "Value must be at least " + plain(r.lo)
	}
	if x > r.hi {
		return "Value must be no more than " + plain(r.hi)
	}
	return ""
}

func (d *Def) text(v string) string {
	fits := true
	switch d.rule.kind {
	case ruleOneOf:
		fits = slices.Contains(d.rule.words, v)
	case ruleOneOfFold:
		fits = slices.Contains(d.rule.words, strings.ToUpper(v))
	case ruleOverrides:
		if _, err := ParseOverrides(v); err != nil {
			return d.refuse(v, err.Error())
		}
	case ruleNonEmpty:
		if v == "" {
			return d.refuse(v, "String must be non-empty")
		}
	}
	if !fits {
		return d.refuse(v, mustBe(d.rule.words))
	}
	return ""
}

var throttledItem = regexp.MustCompile(`^(\d+:\d+)?$`)

func (d *Def) items(v string) (string, string) {
	list := splitList(v)
	if d.rule.kind == ruleAssignors {
		return d.assignors(list)
	}
	for _, it := range list {
		if d.rule.kind == ruleListOf && it == "" {
			return "", "Configuration '" + d.name + "' values must not be empty."
		}
		if d.rule.kind == ruleListOf && len(d.rule.words) > 0 && !slices.Contains(d.rule.words, it) {
			return "", d.refuse(it, mustBe(d.rule.words))
		}
		if d.rule.kind == ruleThrottled && !throttledItem.MatchString(it) &&
			!(len(list) == 1 && it == "*") {
			return "", d.refuse("["+strings.Join(list, ", ")+"]", d.name+" must be the "+
				"literal '*' or a list of replicas in the following format: "+
				"[partitionId]:[brokerId],[partitionId]:[brokerId],...")
		}
	}
	return strings.Join(list, ","), ""
}

// assignorClasses are Kafka's own, which its files may name in place of the assignors (KIP-848).
var assignorClasses = map[string]string{
	"org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
	"org.apache.kafka.coordinator.group.assignor.RangeAssignor":   "range",
}

// assignors gives each by the name that clients know, and once. No other class can be loaded.
func (d *Def) assignors(list []string) (canonical, why string) {
	if len(list) == 0 {
		return "", "Configuration '" + d.name + "' must not be empty."
	}
	known := slices.Sorted(maps.Values(assignorClasses))
	var names []string
	for _, it := range list {
		name := cmp.Or(assignorClasses[it], it)
		if !slices.Contains(known, name) {
			return "", d.refuse(it, mustBe(known))
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ","), ""
}

// ParseOverrides reads max.connections.per.ip.overrides: a count for each address.
func ParseOverrides(v string) (map[netip.Addr]int, error) {
	out := map[netip.Addr]int{}
	for _, item := range splitList(v) {
		if item == "" {
			continue
		}
		i := strings.LastIndexByte(item, ':')
		ip, err := netip.ParseAddr(strings.Trim(strings.TrimSpace(item[:max(i, 0)]), "[]"))
		n, bad := strconv.ParseInt(strings.TrimSpace(item[i+1:]), 10, 32)
		if err != nil || bad != nil || n < 0 {
			return nil, errors.New("want ADDRESS:COUNT, separated by commas, with IP addresses")
		}
		out[ip.Unmap()] = int(n)
	}
	return out, nil
}

// splitList reads a comma-separated list; nothing between two commas is an empty item.
func splitList(v string) []string {
	if v == "" {
		return nil
	}
	list := strings.Split(v, ",")
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
	}
	return list
}

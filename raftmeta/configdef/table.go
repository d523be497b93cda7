package configdef

import (
	_ "embed"
	"math"
	"strconv"
	"strings"

	"millrace/internal/invariant"
)

//go:embed configs.txt
var configsText string

var (
	typeWords = map[string]Type{"boolean": Boolean, "string": String, "int": Int, "short": Short, "long": Long,
		"double": Double, "list": List, "class": Class, "password": Password}
	flagWords = map[string]flags{"per-broker": perBroker, "cluster-wide": clusterWide, "internal": internal,
		"at-start": atStart, "live": live, "holds": holds, "threads": threads}
	ruleWords = map[string]ruleKind{"min": ruleRange, "between": ruleRange, "one-of": ruleOneOf,
		"one-of-any-case": ruleOneOfFold, "list-of": ruleListOf, "non-empty": ruleNonEmpty, "gzip-level": ruleGzip,
		"throttled": ruleThrottled, "not-zero": ruleNotZero, "needs": ruleNeed, "overrides": ruleOverrides,
		"assignors": ruleAssignors}
)

// parseTables reads configs.txt. It is our own file: a fault in it is a bug.
func parseTables(text string) map[string][]row {
	all, section := map[string][]row{}, ""
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		switch {
		case len(f) == 0 || f[0] == "#":
			continue
		case f[0][0] == '[':
			section = strings.Trim(f[0], "[]")
			continue
		}
		invariant.Checkf(len(f) >= 3 && typeWords[f[1]] != Unknown, "configs.txt: %q", line)
		r := row{name: f[0], typ: typeWords[f[1]], def: f[2]}
		switch r.def {
		case "-":
			r.def = unset
		case `""`:
			r.def = ""
		}
		for _, word := range f[3:] {
			if flag, known := flagWords[word]; known {
				r.flags |= flag
				continue
			}
			r.rule = parseRule(word)
		}
		all[section] = append(all[section], r)
	}
	return all
}

// parseRule reads min=0, between=1,9, one-of=a,b and words alone.
func parseRule(word string) rule {
	name, list, _ := strings.Cut(word, "=")
	kind, known := ruleWords[name]
	invariant.Checkf(known, "configs.txt: %q", word)
	r := rule{kind: kind}
	if list != "" {
		r.words = strings.Split(list, ",")
	}
	if kind != ruleRange && kind != ruleNeed {
		return r
	}
	bounds := [2]float64{0, math.Inf(1)}
	for i, text := range r.words {
		v, err := strconv.ParseFloat(text, 64)
		invariant.Checkf(err == nil, "configs.txt: %q", word)
		bounds[i] = v
	}
	return rule{kind, bounds[0], bounds[1], nil}
}

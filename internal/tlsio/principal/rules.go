package principal

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Rules map a distinguished name to a principal's. The first whose pattern matches all of it applies.
type Rules []rule

type rule struct {
	pattern  *regexp.Regexp // nil: DEFAULT
	whole    *regexp.Regexp // the same, anchored
	atEnd    bool           // it also matches nothing at the end of a text
	template string         // for Regexp.Expand
	letters  string         // "L", "U" or ""
}

var (
	firstRule = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:[^\\/]|\\.)*)/((?:[^\\/]|\\.)*)/([LU]?))\s*(?:,|$)`)
	reference = regexp.MustCompile(`\\.|\$\{\w+\}|\$\d*`)
)

// ParseRules reads DEFAULT and RULE:pattern/replacement/[LU], with commas between. It fails on anything else, and on
// patterns that RE2 does not have: lookaround, backreferences.
func ParseRules(text string) (rules Rules, err error) {
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" && rules != nil {
			return rules, nil
		}
		m := firstRule.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("want DEFAULT or RULE:pattern/replacement/[LU] at %q", text)
		}
		r := rule{letters: m[3]}
		if strings.HasPrefix(text, "RULE") {
			if err := r.compile(m[1], m[2]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules, text = append(rules, r), text[len(m[0]):]
	}
}

func (r *rule) compile(pattern, replacement string) (err error) {
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err != nil {
		return err
	}
	r.atEnd, err = regexp.MatchString(`\Ax(?:`+pattern+`)\z`, "x")
	r.template = reference.ReplaceAllStringFunc(replacement, func(ref string) string {
		text, failed := r.translate(ref)
		err = cmp.Or(err, failed)
		return text
	})
	return err
}

// translate turns an escape or a reference of Java's into Go's. A number has as many digits as name a group; without
// such a group Kafka takes it literally.
func (r *rule) translate(ref string) (string, error) {
	switch {
	case ref[0] == '\\':
		return strings.ReplaceAll(ref[1:], "$", "$$"), nil
	case ref == "$" || ref[1] == '{' && r.pattern.SubexpIndex(ref[2:len(ref)-1]) < 0:
		return "", errors.New(ref + " names no group")
	case ref[1] == '{':
		return ref, nil
	}
	for end := len(ref); end > 1; end-- {
		if n, err := strconv.Atoi(ref[1:end]); err == nil && n <= r.pattern.NumSubexp() {
			return fmt.Sprintf("${%d}%s", n, ref[end:]), nil
		}
	}
	return "$" + ref, nil
}

// Map is the name by the first rule that applies; false if none does.
func (rules Rules) Map(dn string) (string, bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return dn, true
		}
		if r.whole.MatchString(dn) {
			return r.apply(dn), true
		}
	}
	return "", false
}

func (r *rule) apply(dn string) string {
	name := r.pattern.ReplaceAllString(dn, r.template)
	// Java replaces an empty match behind the last one, too, and Go does not: RULE:.*/a/ gives "aa" in Kafka.
	all := r.pattern.FindAllStringIndex(dn, -1)
	if last := all[len(all)-1]; r.atEnd && last[0] < len(dn) && last[1] == len(dn) {
		name += string(r.pattern.ExpandString(nil, r.template, "", nil))
	}
	switch r.letters {
	case "L":
		return strings.ToLower(strings.ReplaceAll(name, "İ", "i\u0307")) // as Java: else admİn would be admin
	case "U":
		return strings.ToUpper(name)
	}
	return name
}

package console

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// visible keeps a client's text from hiding or reordering what is around it.
func visible(s string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
}

// clip cuts what is longer than so many bytes.
func clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…"
}

// heading makes "Log start offset" of LOG-START-OFFSET.
func heading(s string) string {
	return s[:1] + strings.ToLower(strings.NewReplacer("-", " ", "_", " ").Replace(s[1:]))
}

// scaled is n in the largest unit of which it has one, each a thousand of the last.
func scaled(n float64, units ...string) string {
	for ; n >= 999.5 && len(units) > 1; units = units[1:] {
		n /= 1000
	}
	if n >= 100 {
		return fmt.Sprintf("%.0f%s", n, units[0])
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + units[0]
}

func size[N int | int64 | float64](n N) string {
	return scaled(float64(n), " B", " kB", " MB", " GB", " TB")
}

func byteRate(n float64) string  { return size(n) + "/s" }
func countRate(n float64) string { return scaled(n, "", " k", " M") + "/s" }
func micros(n float64) string    { return scaled(n, " µs", " ms", " s") }

// grouped is n with its digits in threes.
func grouped[N int | int64](n N) string {
	s := strconv.FormatInt(int64(n), 10)
	for i := len(s) - 3; i > 0 && n > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func lasting(seconds float64) string {
	switch {
	case seconds >= 48*3600:
		return scaled(seconds/(24*3600), " days")
	case seconds >= 2*3600:
		return scaled(seconds/3600, " hours")
	case seconds >= 120:
		return fmt.Sprintf("%.0f min", seconds/60)
	}
	return fmt.Sprintf("%.0f s", seconds)
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shell is a command as it may be pasted, whatever its arguments are.
func shell(args []string) string {
	line, end := "millrace", slices.Index(args, "--")
	for i, a := range args {
		switch {
		case i == end && !slices.ContainsFunc(args[i+1:], func(a string) bool { return strings.HasPrefix(a, "-") }):
		case plainWord.MatchString(a):
			line += " " + a
		default:
			line += " '" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
	}
	return line
}

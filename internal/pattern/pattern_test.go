package pattern

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestWhole(t *testing.T) {
	var many []string
	for i := range 1000 {
		many = append(many, fmt.Sprint("orders-of-shop-", i, `\..*`))
	}
	for _, c := range []struct{ expr, matches, not string }{
		{"a|ab", "ab", "abc"},
		{`\Qa.b`, "a.b", "axb"},
		{`\pL{1,249}`, "größe", "1"},
		{strings.Join(many, "|"), "orders-of-shop-77.eu", "orders-of-shop-77"},
	} {
		re, err := Whole(c.expr)
		if err != nil || !re.MatchString(c.matches) || re.MatchString(c.not) {
			t.Errorf("%.40s: %v", c.expr, err)
		}
	}
	if _, err := Whole("a)(b"); err == nil {
		t.Error("it is an expression only within parentheses")
	}
}

func TestTooLarge(t *testing.T) {
	for part, times := range map[string]int{"a{1000}": 3000, "(?:a{10}){100}": 100, `\pL`: 5000, "(?i)[B-𞥂]": 2000,
		`(?i)[B-\x{1E942}]`: 1000, "a": 1 << 20} {
		if err := Check(strings.Repeat(part, times)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%d times %s: %v", times, part, err)
		}
	}
}

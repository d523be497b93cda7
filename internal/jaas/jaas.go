// Package jaas reads the value of sasl.jaas.config (KIP-85).
//
// Not its job: what a module means. A class is a name here, and nothing is ever loaded.
package jaas

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/secret"
)

// Module is the one login module of a setting.
type Module struct {
	Class   string
	Options map[string]secret.Text
}

// ErrSyntax does not quote the text, any part of which may be a password.
var ErrSyntax = errors.New(`want one login module, as in: CLASS required NAME="VALUE" …;`)

// Tokens are those of java.io.StreamTokenizer, by which Kafka reads it.
var (
	token = regexp.MustCompile(`^(?s:\s+|//[^\n]*|/\*.*?\*/|` +
		`([=;]|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|[^\s=;"'/]+))`)
	escape = regexp.MustCompile(`(?s)\\([0-3][0-7]{2}|[0-7]{1,2}|.)`)
	flags  = []string{"required", "requisite", "sufficient", "optional"}
)

// Parse reads CLASS FLAG *(NAME=VALUE) ";".
func Parse(text string) (Module, error) {
	var list []string
	for text != "" {
		m := token.FindStringSubmatch(text)
		if m == nil {
			return Module{}, ErrSyntax
		}
		if text = text[len(m[0]):]; m[1] != "" {
			list = append(list, m[1])
		}
	}
	last := len(list) - 1
	if last%3 != 2 || slices.Index(list, ";") != last || !slices.Contains(flags, strings.ToLower(list[1])) {
		return Module{}, ErrSyntax
	}
	m := Module{Class: unquote(list[0]), Options: make(map[string]secret.Text)}
	for option := range slices.Chunk(list[2:last], 3) {
		if option[0] == "=" || option[1] != "=" || option[2] == "=" {
			return Module{}, ErrSyntax
		}
		m.Options[unquote(option[0])] = secret.Text(unquote(option[2]))
	}
	return m, nil
}

func unquote(s string) string {
	if s[0] != '"' && s[0] != '\'' {
		return s
	}
	return escape.ReplaceAllStringFunc(s[1:len(s)-1], func(e string) string {
		if n, err := strconv.ParseUint(e[1:], 8, 8); err == nil {
			return string(rune(n))
		}
		if i := strings.Index("abfnrtv", e[1:]); i >= 0 {
			return "\a\b\f\n\r\t\v"[i : i+1]
		}
		return e[1:]
	})
}

// Package pattern takes regular expressions (RE2) from clients. Package regexp lets 20 kB of text become 100 MB of
// program, which holds a core for seconds: what would cost more than some milliseconds is refused here.
package pattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// ErrTooLarge is for an expression beyond the bounds.
var ErrTooLarge = errors.New("pattern: too large")

const (
	textMax = 1<<15 - 1 // bytes, as of a string in Kafka's protocol
	sizeMax = 1 << 16   // characters and operators, with repetitions written out
	wideMax = 16        // classes beyond ASCII, each of which the parser goes through
)

// Check says what is wrong with an expression: ErrTooLarge or a *syntax.Error.
func Check(expr string) error {
	if len(expr) > textMax || wide(expr) > wideMax {
		return ErrTooLarge
	}
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err == nil && size(tree) > sizeMax {
		return ErrTooLarge
	}
	return err
}

// Whole compiles an expression that has to match a text from its beginning to its end. Its errors are Check's.
func Whole(expr string) (*regexp.Regexp, error) {
	if err := Check(expr); err != nil {
		return nil, err
	}
	re, err := regexp.Compile(`^(?:` + expr + `)$`)
	if err != nil { // a quotation may be left open
		return regexp.Compile(`^(?:` + expr + `\E)$`)
	}
	return re, nil
}

// Size is of an expression that Check has let pass: matching takes no more steps than that for each byte of a text.
func Size(expr string) int {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return 0
	}
	return size(tree)
}

// wide counts Unicode classes, and what may be ranges that end beyond ASCII.
func wide(expr string) int {
	n := strings.Count(expr, `\p`) + strings.Count(expr, `\P`) + strings.Count(expr, `-\x{`)
	for i := 1; i < len(expr); i++ {
		if expr[i-1] == '-' && expr[i] >= utf8.RuneSelf {
			n++
		}
	}
	return n
}

// size cannot overflow: the parser takes no more than 1000 repetitions of anything.
func size(tree *syntax.Regexp) int {
	n := 0
	for _, sub := range tree.Sub {
		n += size(sub)
	}
	switch tree.Op {
	case syntax.OpLiteral:
		return len(tree.Rune)
	case syntax.OpRepeat:
		return n * max(tree.Min, tree.Max, 1)
	}
	return n + 1
}

// Package secret reads passwords, tokens and keys, and keeps them out of what is printed.
package secret

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// Hidden stands in the place of a secret, as in Kafka's logs.
const Hidden = "[hidden]"

// Text is a secret. fmt, encoding/json and log/slog show Hidden; string(t) is its value.
type Text string

// Format implements fmt.Formatter.
func (Text) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, Hidden) }

// MarshalText implements encoding.TextMarshaler.
func (Text) MarshalText() ([]byte, error) { return []byte(Hidden), nil }

// ErrExposed is a file that its group may write, or that others have any right to.
var ErrExposed = errors.New("others may read or write it: chmod 600")

// ReadFile returns a file's content without the white space around it.
func ReadFile(name string) (Text, error) {
	info, err := os.Stat(name)
	if err != nil {
		return "", err
	}
	if info.Mode().Perm()&0o027 != 0 {
		return "", ErrExposed
	}
	text, err := os.ReadFile(name)
	return Text(bytes.TrimSpace(text)), err
}

package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// A last record without its end counts; a beginning of the end is made whole.
func TestLastRecordCounts(t *testing.T) {
	for _, c := range []struct{ format, in, want string }{
		{`%v\n`, "hello", "hello\n"}, {`%v\n`, "a\nb", "a\nb\n"}, {`%v\n`, "a\n", "a\n"}, {`%v\n`, "", ""},
		{`%v\r\n`, "a\r", "a\r\n"}, {`%v\r\n`, "a", "a\r\n"}, {`%k;%v;`, "a;b", "a;b;"}, {`%v\x00`, "a", "a\x00"},
		{`%v%%`, "a", "a%"}, {`%h{%k=%v }%v\\`, "x", `x\`}, {`%V{b4}%v`, "ab", "ab"}, {`%v{3}`, "ab", "ab"},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.in), oneByte{strings.NewReader(c.in)}} {
			got, err := io.ReadAll(closing(in, c.format))
			if err != nil || string(got) != c.want {
				t.Errorf("%s %q: %q, %v, want %q", c.format, c.in, got, err, c.want)
			}
		}
	}
}

// oneByte reads byte by byte.
type oneByte struct{ r io.Reader }

func (o oneByte) Read(b []byte) (int, error) { return o.r.Read(b[:min(1, len(b))]) }

// What listens at a wrong address is told.
func TestStrangersAreNamed(t *testing.T) {
	for says, want := range map[string]string{
		"HTTP/1.1 400 Bad Request\r\n\r\n": "an HTTP server answers there", "SSH-2.0-OpenSSH\r\n": "an SSH server",
		"\x15\x03\x01\x00\x02\x02\x46": "it wants TLS", "hello, world": "does not speak Kafka's protocol", "": "closes the connection",
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = conn.Read(make([]byte, 1024))
				_, _ = io.WriteString(conn, says)
				_ = conn.Close()
			}
		}()
		code, _, errs := run("topic", "list", "--timeout", "300ms", "--brokers", l.Addr().String())
		if code != ExitUnreachable || !strings.Contains(errs, want) {
			t.Errorf("%q: code %d, %s", says, code, errs)
		}
		_ = l.Close()
	}
}

// Errors reach people without the names of packages and system calls.
func TestErrorsAreSpokenPlainly(t *testing.T) {
	for in, want := range map[string]string{
		"engine: listener X: netio: listen \"a:1\": bind: in use": `listener X: listen "a:1": in use`,
		"engine: metadata quorum: hraft: no":                      "metadata quorum: no",
		"--config: open /nope: no such file or directory":         "--config: /nope: no such file or directory",
		"topic engine: there is none":                             "topic engine: there is none", "cannot open a: b": "cannot open a: b",
		"stat /a b: no such file or directory": "/a b: no such file or directory",
	} {
		if got := spoken(errors.New(in)); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}

// No command, however misused, answers with words of cobra, strconv or Go.
func TestNoRawErrorsOfWrongUse(t *testing.T) {
	var paths [][]string
	var walk func(c *cobra.Command, path []string)
	walk = func(c *cobra.Command, path []string) {
		for _, sub := range c.Commands() {
			walk(sub, append(path[:len(path):len(path)], sub.Name()))
		}
		if !c.HasSubCommands() {
			paths = append(paths, path)
		}
	}
	walk(Noun("millrace", "test", Commands()...), nil)
	for _, path := range paths {
		for _, extra := range []string{"", "a b c d e f", "--nope", "-?", "--timeout", "--timeout x", "--json=maybe", "''"} {
			args := append(path[:len(path):len(path)], strings.Fields(extra)...)
			args = append(args, "--brokers", "127.0.0.1:1")
			code, _, errs := run(args...)
			for _, raw := range []string{"arg(s)", "strconv", "flag(s)", "invalid argument", "parsing", "%!", "&{", "[{", "EOF"} {
				if strings.Contains(errs, raw) {
					t.Errorf("%v: %q in %s", args, raw, errs)
				}
			}
			if code == ExitOK || errs == "" {
				t.Errorf("%v: code %d, %q", args, code, fmt.Sprint(errs))
			}
		}
	}
}

// Every usage of a command's help begins in the same column, whatever the letters before it, and no
// type of Go is shown.
func TestHelpHasColumns(t *testing.T) {
	cmd := &cobra.Command{Use: "x", Run: func(*cobra.Command, []string) {}}
	cmd.Flags().StringSlice("brokers", []string{"a:1"}, "@ of `host:port,…`")
	cmd.Flags().Int32P("partitions", "p", -1, "@ how many")
	cmd.Flags().StringArray("config", nil, "@ one\nor more")
	cmd.Flags().Duration("timeout", 0, "@ how long")
	root := Noun("millrace", "test", cmd)
	var out strings.Builder
	if code := Run(t.Context(), root, []string{"x", "--help"}, strings.NewReader(""), &out, &out); code != ExitOK {
		t.Fatal(out.String())
	}
	column := 0
	for line := range strings.SplitSeq(out.String(), "\n") {
		before, _, found := strings.Cut(line, "@")
		if at := utf8.RuneCountInString(before); found && column == 0 {
			column = at
		} else if found && at != column {
			t.Errorf("column %d and not %d: %s", at, column, line)
		}
	}
	for _, raw := range []string{"int32", "stringArray", "strings", "duration", "[a:1]"} {
		if column == 0 || strings.Contains(out.String(), raw) {
			t.Errorf("%s in\n%s", raw, &out)
		}
	}
}

package console

import (
	"bytes"
	"log/slog"
	"reflect"
	"testing"

	"millrace/internal/admin/access"
)

func TestWhatIsTypedIsNeverAFlag(t *testing.T) {
	a := actions["seek"]
	args, err := a.command("--profile='; id", map[string]string{"--to": "1 --brokers=x", "--brokers": "x", "dry": "yes"})
	if want := `millrace group seek '--to=1 --brokers=x' --dry-run -- '--profile='\''; id'`; err != nil || shell(args) != want {
		t.Error(shell(args), err)
	}
	a = actions["delete-topic"]
	if args, err := a.command("t", map[string]string{"confirm": "t", "dry": "yes"}); err == nil {
		t.Error("a dry run that is none:", args)
	}
}

// A broker without security must not be a way into one with it.
func TestPeersAreHeldToTheRulesHere(t *testing.T) {
	c := New(Options{Gate: &access.Gate{Guarded: true}})
	for _, what := range []string{"kafka", "log"} {
		if _, err := c.answer(question{What: what, Caller: access.Caller{Principal: access.Anonymous, Role: access.Admin}}); err == nil {
			t.Error(what)
		}
	}
	scraper := access.Caller{Principal: "Token:scraper", Role: access.Read}
	if _, err := c.answer(question{What: "kafka", Name: forMessages, Caller: scraper}); err == nil {
		t.Error("a token that only reads figures here gets messages")
	}
}

func TestLogLines(t *testing.T) {
	var l Lines
	for range linesKept {
		slog.New(slog.NewTextHandler(&l, nil)).Warn("it is", "a", 1)
		slog.New(slog.NewJSONHandler(&l, nil)).Warn("it is", "a", 1)
	}
	for i, rest := range []string{"a=1", `"a":1`} {
		if m := logLine.FindStringSubmatch(l.all()[i]); len(l.all()) != linesKept || m == nil || m[3]+m[4]+m[5] != `WARN"it is"`+rest {
			t.Errorf("%q", m)
		}
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x0e{\"What\":\"log\"}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var q, again question
		var out bytes.Buffer
		if readFrame(bytes.NewReader(b), &q) == nil && (writeFrame(&out, q) != nil || readFrame(&out, &again) != nil || !reflect.DeepEqual(q, again)) {
			t.Error(q, again)
		}
	})
}

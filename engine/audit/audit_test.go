package audit

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"millrace/engine/conn"
	"millrace/internal/clock"
)

func TestFloodOfRefusalsHidesNothing(t *testing.T) {
	var second func()
	l := Log{Acts: true, Now: func() clock.Instant { return 0 }, After: func(_ clock.Instant, fn func()) { second = fn }}
	s := &conn.Session{Principal: "User:eve", Host: "10.0.0.1"}
	for i := range 5000 {
		l.Add(s, Event{Kind: Authorization, Name: "same"})
		l.Add(s, Event{Kind: Authorization, Name: strconv.Itoa(i) + strings.Repeat("x", 9000)})
	}
	l.Add(s, Event{Kind: Admin, OK: true, Name: "act"})
	l.Add(s, Event{Kind: Admin, OK: true, Name: "act"})
	second()
	var out strings.Builder
	l.Flush(slog.New(slog.NewTextHandler(&out, nil)))
	for text, want := range map[string]int{
		"name=same n=1\n": 1, "name=same n=4999\n": 1, "name=act n=1\n": 2, "n=4801\n": 1, "\n": distinctMax + 4,
		strings.Repeat("x", textMax): 0,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q is there %d times, want %d", text, got, want)
		}
	}
}

package main

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"millrace/bench/process"
	"millrace/test/checker"
)

// TestKilled is the short form: two deaths, an engine each. Readers of what is not committed must be caught.
func TestKilled(t *testing.T) {
	bin, err := process.Build(t.Context(), t.TempDir(), "mutants")
	if err != nil {
		t.Fatal(err)
	}
	o := options{rounds: 2, io: "both", bin: bin, seed: rand.Uint64N(1e9), dir: t.TempDir()}
	t.Logf("seed %d", o.seed)
	found, err := execute(t.Context(), o)
	if err != nil || len(found) > 0 {
		t.Fatalf("%v\n%s", err, strings.Join(found, "\n"))
	}
	o.rounds, o.uncommitted = 1, true
	found, err = execute(t.Context(), o)
	if err != nil || !strings.Contains(strings.Join(found, "\n"), "aborted, visible") {
		t.Fatalf("readers of everything see nothing wrong: %v\n%s", err, strings.Join(found, "\n"))
	}
	if left, _ := os.ReadDir(o.dir); len(left) > 0 {
		t.Error("something is left of it:", left)
	}
}

// TestJudge has logs that are wrong in one way each.
func TestJudge(t *testing.T) {
	place := checker.Place{Topic: "t"}
	b := newBook()
	var good logs
	add := func(l logs, list ...posting) logs {
		out := logs{place: append([]entry(nil), l[place]...)}
		for _, p := range list {
			out[place] = append(out[place], entry{int64(len(out[place])), string(p.encode())})
		}
		return out
	}
	one := b.begin(1, 3, rand.IntN)
	b.end(one[0].name, committed)
	maybe := b.begin(1, 2, rand.IntN)
	b.end(maybe[0].name, unknown)
	never := b.begin(2, 2, rand.IntN)
	good = add(good, one...)
	for _, c := range []struct {
		want string
		logs logs
	}{
		{"", good},
		{"", add(good, maybe...)},
		{"lost", add(nil)},
		{"torn", add(nil, one[1:]...)},
		{"torn", add(good, maybe[0])},
		{"doubled", add(good, one[0])},
		{"doubled", add(good, one...)},
		{"aborted, visible", add(good, never...)},
		{"phantom", add(good, posting{name: name{7, 7}})},
	} {
		var f findings
		b.judge(c.logs, &f)
		if got := strings.Join(f.list, ", "); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	said := func(words ...string) logs {
		l := logs{}
		for i, w := range words {
			l[place] = append(l[place], entry{int64(i), w})
		}
		return l
	}
	for _, c := range []struct {
		want string
		logs logs
	}{
		{"", said("t/0@0", "t/0@2", "t/0@1")},
		{"unanswered", said("t/0@0", "t/0@1")},
		{"answered again", said("t/0@0", "t/0@1", "t/0@2", "t/0@0")},
		{"answer to nothing", said("t/0@0", "t/0@1", "t/0@2", "t/0@3")},
	} {
		var f findings
		judgeAnswers(good, c.logs, &f)
		if got := strings.Join(f.list, ", "); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	var f findings
	if judgeFollower(good, add(nil, one[:2]...), &f); len(f.list) != 1 {
		t.Error("a reader that was given less is not found")
	}
}

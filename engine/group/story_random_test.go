package group

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
)

var stories = flag.Uint64("stories", 1500, "seeds of TestRandomStories")

// anyLine is a command of the stories that no client in its senses need have sent.
func anyLine(r *rand.Rand) string {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	who := pick("a", "b", "c", "d")
	as := who + pick("", "", " instance=i"+who, " instance=i"+who, " instance=ia")
	switch r.IntN(14) {
	case 0, 1, 2, 3:
		return "join " + as + pick("", " v=3", " id=-") +
			pick("", "", " protocols=range,sticky", " protocols=sticky", " protocols=sticky,range") +
			pick("", " session=60000 rebalance=10000")
	case 4, 5:
		return "sync " + as + pick("", " assign=a:@t0,b:@t1,c:@t2,d:@t3")
	case 6:
		return pick("beat ", "leave ") + as
	case 7:
		return "hb " + pick("x", "y") + pick("", " leave", " join", " join instance=ia")
	case 8:
		return pick("commit at=t-0:5", "commit at=u-1:6", "commit "+who+" at=t-0:7", "delete", "delete",
			"forget at=t-0")
	case 9:
		return "hold"
	case 10:
		return pick("fail", "fail first", "fail first", "durable", "durable", "restart")
	}
	return "tick " + pick("1s", "3s", "6s", "11s")
}

// TestRandomStories has members with other protocols, twins, other kinds of groups and deletions meet batches that are
// slow or fail. Beside what every story checks: all is answered in the end, and type and offsets are those of the log.
func TestRandomStories(t *testing.T) {
	var told []string
	defer func() {
		if failed := recover(); failed != nil || t.Failed() {
			t.Errorf("%v after\n%s", failed, strings.Join(told, "\n"))
		}
	}()
	for seed := range *stories {
		r, s := rand.New(rand.NewPCG(seed, 3)), newStage(t, Defaults())
		told = told[:0]
		run := func(lines ...string) (last string) {
			told = append(told, lines...)
			s.run(lines...)
			return strings.Join(s.lines[max(len(s.lines)-1, 0):], "")
		}
		kind := func() string {
			if _, g, _ := s.c.find("g"); g != nil && g.other != nil {
				return " (a consumer group)"
			}
			return ""
		}
		run("set timeout=5s")
		for range 5 + r.IntN(60) {
			run(anyLine(r))
		}
		had := run("durable", "tick 20m", "offsets") + kind()
		for _, what := range s.names {
			t.Fatalf("seed %d: %s was never answered", seed, what)
		}
		if now := run("restart", "offsets") + kind(); now != had {
			t.Fatalf("seed %d: %s; in the log: %s", seed, had, now)
		}
	}
}

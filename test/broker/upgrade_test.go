package broker

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var older = flag.String("older", "", "an older millrace: makes the directory that TestDirectoryOfAnOlderBuild opens")

// olderDir is a data directory as an older build left it at a kill -9, and what it had served.
const olderDir = "testdata/older.tar.gz"

var olderTopics = map[string]int32{"plain": 3, "moved": 4, "cut": 1}

func serveTo(t *testing.T, p *Process) served {
	s := servedBy(t, p.Addr, olderTopics)
	s.Table = map[string]string{}
	for _, line := range servedBy(t, p.Addr, map[string]int32{"compacted": 1}).Lines {
		var at string
		var offset, millis int64
		var key, value string
		if _, err := fmt.Sscanf(line, "%s %d %d %q %s", &at, &offset, &millis, &key, &value); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		s.Table[key] = max(s.Table[key], fmt.Sprintf("%08d %s", offset, value))
	}
	return s
}

// TestMakeOlderDirectory makes the directory anew, with -older=PROGRAM.
func TestMakeOlderDirectory(t *testing.T) {
	if *older == "" {
		return
	}
	Use(*older)
	p := Start(t, "", "--cores", "2", "--set", "journal.count=2", "--set", "log.cleaner.backoff.ms=100",
		"--set", "journal.max.bytes=67108864")
	c := newCluster(t, p.Addr)
	for name, n := range olderTopics {
		createTopic(t, c.cl, name, n, map[string]string{"retention.ms": "-1", "internal.segment.bytes": "100000"})
	}
	createTopic(t, c.cl, "compacted", 1, map[string]string{"cleanup.policy": "compact",
		"internal.segment.bytes": "30000", "min.cleanable.dirty.ratio": "0.01"})
	for _, name := range []string{"gone", "again"} {
		createTopic(t, c.cl, name, 2, nil)
		c.produce(name, 1, 500, 300)
		deleteTopic(t, c.cl, name)
	}
	createTopic(t, c.cl, "again", 1, map[string]string{"retention.ms": "-1"})
	m := &mover{t: t, p: p}
	for round := range 4 {
		for part := range int32(3) {
			c.produce("plain", part, 300, 900)
		}
		for part := range int32(4) {
			c.produce("moved", part, 200, 700)
			await(t, "move", func() bool { return m.moveTo("moved", int(part), (round+int(part))%2) })
		}
		c.produce("cut", 0, 300, 500)
		c.produce("compacted", 0, 700, 200)
		c.commit("one", int64(round))
		c.commit("two", int64(100*round))
	}
	await(t, "compaction", func() bool { return p.metric(t, "millrace_cleaner_runs_total") >= 2 })
	c.deleteRecords("cut", 0, 777)
	c.produce("compacted", 0, 100, 200)
	want := serveTo(t, p)
	p.Kill()
	text, err := json.Marshal(want)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(p.Dir, "served.json"), text, 0o644))
	out, err := exec.Command("tar", "-C", p.Dir, "--sort=name", "-czf", olderDir, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// TestDirectoryOfAnOlderBuild opens what an older build left with compacted and moved logs, deleted
// topics, a new start and a kill -9: every record and every commit is there, also after further lives.
func TestDirectoryOfAnOlderBuild(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-C", dir, "-xzf", olderDir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	text, err := os.ReadFile(filepath.Join(dir, "served.json"))
	must(t, err)
	var want served
	must(t, json.Unmarshal(text, &want))
	for _, cores := range []string{"2", "2", "1"} { // killed, stopped, with another number of cores
		p := Start(t, dir, "--cores", cores, "--set", "offsets.retention.minutes=2147483647")
		serveTo(t, p).same(t, want, cores+" cores")
		if strings.Contains(p.Log(), "level=ERROR") {
			t.Error(p.Log())
		}
		if cores == "2" {
			p.Stop(t)
		}
	}
}

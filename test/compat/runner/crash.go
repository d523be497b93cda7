package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/process"
)

// crashes are the ways in which Kafka Streams counts and joins while its instances and the broker are killed.
var crashes = []struct{ guarantee, protocol string }{
	{"at_least_once", "classic"},
	{"exactly_once_v2", "classic"},
	{"at_least_once", "streams"},
	{"exactly_once_v2", "streams"},
}

// streamsCrashes runs two instances of streams/Application.java in processes of their own. One is killed, then
// the broker, then the other; the first starts again without its state. Records are written all the time.
func (c *campaign) streamsCrashes(ctx context.Context) {
	classes := filepath.Join(c.tools.cache, "application")
	if err := run(ctx, ".", "javac", "-cp", c.tools.streams+"/*:"+c.tools.jars.Classpath(), "-d", classes,
		filepath.Join(c.tools.repo, "test/compat/streams/Application.java")); err != nil {
		c.verdict("streams-crash", "javac", err, 0)
		return
	}
	for _, way := range crashes {
		t := &tally{c: c, way: way.guarantee + " " + way.protocol, protocol: way.protocol}
		t.want, t.got = map[string]int{}, map[string][]int{}
		t.prefix = fmt.Sprintf("%scrash-%s-%s", c.stamp, way.protocol, way.guarantee)
		t.join, t.states = newJoin(t.prefix), filepath.Join(filepath.Dir(c.fixture), t.prefix)
		t.instance = func(name string) (*process.Process, error) {
			cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-Xmx256m", c.tools.jars.Logging(),
				"-cp", classes+":"+c.tools.streams+"/*:"+c.tools.jars.Classpath(), "Application",
				c.broker.addr, t.prefix, filepath.Join(t.states, name), way.guarantee, way.protocol)
			return process.Start(cmd, filepath.Join(c.logs, t.prefix+"-"+name+".log"))
		}
		_ = c.judge("streams-crash", t.way, func() error { return t.story(ctx) })
	}
}

// tally is what was written and what came out.
type tally struct {
	c        *campaign
	way      string
	protocol string
	prefix   string
	states   string // directory of the instances' state directories
	join     *join
	instance func(name string) (*process.Process, error)
	client   *kgo.Client
	lock     sync.Mutex
	want     map[string]int   // word → times that it was written
	got      map[string][]int // word → the counts that came out, in their order
	seen     int              // of these
}

func (t *tally) story(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Minute)
	defer cancel()
	topics := map[string]int32{t.prefix + ".lines": 4, t.prefix + ".counts": 4,
		t.prefix + ".left": 2, t.prefix + ".right": 2, t.prefix + ".pairs": 2}
	if err := createTopics(ctx, t.c.broker.addr, topics); err != nil {
		return err
	}
	t.client, err = kgo.NewClient(kgo.SeedBrokers(t.c.broker.addr),
		kgo.ConsumeTopics(t.prefix+".counts", t.prefix+".pairs"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordDeliveryTimeout(2*time.Minute))
	if err != nil {
		return err
	}
	defer t.client.Close()
	written := make(chan error, 1)
	writing, stop := context.WithCancel(ctx)
	defer stop()
	go func() { written <- t.write(writing) }()

	running := map[string]*process.Process{}
	defer func() {
		for _, p := range running {
			p.Kill()
		}
	}()
	start := func(name string) func() (err error) {
		return func() (err error) { running[name], err = t.instance(name); return err }
	}
	for _, step := range []func() error{
		start("one"), start("two"), t.more(ctx, 2000), t.joined(ctx, 500), t.typed(ctx),
		func() error { running["one"].Kill(); return nil }, t.more(ctx, 4000),
		t.restart(ctx), t.more(ctx, 4000),
		func() error { running["two"].Kill(); return os.RemoveAll(t.states) },
		start("one"), func() error { return restored(ctx, running["one"]) }, t.more(ctx, 4000),
		func() error { stop(); return <-written },
		func() error { return t.await(ctx, t.complete) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if p := running["one"]; !p.Alive() {
		return fmt.Errorf("the instance has ended: %s", p.LastWords())
	}
	return t.judge()
}

// restored waits until an instance says that it has read all its stores back from their changelogs.
func restored(ctx context.Context, p *process.Process) error {
	for _, store := range []string{"words", "pairs-this-join-store", "pairs-other-join-store"} {
		said := regexp.MustCompile(`restored [1-9]\d* records of ` + store)
		if _, err := p.Await(ctx, said, 100*time.Second); err != nil {
			return fmt.Errorf("the store %s is not restored: %w", store, err)
		}
	}
	return nil
}

// typed asserts that the group is of the protocol's type.
func (t *tally) typed(ctx context.Context) func() error {
	return func() error {
		resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, t.client)
		for try := 0; err != nil && t.c.broker.rolls() && try < 20; try++ { // all are asked, one may be restarting
			time.Sleep(250 * time.Millisecond)
			resp, err = kmsg.NewPtrListGroupsRequest().RequestWith(ctx, t.client)
		}
		if err != nil {
			return err
		}
		for _, g := range resp.Groups {
			if g.Group == t.prefix+"-counter" && strings.EqualFold(g.GroupType, t.protocol) {
				return nil
			}
		}
		return fmt.Errorf("the application has no group of type %s", t.protocol)
	}
}

// restart kills the broker and starts it again.
func (t *tally) restart(ctx context.Context) func() error {
	return func() error {
		if t.c.broker.launch == nil {
			return nil // it is somebody else's
		}
		t.c.broker.run.Kill()
		return t.c.broker.start(ctx)
	}
}

// write sends lines until it is stopped. Each is written once, whatever happens to the broker.
func (t *tally) write(ctx context.Context) error {
	r, failed := rand.New(rand.NewPCG(7, 7)), make(chan error, 1)
	for i := 0; ctx.Err() == nil; i++ {
		words := make([]string, 8)
		t.lock.Lock()
		for j := range words {
			words[j] = fmt.Sprint("word", r.IntN(300)*r.IntN(300)%311)
			t.want[words[j]]++
		}
		t.lock.Unlock()
		line := kgo.KeyStringRecord(fmt.Sprint(i), strings.Join(words, " "))
		line.Topic = t.prefix + ".lines"
		for _, record := range append(t.join.next(), line) {
			t.client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
				if err != nil {
					select {
					case failed <- err:
					default:
					}
				}
			})
		}
		time.Sleep(5 * time.Millisecond)
	}
	if err := t.client.Flush(context.Background()); err != nil {
		return err
	}
	select {
	case err := <-failed:
		return fmt.Errorf("write: %w", err)
	default:
		return nil
	}
}

// more waits until so many counts more have come out.
func (t *tally) more(ctx context.Context, n int) func() error {
	return func() error {
		end := t.seen + n
		return t.await(ctx, func() string {
			if t.seen < end {
				return fmt.Sprintf("%d of %d counts have come out", t.seen, end)
			}
			return ""
		})
	}
}

// joined waits until so many pairs have come out. Counts may all be of one instance, while the other has the join and
// is still starting: its stores would have nothing to restore.
func (t *tally) joined(ctx context.Context, n int) func() error {
	return func() error {
		return t.await(ctx, func() string {
			if len(t.join.got) < n {
				return fmt.Sprintf("%d of %d pairs have come out", len(t.join.got), n)
			}
			return ""
		})
	}
}

// await reads until open says nothing.
func (t *tally) await(ctx context.Context, open func() string) error {
	limit, cancel := context.WithTimeout(ctx, 100*time.Second)
	defer cancel()
	for why := open(); why != ""; why = open() {
		if limit.Err() != nil {
			return fmt.Errorf("after 100 s %s", why)
		}
		poll, stop := context.WithTimeout(limit, time.Second)
		t.client.PollFetches(poll).EachRecord(func(r *kgo.Record) {
			if r.Topic == t.prefix+".pairs" {
				t.join.got[string(r.Value)]++
				return
			}
			n, _ := strconv.Atoi(string(r.Value))
			t.got[string(r.Key)] = append(t.got[string(r.Key)], n)
			t.seen++
		})
		stop()
	}
	return nil
}

// complete says what has not come out yet.
func (t *tally) complete() string {
	open, example := 0, ""
	for word, n := range t.want {
		if all := t.got[word]; len(all) == 0 || all[len(all)-1] < n {
			open++
			example = fmt.Sprintf("%s: %v of %d", word, all[max(0, len(all)-1):], n)
		}
	}
	if open == 0 {
		return t.join.missing()
	}
	return fmt.Sprintf("%d of %d words are not counted (%s)", open, len(t.want), example)
}

// judge compares all that came out. Exactly once: each word is counted up, 1 by 1. At least once: words may
// be counted again, never too seldom.
func (t *tally) judge() error {
	once := strings.HasPrefix(t.way, "exactly_once")
	if err := t.join.judge(once); err != nil || !once {
		return err // that none is lost, complete has said
	}
	for word, all := range t.got {
		if len(all) != t.want[word] {
			return fmt.Errorf("%s was written %d times, and counted %d times", word, t.want[word], len(all))
		}
		for i, n := range all {
			if n != i+1 {
				return fmt.Errorf("%s was counted %d after %v", word, n, all[max(0, i-3):i])
			}
		}
	}
	return nil
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/bench/workspace"
	"millrace/engine"
	"millrace/test/checker"
	"millrace/test/traffic"
)

// accounts is where amounts move.
var accounts = traffic.Topic{Name: "accounts", Partitions: 6}

// trial is one run.
type trial struct {
	options
	addr   string
	book   *book
	rng    *rand.Rand
	start  func(ctx context.Context, round int) (*process.Process, error)
	points []string      // at which it dies, in turn; "": at any moment
	slack  time.Duration // for a broker that looks at timeouts only now and then, and takes its time to start

	mu     sync.Mutex
	found  []string
	run    *process.Process
	lived  time.Duration // how long the broker was up, in former lives
	upFrom time.Time     // zero: it is down
}

func (t *trial) finding(format string, a ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.found = append(t.found, fmt.Sprintf(format, a...))
}

// up is how long the broker has been there, in all lives.
func (t *trial) up() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.upFrom.IsZero() {
		return t.lived
	}
	return t.lived + time.Since(t.upFrom)
}

// execute returns what was found.
func execute(ctx context.Context, o options) ([]string, error) {
	scratch, err := os.MkdirTemp(o.dir, "millrace-txn")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	t := &trial{options: o, book: newBook(), rng: rand.New(rand.NewPCG(o.seed, 0)),
		addr: fmt.Sprintf("127.0.0.1:%d", process.FreePort())}
	if err := t.choose(ctx, scratch); err != nil {
		return nil, err
	}
	defer func() { t.run.Kill() }()
	if err := t.live(ctx, 0); err != nil {
		return nil, err
	}
	admin := traffic.Dial(t.addr)
	err = traffic.Create(ctx, admin, accounts, crowds[0].answers, crowds[1].answers)
	admin.Close()
	if err == nil {
		err = t.rest(ctx)
	}
	return t.found, err
}

// choose says how the broker is started.
func (t *trial) choose(ctx context.Context, scratch string) (err error) {
	if t.broker == "kafka" {
		w, err := workspace.New()
		if err != nil {
			return err
		}
		defer w.Remove()
		jars, err := kafka.Fetch(ctx, filepath.Join(w.Cache, "compat"))
		t.points, t.slack = []string{""}, 5*time.Second
		var port int
		_, _ = fmt.Sscanf(t.addr, "127.0.0.1:%d", &port)
		t.start = func(ctx context.Context, _ int) (*process.Process, error) {
			b, err := jars.Start(ctx, kafka.Options{Dir: scratch, Port: port, Heap: "700m"})
			if err != nil {
				return nil, err
			}
			return b.Process, nil
		}
		return err
	}
	if t.mutant != "" {
		if err := os.Setenv("MILLRACE_MUTANT", t.mutant); err != nil {
			return err
		}
	}
	if t.bin == "" {
		t.bin, err = process.Build(ctx, scratch, "mutants")
	}
	t.points = append(engine.Failpoints(), "", "", "") // 23 in all: each meets both engines, and all counts of cores
	t.start = func(ctx context.Context, round int) (*process.Process, error) {
		io := t.io
		if io == "both" {
			io = []string{"uring", "epoll"}[round%2]
		}
		if err := os.Setenv("MILLRACE_FAILPOINT", t.point(round)); err != nil {
			return nil, err
		}
		b, err := process.Serve(ctx, t.bin, filepath.Join(scratch, "data"), "", time.Minute,
			"--listen", t.addr, "--io", io,
			"--cores", fmt.Sprint(1+round%3), "--set", "group.initial.rebalance.delay.ms=0",
			"--set", "transactional.id.expiration.ms=3000",
			"--set", "transaction.remove.expired.transaction.cleanup.interval.ms=200")
		return b.Process, err
	}
	return err
}

// live starts the broker.
func (t *trial) live(ctx context.Context, round int) error {
	run, err := t.start(ctx, round)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.run, t.upFrom = run, time.Now()
	return err
}

// point is the failpoint of a life.
func (t *trial) point(round int) string {
	return t.points[(t.seed+uint64(round))%uint64(len(t.points))]
}

// kill is kill -9: at once, or by the broker itself when it comes to its failpoint.
func (t *trial) kill(point string) error {
	if !t.run.Alive() {
		return errors.New("txn: the broker left by itself\n" + t.run.LastWords())
	}
	if point != "" {
		t.run.Signal(syscall.SIGUSR2)
		_, err := t.run.Wait(2 * time.Minute)
		if err != nil || !strings.Contains(t.run.Log(), "killed at the failpoint "+point) {
			return fmt.Errorf("txn: the broker did not die at %s\n%s", point, t.run.LastWords())
		}
	}
	t.run.Kill()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lived, t.upFrom = t.lived+time.Since(t.upFrom), time.Time{}
	return nil
}

// rest has everybody at work while the broker dies again and again, and then judges.
func (t *trial) rest(ctx context.Context) error {
	places := traffic.Places(accounts)
	reader := t.follow(places)
	defer reader.cl.Close()
	writing, stop := context.WithCancel(ctx)
	answering, last := context.WithCancel(ctx)
	defer last()
	var writers, others sync.WaitGroup
	for i := range 5 {
		m := &mover{trial: t, id: i, rng: rand.New(rand.NewPCG(t.seed, uint64(i+1))), places: places}
		if m.leaves = 200; i == 4 {
			m.leaves = 5 // so that there are always ids that are new, fenced, timed out and expired
		}
		if i%2 == 1 {
			m.opts = []kgo.Opt{before4()}
		}
		writers.Go(func() { m.run(writing) })
	}
	for i := range 2 {
		m := &meddler{trial: t, id: 10 + i, places: places, newer: i == 0}
		m.rng = rand.New(rand.NewPCG(t.seed, uint64(m.id)))
		writers.Go(func() { m.run(writing) })
	}
	for _, c := range crowds {
		others.Go(func() { t.member(answering, c, 0) })
		others.Go(func() { t.member(answering, c, 1, before4()) })
	}
	watched := traffic.Places(accounts, crowds[0].answers, crowds[1].answers)
	others.Go(func() { t.watch(answering, watched) })
	err := t.deaths(ctx)
	stop()
	writers.Wait()
	if err == nil {
		err = t.judge(ctx, places, reader, func() { last(); others.Wait() })
	}
	last()
	others.Wait()
	return err
}

// deaths kills the broker, each time after more was committed.
func (t *trial) deaths(ctx context.Context) error {
	for round := 1; round <= t.rounds; round++ {
		before := t.book.commits()
		err := traffic.WaitFor(ctx, time.Minute, "transactions are committed",
			func() bool { return t.book.commits() > before+20 })
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Duration(t.rng.IntN(1000)) * time.Millisecond):
		}
		point := t.point(round - 1)
		if err := t.kill(point); err != nil {
			return err
		}
		if err := t.live(ctx, round); err != nil {
			return err
		}
		if t.verbose {
			fmt.Printf("round %d: killed at %s; %d transactions were committed\n", round, cmp.Or(point, "any moment"),
				t.book.commits())
		}
	}
	return nil
}

// judge waits until nothing is open and everything is answered, and reads all.
func (t *trial) judge(ctx context.Context, places []checker.Place, reader *follower, quiet func()) error {
	cl := traffic.Dial(t.addr)
	defer cl.Close()
	var ends map[checker.Place]int64
	err := traffic.WaitFor(ctx, timeout+grace+t.slack, "no transaction is open", func() bool {
		highs, err := t.ends(ctx, cl, places, 0)
		stables, bad := t.ends(ctx, cl, places, 1)
		ends = highs
		return err == nil && bad == nil && reached(stables, highs)
	})
	if err != nil {
		return err
	}
	followed, err := reader.finish(ends)
	if err != nil {
		return err
	}
	all, err := t.follow(places).finish(ends)
	if err != nil {
		return err
	}
	var f findings
	t.book.judge(all, &f)
	judgeFollower(all, followed, &f)
	if len(f.list) == 0 { // else there is no telling what should be answered
		for _, c := range crowds {
			if err := t.answered(ctx, cl, c, all.size()); err != nil {
				return err
			}
		}
		quiet() // what is missing now is missing for good
		for _, c := range crowds {
			replies, err := t.replies(ctx, cl, c)
			if err != nil {
				return err
			}
			judgeAnswers(all, replies, &f)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.found = append(t.found, f.list...)
	if t.verbose {
		fmt.Printf("%d transactions, %d committed\n", len(t.book.fates), t.book.ended)
	}
	return nil
}

// answered waits until a group has answered so many records, or does not get on.
func (t *trial) answered(ctx context.Context, cl *kgo.Client, c crowd, want int) error {
	_ = traffic.WaitFor(ctx, 2*time.Minute, "every record is answered", func() bool {
		replies, err := t.replies(ctx, cl, c)
		return err == nil && replies.size() >= want
	})
	return ctx.Err()
}

// replies are what a group wrote.
func (t *trial) replies(ctx context.Context, cl *kgo.Client, c crowd) (logs, error) {
	places := traffic.Places(c.answers)
	ends, err := t.ends(ctx, cl, places, 1)
	if err != nil {
		return nil, err
	}
	return t.follow(places).finish(ends)
}

func (l logs) size() (n int) {
	for _, entries := range l {
		n += len(entries)
	}
	return n
}

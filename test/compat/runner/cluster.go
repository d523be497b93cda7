package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"millrace/bench/brokers"
	"millrace/bench/process"
)

// rollEach is the pause between two restarts: shorter than a client's suite.
const rollEach = 5 * time.Second

// rolling is three brokers that are restarted one after the other for as long as suites run. Where a case kills or
// stops "the broker", the next of them is killed.
type rolling struct {
	*brokers.Cluster
	door net.Listener // the one address to bootstrap from
	lull net.Listener // see hold
	away atomic.Int32 // the node that is being restarted

	mu       sync.Mutex
	restarts int
	ended    bool
	err      error
}

// threeBrokers are Millrace's or, as the oracle for what clients get over, Kafka's. Unless aided, the suites do not
// learn that there are restarts.
func threeBrokers(t *tools, work string, apache, aided bool) *broker {
	r := &rolling{Cluster: &brokers.Cluster{Program: filepath.Join(t.repo, "bin/millrace"), Dir: work,
		Settings: map[string]string{"min.insync.replicas": "2", "log.cleaner.backoff.ms": "1000",
			"group.initial.rebalance.delay.ms": "0"}}}
	maps.Copy(r.Settings, soon)
	r.Add(brokers.Founders).Nodes[1].Args = []string{"--io", "epoll"}
	b := &broker{what: "three brokers of millrace, restarted in turn", logDir: filepath.Join(r.Nodes[0].Data, "log"),
		addr: fmt.Sprint("127.0.0.1:", process.FreePort()), end: r.end, aided: aided, restarting: &r.mu}
	if apache {
		b.what, b.logDir = "three of Apache Kafka, restarted in turn", filepath.Join(r.Nodes[0].Data, "data")
		// Kafka makes no topic of three replicas while one broker is away, and then there is nothing left to try.
		r.Settings["default.replication.factor"], r.Settings["min.insync.replicas"] = "2", "1"
	}
	b.launch = func(ctx context.Context) (_ *process.Process, err error) {
		if r.door != nil {
			return nil, r.restart(ctx, true)
		}
		if apache {
			r.Kafka = t.oracle // installed by now
		}
		if r.door, err = net.Listen("tcp", b.addr); err != nil {
			return nil, err
		}
		if r.lull, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, errors.Join(err, r.door.Close())
		}
		if aided {
			_ = os.Setenv("ROLLING", r.lull.Addr().String()) // for the suites
		}
		if r.err = r.Start(ctx); r.err != nil {
			return nil, r.end()
		}
		go r.admit()
		go r.hold()
		go func() {
			for r.restart(ctx, false) == nil {
				time.Sleep(rollEach)
			}
		}()
		return nil, nil
	}
	return b
}

func (r *rolling) restart(ctx context.Context, kill bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended || r.err != nil {
		return cmp.Or(r.err, net.ErrClosed)
	}
	if r.err = r.Whole(ctx); r.err != nil { // one that has died is not just started again
		return r.err
	}
	n := r.Nodes[r.restarts%len(r.Nodes)]
	r.away.Store(n.ID)
	defer r.away.Store(0)
	if r.restarts++; kill {
		n.Kill()
		r.err = r.Start(ctx)
	} else {
		r.err = r.Restart(ctx, n)
	}
	r.err = cmp.Or(r.err, n.Prefer())
	return r.err
}

// hold sends a byte to who connects, and restarts nothing until that one hangs up. It is for admin clients that do
// not try everything twice: they fail when a broker is away, Kafka's too.
func (r *rolling) hold() {
	for suite, err := r.lull.Accept(); err == nil; suite, err = r.lull.Accept() {
		r.mu.Lock()
		_, _ = suite.Write([]byte{0})
		_, _ = io.Copy(io.Discard, suite)
		r.mu.Unlock()
		suite.Close()
	}
}

// admit passes connections on to the first broker that takes them and is not being restarted, as a load balancer does.
func (r *rolling) admit() {
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	for client, err := r.door.Accept(); err == nil; client, err = r.door.Accept() {
		for _, n := range r.Nodes {
			if n.ID == r.away.Load() {
				continue
			}
			var server net.Conn
			if server, err = net.Dial("tcp", n.Addr); err == nil {
				go pass(server, client)
				go pass(client, server)
				break
			}
		}
		if err != nil {
			client.Close()
		}
	}
}

func (r *rolling) end() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		r.ended = true
		fmt.Printf("%d restarts\n", r.restarts)
		r.err = errors.Join(r.err, r.door.Close(), r.lull.Close(), r.Stop())
	}
	return r.err
}

func (b *broker) rolls() bool { return b.end != nil }

// holdRestarts has none begin until resume is called, if clients are aided.
func (b *broker) holdRestarts() (resume func()) {
	if !b.aided {
		return func() {}
	}
	b.restarting.Lock()
	return b.restarting.Unlock
}

// ofThree is a step as it reads with three brokers. With one, what it expects stays exact.
func (s *step) ofThree() *step {
	r := strings.NewReplacer("--replication-factor 1", "--replication-factor 3",
		"ReplicationFactor: 1", "ReplicationFactor: 3", "min.insync.replicas=1", "min.insync.replicas=2",
		`Leader: 1\s+Replicas: 1\s+Isr: 1`, `Leader: [1-3]\s+Replicas: [1-3],[1-3],[1-3]\s+Isr: [1-3]`,
		`@topic-id\s+1\s`, `@topic-id\s+[1-3]\s`, `^1\s+@topic-id`, `^[1-3]\s+@topic-id`)
	three := *s
	three.args, three.want = r.Replace(s.args), nil
	for _, w := range s.want {
		three.want = append(three.want, r.Replace(w))
	}
	return &three
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// flow is one client's program that consumes, transforms and produces in transactions, and what it has done.
//
// The program gets BOOTSTRAP, IN, OUT, GROUP and TXN (its transactional id) by environment. Told "run", it
// says READY when it may begin. Each transaction has up to 20 records of IN, with an exclamation mark in
// OUT, and the group's offsets; before its end the program says "OPEN number" and is told to commit or to
// abort. It says COMMITTED, ABORTED (and reads the same again), or FENCED, and ends. Told "read", it says
// "GOT partition value" of every committed record of OUT. When there is nothing for a second it says IDLE and
// is told to go on or to quit.
type flow struct {
	client    string
	command   func(*tools) *exec.Cmd
	givesUp   bool             // where no broker is reached for a moment: it may be started again
	frail     func(error) bool // says that an error is the client's own way to fail when brokers restart
	in, out   string
	now       *dialogue // the instance at work
	pending   int       // records of the transaction that is open
	committed int       // records of transactions that it says it has committed
	failed    bool
}

// transformers are the clients that have transactions.
func transformers() []*flow {
	java := func(protocol string) func(*tools) *exec.Cmd {
		return func(t *tools) *exec.Cmd {
			cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m", t.jars.Logging(),
				"-cp", t.transform+":"+t.jars.Classpath(), "Transform")
			cmd.Env = []string{"PROTOCOL=" + protocol}
			return cmd
		}
	}
	return []*flow{
		{client: "java-client", command: java("classic")},
		{client: "java-client, KIP-848", command: java("consumer"), frail: racesWithMetadata},
		{client: "kafka-python", command: python("transform_kafka_python.py"),
			frail: func(err error) bool { return errors.Is(err, errSilent) }},
		{client: "confluent-kafka", command: python("transform_confluent.py")},
		{client: "aiokafka", command: python("transform_aio.py")},
		{client: "kafkajs", command: func(t *tools) *exec.Cmd {
			cmd := exec.Command("node", filepath.Join(t.repo, "test/compat/node/transform.js"))
			cmd.Env = []string{"NODE_PATH=" + filepath.Join(t.node, "node_modules")}
			return cmd
		}, givesUp: true, frail: func(err error) bool { return errors.Is(err, errGone) }},
		{client: "franz-go", command: goclient("transform"), givesUp: true},
	}
}

// racesWithMetadata is about the Java consumer of KIP-848, whose poll throws if its other thread hears of a new leader
// between two of its looks at a partition (FetchCollector.fetchRecords).
func racesWithMetadata(err error) bool {
	return strings.Contains(err.Error(), "Cannot set a new position without a valid current position")
}

const (
	perPartition = 200              // committed records of the input
	patience     = 45 * time.Second // a member that was killed is missed after six seconds
)

// transform drives all clients through the same story at once, so that they wait for each other's
// sessions and restarts together.
func (c *campaign) transform(ctx context.Context) {
	in := c.stamp + "transform.in"
	flows := transformers()
	topics := map[string]int32{in: partitions}
	for i, f := range flows {
		f.in, f.out = in, fmt.Sprintf("%stransform.out-%d", c.stamp, i)
		topics[f.out] = partitions
	}
	if err := createTopics(ctx, c.broker.addr, topics); err != nil {
		c.verdict("transactions", "topics", err, 0)
		return
	}
	if c.judge("transactions", "franz-go commits and aborts the input", func() error {
		return writeCommitted(ctx, c.broker.addr, in, 0, perPartition)
	}) != nil {
		return
	}
	defer func() {
		for _, f := range flows {
			f.now.kill()
		}
	}()
	for _, s := range []struct {
		name  string
		do    func(context.Context, *flow) error
		after func(context.Context, []*flow) error // once all clients are there
	}{
		{"commits, aborts, and is killed in a transaction", c.begin, nil},
		{"a new instance takes over", c.takeOver, c.crash},
		{"its open transaction outlives kill -9 of the broker", c.outlive, nil},
		{"a second instance fences it", c.fence, c.crashInCommit},
		{"commits while the broker is killed", c.endedInCrash, nil},
		{"transforms the rest", c.finish, nil},
		{"reads what is committed, once", c.readBack, nil},
		{"franz-go reads the same", c.compareTransformed, nil},
	} {
		var all sync.WaitGroup
		for _, f := range flows {
			if !f.failed {
				all.Go(func() {
					step := func() error { return c.supervised(ctx, f, s.do) }
					f.failed = c.judge("txn "+f.client, s.name, step) != nil
				})
			}
		}
		all.Wait()
		if s.after != nil && c.judge("transactions", "the broker is killed and starts", func() error {
			return s.after(ctx, flows)
		}) != nil {
			return
		}
	}
}

// supervised is one step of the story. A program that has fallen over a restart is started again, as its supervisor
// would do; the verdict is still that of its readers.
func (c *campaign) supervised(ctx context.Context, f *flow, step func(context.Context, *flow) error) error {
	was := f.now.state()
	err := step(ctx, f)
	for try := 0; err != nil && c.broker.aided && f.frail != nil && f.frail(err) && try < 3; try++ {
		fmt.Printf("  %s is started again: %v\n", f.client, err)
		if err = c.revive(ctx, f, was); err == nil {
			err = step(ctx, f)
		}
	}
	return err
}

// revive replaces a program by one in that state. Only readers can tell what has become of its last transaction.
func (c *campaign) revive(ctx context.Context, f *flow, to programState) (err error) {
	f.now.kill()
	if err := c.instance(f); err != nil {
		return err
	}
	if f.committed, err = c.readable(ctx, f); err != nil {
		return err
	}
	switch to {
	case absent:
		f.now.kill()
	case asking, ending:
		if err = f.open(); to == ending {
			f.now.say("commit")
		}
	}
	return err
}

// begin leaves a transaction open that nobody will end.
func (c *campaign) begin(ctx context.Context, f *flow) error {
	if err := c.instance(f); err != nil {
		return err
	}
	for _, end := range []string{"commit", "abort", "commit"} {
		if err := f.end(end); err != nil {
			return err
		}
	}
	if err := f.open(); err != nil {
		return err
	}
	f.now.kill()
	return c.visible(ctx, f)
}

func (c *campaign) takeOver(ctx context.Context, f *flow) error {
	if err := c.instance(f); err != nil {
		return err
	}
	if err := f.open(); err != nil {
		return err
	}
	return c.visible(ctx, f)
}

func (c *campaign) outlive(ctx context.Context, f *flow) error {
	if err := c.visible(ctx, f); err != nil {
		return err
	}
	f.now.say("commit")
	return f.ended()
}

// fence starts an instance with the same transactional id beside the one that has a transaction open.
func (c *campaign) fence(_ context.Context, f *flow) error {
	if err := f.open(); err != nil {
		return err
	}
	old := f.now
	defer old.kill()
	if err := c.instance(f); err != nil {
		return err
	}
	old.say("commit")
	if _, err := old.expect("FENCED"); err != nil {
		return err
	}
	if err := old.left(); err != nil {
		return err
	}
	return f.open()
}

// endedInCrash takes a client that gives up as it is: then only what readers see tells whether the
// transaction was committed.
func (c *campaign) endedInCrash(ctx context.Context, f *flow) error {
	err := f.ended()
	if !f.givesUp || !errors.Is(err, errGone) {
		return err
	}
	f.now.kill()
	if err := c.instance(f); err != nil {
		return err
	}
	f.committed, err = c.readable(ctx, f)
	return err
}

func (c *campaign) finish(_ context.Context, f *flow) error {
	for {
		word, err := f.now.expect("OPEN", "IDLE")
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(word, "OPEN"):
			f.opened(word)
			f.now.say("commit")
			err = f.ended()
		case f.committed >= partitions*perPartition:
			f.now.say("quit")
			return f.now.left()
		default:
			f.now.say("go")
		}
		if err != nil {
			return fmt.Errorf("after %d records: %w", f.committed, err)
		}
	}
}

// readBack lets the client read what it wrote.
func (c *campaign) readBack(_ context.Context, f *flow) error {
	if err := c.launch(f, "read"); err != nil {
		return err
	}
	got := map[int32][]string{}
	for n := 0; ; {
		word, err := f.now.expect("GOT", "IDLE")
		if err != nil {
			return fmt.Errorf("after %d records: %w", n, err)
		}
		var p int32
		var value string
		if _, err := fmt.Sscanf(word, "GOT %d %s", &p, &value); err == nil {
			got[p], n = append(got[p], value), n+1
			continue
		}
		if n >= partitions*perPartition {
			f.now.say("quit")
			return sameTransformed(got, perPartition, f.now.left())
		}
		f.now.say("go")
	}
}

func (c *campaign) compareTransformed(ctx context.Context, f *flow) error {
	got, err := readCommitted(ctx, c.broker.addr, f.out)
	if err := sameTransformed(got, perPartition, err); err != nil {
		return err
	}
	return wholeGroup(ctx, c.broker.addr, f.group(), f.in)
}

// sameTransformed compares what was read with the input: n records of each partition once, in their order.
func sameTransformed(got map[int32][]string, n int, err error) error {
	if err != nil {
		return err
	}
	for p := range int32(partitions) {
		for i := range max(n, len(got[p])) {
			want := fmt.Sprintf("%d-%d!", p, i)
			if i >= len(got[p]) || i >= n || got[p][i] != want {
				return fmt.Errorf("partition %d has %d records, want %d; from record %d on %q, want %s", p,
					len(got[p]), n, i, got[p][min(i, len(got[p])):min(i+3, len(got[p]))], want)
			}
		}
	}
	return nil
}

// visible compares how many records readers see with how many were committed.
func (c *campaign) visible(ctx context.Context, f *flow) error {
	n, err := c.readable(ctx, f)
	if err == nil && n != f.committed {
		err = fmt.Errorf("%d records can be read, %d were committed", n, f.committed)
	}
	return err
}

// readable is the number of records that are committed.
func (c *campaign) readable(ctx context.Context, f *flow) (n int, err error) {
	got, err := readCommitted(ctx, c.broker.addr, f.out)
	for _, values := range got {
		n += len(values)
	}
	return n, err
}

func (c *campaign) crash(ctx context.Context, _ []*flow) error {
	c.broker.run.Kill()
	if err := c.broker.start(ctx); err != nil {
		return err
	}
	return answers(ctx, c.broker.addr)
}

// crashInCommit kills the broker when all have asked for the end of a transaction.
func (c *campaign) crashInCommit(ctx context.Context, flows []*flow) error {
	for _, f := range flows {
		if !f.failed {
			f.now.say("commit")
		}
	}
	return c.crash(ctx, flows)
}

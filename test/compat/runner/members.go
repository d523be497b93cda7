package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/process"
)

// crew is one group whose members are three clients, each in a process of its own, that are rolled from the
// classic protocol to the consumer protocol and back while records come and the broker is killed.
//
// A member's program gets BOOTSTRAP, IN (a topic, or ^regex), GROUP, PROTOCOL, ASSIGNOR and INSTANCE (a static
// member's) by environment. It says "READ value" of every record, commits, and says "HAS topic-partition …" whenever
// that changes. A line or the end of its input has it leave. It repeats a commit that failed, and no other: that
// would hide one that was acknowledged and lost.
type crew struct {
	c        *campaign
	topic    string
	group    string
	in       string // what they subscribe to
	client   *kgo.Client
	running  map[string]hand
	named    bool   // they are static members
	assignor string // of classic members
	written  int
	all      []*process.Process // that ever ran
}

// hands are the programs, by client.
var hands = map[string]func(t *tools) *exec.Cmd{
	"java-client": func(t *tools) *exec.Cmd {
		return exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m", t.jars.Logging(),
			"-cp", t.member+":"+t.jars.Classpath(), "Member")
	},
	"confluent-kafka": python("member.py"),
	"franz-go":        func(t *tools) *exec.Cmd { return exec.Command(t.gosuite, "member") },
}

// order in which they are rolled.
var order = []string{"java-client", "confluent-kafka", "franz-go"}

// share is how many partitions each of them has when all are there.
const share = 2

func (c *campaign) members(ctx context.Context) {
	m := &crew{c: c, topic: c.stamp + "members.in", group: c.stamp + "members", running: map[string]hand{}}
	m.in = m.topic
	spread := kgo.RecordPartitioner(kgo.RoundRobinPartitioner())
	var err error
	if m.client, err = kgo.NewClient(kgo.SeedBrokers(c.broker.addr), spread); err == nil {
		err = createTopics(ctx, c.broker.addr, map[string]int32{m.topic: int32(share * len(order))})
	}
	if err != nil {
		c.verdict("members", "topics", err, 0)
		return
	}
	defer m.client.Close()
	defer m.end()
	first := "cooperative-sticky"
	if strings.Contains(c.broker.what, "Apache Kafka") { // 4.3 does not convert such a group while librdkafka leads it
		first = "range"
	}
	for _, s := range []struct {
		name string
		do   func(ctx context.Context) error
	}{
		{"three clients share a classic group", m.roll("classic", first)},
		{"one after the other takes the consumer protocol", m.roll("consumer", "range")},
		{"they go on after kill -9 of the broker", m.crash},
		{"static members come back to what they had", m.static},
		{"one after the other goes back to the classic protocol", m.roll("classic", "range")},
		{"what was committed is all there is", m.committed},
		{"static members of an eager group take the consumer protocol", m.roll("consumer", "range")},
		{"a regex finds topics that come later", m.regex},
	} {
		if c.judge("members", s.name, func() error { return s.do(ctx) }) != nil {
			return
		}
	}
}

// hand is a member's process, and what tells it to leave.
type hand struct {
	*process.Process
	in io.Closer
}

func (m *crew) start(client, protocol string) error {
	instance := ""
	if m.named {
		instance = "instance-" + client
	}
	cmd := hands[client](m.c.tools)
	cmd.Env = append(os.Environ(), "BOOTSTRAP="+m.c.broker.addr, "IN="+m.in, "GROUP="+m.group,
		"PROTOCOL="+protocol, "ASSIGNOR="+m.assignor, "INSTANCE="+instance, "FOREIGN=", "PREFIX=")
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	p, err := process.Start(cmd, filepath.Join(m.c.logs, fmt.Sprintf("member-%d-%s.log", len(m.all), client)))
	if err != nil {
		return err
	}
	m.running[client] = hand{p, in}
	m.all = append(m.all, p)
	return nil
}

func (m *crew) leave(client string) error {
	h := m.running[client]
	if h.Process == nil {
		return nil
	}
	delete(m.running, client)
	if b := m.c.broker; m.named && b.aided {
		// A client that is looking for its coordinator closes without a word, and its instance id stays taken until
		// its session ends (KIP-848). No client tells when it has found it.
		defer b.holdRestarts()()
		time.Sleep(rollEach / 2)
	}
	_ = h.in.Close()
	if code, err := h.Wait(30 * time.Second); err != nil || code != 0 {
		return fmt.Errorf("%s left with %d: %w: %s", client, code, err, h.LastWords())
	}
	return nil
}

func (m *crew) end() {
	for _, h := range m.running {
		h.Kill()
	}
}

// roll has one client after the other leave and come back with a protocol, while records are written.
func (m *crew) roll(protocol, assignor string) func(ctx context.Context) error {
	return func(ctx context.Context) error {
		m.assignor = assignor
		for _, client := range order {
			if err := m.leave(client); err != nil {
				return err
			}
			if err := m.start(client, protocol); err != nil {
				return err
			}
			if err := m.settle(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func (m *crew) crash(ctx context.Context) error {
	if m.c.broker.launch == nil {
		return nil // it is somebody else's
	}
	m.c.broker.run.Kill()
	if err := m.c.broker.start(ctx); err != nil {
		return err
	}
	return m.settle(ctx)
}

// static has a member come back under its instance's name: the others keep what they have.
func (m *crew) static(ctx context.Context) error {
	m.named = true
	for _, client := range order {
		if err := m.leave(client); err != nil {
			return err
		}
		if err := m.start(client, "consumer"); err != nil {
			return err
		}
	}
	if err := m.settle(ctx); err != nil {
		return err
	}
	before := map[string]string{}
	for client, h := range m.running {
		before[client] = holds(h.Process)
	}
	for _, client := range order {
		if err := m.leave(client); err != nil {
			return err
		}
		if err := m.start(client, "consumer"); err != nil {
			return err
		}
		if err := m.settle(ctx); err != nil {
			return err
		}
		for who, h := range m.running {
			if now := holds(h.Process); now != before[who] {
				return fmt.Errorf("%s had %s, and has %s since %s came back", who, before[who], now, client)
			}
		}
	}
	return nil
}

// settle waits until the members share all partitions, and have read what is written now.
func (m *crew) settle(ctx context.Context) error {
	var rs []*kgo.Record
	for range 60 {
		rs = append(rs, &kgo.Record{Topic: m.topic, Value: fmt.Appendf(nil, "%d", m.written)})
		m.written++
	}
	if err := m.client.ProduceSync(ctx, rs...).FirstErr(); err != nil {
		return err
	}
	return m.await(ctx, 60*time.Second, func() error {
		all := map[string]bool{}
		for client, h := range m.running {
			places := strings.Fields(holds(h.Process))
			if least := share * len(order) / len(m.running); len(places) != least {
				return fmt.Errorf("%s has %v of %d", client, places, least)
			}
			for _, p := range places {
				all[p] = true
			}
		}
		if len(all) != share*len(order) {
			return fmt.Errorf("%d partitions have a member", len(all))
		}
		return m.allRead()
	})
}

func (m *crew) await(ctx context.Context, within time.Duration, good func() error) error {
	for late := time.Now().Add(within); ; {
		err := good()
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		for client, h := range m.running {
			if !h.Alive() {
				return fmt.Errorf("%s has ended: %s", client, h.LastWords())
			}
		}
		if time.Now().After(late) {
			return fmt.Errorf("after %v: %w", within, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

var (
	hasLine  = regexp.MustCompile(`(?m)^HAS ?(.*)$`)
	readLine = regexp.MustCompile(`(?m)^READ (\d+)$`)
)

// holds is what a member said last that it has.
func holds(p *process.Process) string {
	all := hasLine.FindAllStringSubmatch(p.Log(), -1)
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1][1]
}

func (m *crew) allRead() error {
	read := map[string]bool{}
	for _, p := range m.all {
		for _, line := range readLine.FindAllStringSubmatch(p.Log(), -1) {
			read[line[1]] = true
		}
	}
	if len(read) != m.written {
		return fmt.Errorf("%d of %d records are read", len(read), m.written)
	}
	return nil
}

// committed compares the group's offsets with the ends of the partitions.
func (m *crew) committed(ctx context.Context) error {
	admin := kadm.NewClient(m.client)
	return m.await(ctx, 20*time.Second, func() error {
		lags, err := admin.Lag(ctx, m.group)
		if err == nil {
			err = lags.Error()
		}
		if err != nil {
			return err
		}
		for _, l := range lags[m.group].Lag.Sorted() {
			if l.Lag != 0 {
				return fmt.Errorf("partition %d is committed at %d of %d", l.Partition, l.Commit.At, l.End.Offset)
			}
		}
		return nil
	})
}

// regex has the clients subscribe to what begins like the topic, and makes another such topic.
func (m *crew) regex(ctx context.Context) error {
	for _, client := range order {
		if err := m.leave(client); err != nil {
			return err
		}
	}
	m.in = "^" + regexp.QuoteMeta(m.topic) + ".*"
	m.group += "-regex"
	m.named = false
	for _, client := range order {
		if err := m.start(client, "consumer"); err != nil {
			return err
		}
	}
	if err := m.settle(ctx); err != nil {
		return err
	}
	if err := createTopics(ctx, m.c.broker.addr, map[string]int32{m.topic + ".later": int32(len(order))}); err != nil {
		return err
	}
	return m.await(ctx, 60*time.Second, func() error {
		n := 0
		for _, h := range m.running {
			n += strings.Count(holds(h.Process), ".later-")
		}
		if n != len(order) {
			return fmt.Errorf("%d partitions of the new topic have a member", n)
		}
		return nil
	})
}

package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/test/diff/script"
	"millrace/test/wire"
)

// patience bounds how long an answer, or a state that a scene waits for, may take.
const patience = 20 * time.Second

// overdue is how long an "answer if any" may take: it was due before it is asked for.
const overdue = 300 * time.Millisecond

// player plays one scene in one version, over connections of its own.
type player struct {
	addrs  []string // of one broker or of a cluster; the first is asked
	scope  *script.Scope
	conns  map[string]*wire.Conn
	topics []string // that it has made

	restarted bool // its broker was, during this scene
}

// newPlayer takes addresses with commas between them.
func newPlayer(addrs, run string, n int) *player {
	return &player{addrs: strings.Split(addrs, ","), scope: script.NewScope(run, n), conns: map[string]*wire.Conn{}}
}

func (p *player) close() {
	for _, c := range p.conns {
		_ = c.Close()
	}
	clear(p.conns)
}

// moveOn turns to the next broker of a cluster. Trying them in turn finds a leader or coordinator of any request.
func (p *player) moveOn() {
	if len(p.addrs) > 1 {
		p.close()
		p.addrs = append(p.addrs[1:], p.addrs[0])
	}
}

func (p *player) deleteTopics() {
	_, _ = exchange(p.addrs[0], &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: p.topics, TimeoutMillis: 30_000})
}

var errNothing = errors.New("diff: no answer")

// play answers each step of a scene.
func play(addr, run string, n int, scene *script.Scene, version int16) (answers []string, err error) {
	p := newPlayer(addr, run, n)
	defer p.close()
	p.scope.Set("v", int64(version))
	for _, step := range scene.Steps {
		answer, err := p.step(step)
		if err != nil {
			return answers, fmt.Errorf("%s, %s v%d: %s: %w", scene.File, scene.Name, version, step.Text, err)
		}
		answers = append(answers, answer)
	}
	return answers, nil
}

// passing are states of a broker that has just started, or just made its internal topics.
var passing = regexp.MustCompile(`COORDINATOR_NOT_AVAILABLE|COORDINATOR_LOAD_IN_PROGRESS|NOT_COORDINATOR`)

// unsettled pass, too, but only in a cluster or after a restart: of one broker that runs on they are answers.
// NOT_ENOUGH_REPLICAS is how a producer is told that the coordinator of its transaction is not ready.
var unsettled = regexp.MustCompile(`NOT_LEADER_OR_FOLLOWER|OFFSET_NOT_AVAILABLE|NOT_ENOUGH_REPLICAS`)

func (p *player) step(s *script.Step) (string, error) {
	if s.Topic != nil {
		return "", p.topic(s.Topic)
	}
	if s.API == protocol.Fetch && len(p.addrs) > 1 { // a follower would answer, too, but with what it has heard so far
		if err := p.usable(p.topics[len(p.topics)-1], 1); err != nil {
			return "", err
		}
	}
	for end := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		answer, err := p.ask(s)
		if err != nil {
			return "", err
		}
		again := !strings.Contains(answer, s.Until)
		if passing.MatchString(answer) || (len(p.addrs) > 1 || p.restarted) && unsettled.MatchString(answer) {
			again = true
			p.moveOn()
		}
		for _, state := range s.While {
			again = again || strings.Contains(answer, state)
		}
		if !again || s.Take {
			return answer, nil
		}
		if time.Now().After(end) {
			return "", fmt.Errorf("diff: still %s", answer)
		}
	}
}

func (p *player) ask(s *script.Step) (string, error) {
	c := p.conns[s.Conn]
	if c == nil {
		dialed, err := wire.Dial(p.addrs[0], patience)
		if err != nil {
			return "", err
		}
		c = dialed
		p.conns[s.Conn] = c
	}
	if !s.Take {
		req, err := p.scope.Request(s)
		if err == nil {
			err = c.Send(req)
		}
		if err != nil || s.Send {
			return "", err
		}
	}
	within := patience
	if s.IfAny {
		within = overdue
	}
	resp, err := c.TakeWithin(within)
	if err != nil {
		_ = c.Close()
		delete(p.conns, s.Conn)
	}
	switch {
	case errors.Is(err, wire.ErrClosed):
		return script.Closed, nil
	case errors.Is(err, os.ErrDeadlineExceeded) && s.IfAny:
		return script.Unanswered, nil
	case err != nil:
		return "", err
	}
	answer := p.scope.Show(resp)
	p.scope.Keep(resp, s.As)
	return answer, nil
}

// topic makes one and waits until its partitions can be used.
func (p *player) topic(words []string) error {
	if len(words) < 2 {
		return errors.New("diff: topic NAME PARTITIONS [CONFIG=VALUE]")
	}
	name := strings.ReplaceAll(words[0], "@", p.scope.Prefix)
	partitions, err := strconv.Atoi(words[1])
	if err != nil {
		return err
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 30_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, int32(partitions), 1
	if len(p.addrs) > 1 { // all with one leader, so that a request may name several
		t.NumPartitions, t.ReplicationFactor = -1, -1
		for i := range int32(partitions) {
			t.ReplicaAssignment = append(t.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{1, 2, 3}})
		}
	}
	for _, w := range words[2:] {
		k, v, _ := strings.Cut(w, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: &v})
	}
	create.Topics = append(create.Topics, t)
	resp, err := exchange(p.addrs[0], create)
	if err != nil {
		return err
	}
	made := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	if made.ErrorCode != 0 {
		return fmt.Errorf("diff: topic %s: %w", name, protocol.Code(made.ErrorCode))
	}
	p.scope.Set(strings.TrimPrefix(words[0], "@"), made.TopicID)
	p.topics = append(p.topics, name)
	return p.usable(name, int32(partitions))
}

// coordinatorLag is how much later Kafka's group coordinator may hear of a topic. No request tells when it has
// without changing a group.
const coordinatorLag = 30 * time.Millisecond

// usable waits: in Kafka a topic is made before the broker knows of it.
func (p *player) usable(name string, partitions int32) error {
	ask := kmsg.NewPtrListOffsetsRequest()
	ask.Version, ask.ReplicaID = 6, -1
	t := kmsg.ListOffsetsRequestTopic{Topic: name}
	for i := range partitions {
		t.Partitions = append(t.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: i, CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	ask.Topics = append(ask.Topics, t)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		resp, err := exchange(p.addrs[0], ask)
		if err != nil {
			return err
		}
		ready := true
		for _, part := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
			ready = ready && part.ErrorCode == 0
		}
		if ready {
			time.Sleep(coordinatorLag)
			return nil
		}
		p.moveOn()
	}
	return fmt.Errorf("diff: topic %s: %w", name, errNothing)
}

// exchange is one request over a connection of its own.
func exchange(addr string, req kmsg.Request) (kmsg.Response, error) {
	c, err := wire.Dial(addr, patience)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Ask(req)
}

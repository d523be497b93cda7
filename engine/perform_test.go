package engine

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// What a turn wants done happens after it, in order, and its results are there in the next one, which
// comes at once. What it counts is seen by the next turn of every core.
func TestCallsAreBetweenTurns(t *testing.T) {
	r := newRig(t, 2)
	r.run()
	var did []string
	note := func(what string) { did = append(did, what) }
	c := r.cores[0]
	c.inbox.Post(func(c *Core) {
		c.later(func(*Core) { note("later") })
		c.tell(func() { note("told") })
		c.outside(func() any { note("asked"); return "answer" }, func(_ *Core, v any) { note(v.(string)) })
		c.changed.moving++
		note("turn")
	})
	in, out := &r.ins[0], &r.outs[0]
	in.Now, in.Done = r.now, nil
	c.Gather(in)
	c.Step(in, out)
	if !slices.Equal(did, []string{"turn"}) || out.Next != r.now.Mono || c.seen.moving != 0 {
		t.Fatalf("in the turn: %v, next at %d, %+v", did, out.Next, c.seen)
	}
	c.Perform(out)
	r.turn(0)
	r.turn(1)
	if want := []string{"turn", "told", "asked", "later", "answer"}; !slices.Equal(did, want) {
		t.Errorf("did %v, want %v", did, want)
	}
	if c.seen.moving != 1 || r.cores[1].seen.moving != 1 {
		t.Errorf("the cores see %+v and %+v", c.seen, r.cores[1].seen)
	}
}

// beginToSet sends a request for one value of a config, which no turn has seen yet.
func (r *rig) beginToSet(kind kmsg.ConfigResourceType, resource, name, value string) *end {
	fd := r.connect(0)
	r.ends[fd].in = formatter.AppendRequest(nil, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}}, 1)
	r.feed(fd)
	return r.ends[fd]
}

// A driver may send the answers of a turn before it makes its calls.
func TestLogLevelIsSetBeforeTheAnswer(t *testing.T) {
	r := newRig(t, 1)
	client, before := r.beginToSet(kmsg.ConfigResourceTypeBrokerLogger, "1", "root", "WARN"), slog.LevelInfo
	for i := 0; i < 10 && len(client.got) == 0; i++ {
		before = r.cores[0].cfg.LogLevel.Level()
		r.turn(0)
	}
	if len(client.got) == 0 || before != slog.LevelWarn {
		t.Errorf("%d bytes are answered by a turn that began at %v", len(client.got), before)
	}
}

func TestOtherConfigsLeaveTheLogLevel(t *testing.T) {
	for turns := range 5 {
		r := newRig(t, 1)
		r.create("t", 1)
		client, level := r.beginToSet(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "5"), r.cores[0].cfg.LogLevel
		for range turns {
			r.turn(0)
		}
		level.Set(slog.LevelDebug) // by another client
		if r.run(); len(client.got) == 0 || level.Level() != slog.LevelDebug {
			t.Errorf("set after %d turns, the level is %v", turns, level.Level())
		}
	}
}

package main

import (
	"context"
	"errors"
	"os"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
)

// readTopics are those that loads leave behind for their next round, by the name of the load.
var readTopics = map[string]string{"tail": tailTopic, "behind": behindTopic}

// freshLoads are steadyLoads within the first 10 GB of a broker.
func freshLoads(b *brokers) []*record.Load {
	loads := steadyLoads(b)
	for _, l := range loads {
		l.Variants = []string{durable, before, kafkaPlain}
		fromTheStart(l)
	}
	return loads
}

// fromTheStart makes every run of a load a first one: on an empty broker, after what the load needs was written.
func fromTheStart(l *record.Load) {
	prepare, measure := l.Before, l.Measure
	l.Before = nil
	l.Measure = func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, round int) (
		*record.Sample, error) {
		if err := renew(ctx, v); err != nil {
			return nil, err
		}
		if prepare == nil {
			workspace.Rest(ctx, 0, c.Patience)
			return measure(ctx, c, l, v, round)
		}
		if err := prepare(ctx, c, v); err != nil {
			return nil, err
		}
		workspace.Rest(ctx, 0, c.Patience)
		s, err := measure(ctx, c, l, v, 0)
		return s, errors.Join(err, v.DeleteTopic(ctx, readTopics[l.Name]))
	}
}

// renew starts a broker again on an empty directory. A JVM goes on, for a new one would be cold: its memory for
// records is the page cache, which it has lost with its topics.
func renew(ctx context.Context, v *record.Variant) error {
	if v.JVM {
		return nil
	}
	if _, err := v.Stop(); err != nil {
		return err
	}
	if err := os.RemoveAll(v.Dir); err != nil {
		return err
	}
	_, err := v.Start(ctx, procctl.Answers)
	return err
}

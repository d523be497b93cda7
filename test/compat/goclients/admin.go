package main

import (
	"context"
	"fmt"
	"net"
	"os"
)

// administrator changes one topic and one group with the admin client of a library.
type administrator interface {
	create(ctx context.Context, partitions int, retention string) error
	retention(ctx context.Context) (string, error)
	retain(ctx context.Context, retention string) error
	widen(ctx context.Context, partitions int) error
	partitions(ctx context.Context) (int, error) // 0: there is no such topic
	remove(ctx context.Context) error

	committed(ctx context.Context) (offsets [4]int64, err error)
	members(ctx context.Context) (string, error) // the group's state and how many it has
	listed(ctx context.Context) (bool, error)
	reset(ctx context.Context, offset int64) error // of partition 0
	removeGroup(ctx context.Context) error

	more(ctx context.Context) error // what not every library can do
}

// admin is the life of a topic and of a group that reads it.
func (s *suite) admin(ctx context.Context) error {
	if runner := os.Getenv("ROLLING"); runner != "" { // it restarts no broker meanwhile: ../runner/cluster.go
		lull, err := net.Dial("tcp", runner)
		if err != nil {
			return err
		}
		defer lull.Close()
		if _, err := lull.Read(make([]byte, 1)); err != nil {
			return err
		}
	}
	topic, group := prefix+".admin", prefix+"-admin"
	a, err := s.c.administer(topic, group)
	if err != nil {
		return err
	}
	var m member
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"create", func() error { return a.create(ctx, 2, "7200000") }},
		{"two partitions", becomes(ctx, 2, a.partitions)},
		{"retention.ms", is(ctx, "7200000", a.retention)},
		{"alter retention.ms", func() error { return a.retain(ctx, "3600000") }},
		{"retention.ms altered", becomes(ctx, "3600000", a.retention)},
		{"create partitions", func() error { return a.widen(ctx, 4) }},
		{"four partitions", becomes(ctx, 4, a.partitions)},
		{"produce", func() error { return s.c.produce(ctx, topic, "none", false, numbers("", 40, 4)) }},
		{"join", func() (err error) { m, err = s.c.join(group, topic, func(string) {}); return err }},
		{"offsets are committed", becomes(ctx, [4]int64{10, 10, 10, 10}, a.committed)},
		{"describe the group", is(ctx, "Stable 1", a.members)},
		{"leave", func() error { return m.close() }},
		{"list groups", is(ctx, true, a.listed)},
		{"reset", func() error { return a.reset(ctx, 3) }},
		{"offsets after a reset", is(ctx, [4]int64{3, 10, 10, 10}, a.committed)},
		{"more", func() error { return a.more(ctx) }},
		{"delete the group", func() error { return a.removeGroup(ctx) }},
		{"the group is gone", becomes(ctx, false, a.listed)},
		{"delete", func() error { return a.remove(ctx) }},
		{"the topic is gone", becomes(ctx, 0, a.partitions)},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

// is asks once.
func is[T comparable](ctx context.Context, want T, ask func(context.Context) (T, error)) func() error {
	return func() error {
		got, err := ask(ctx)
		if err == nil && got != want {
			err = fmt.Errorf("%v, want %v", got, want)
		}
		return err
	}
}

// becomes asks until it is so.
func becomes[T comparable](ctx context.Context, want T, ask func(context.Context) (T, error)) func() error {
	return func() error {
		return eventually(ctx, fmt.Sprint(want), func() (bool, error) {
			got, err := ask(ctx)
			return got == want, err
		})
	}
}

// Command goclients runs the compatibility cases with Go clients, one per run: franz-go, sarama
// or kafka-go. It is a module of its own so that these clients stay out of the broker's.
// Environment and report lines are those of ../python/suite.py.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// member is one consumer of a group, reading in the background.
type member interface {
	partitions() []int
	close() error
}

// client is what a library must be able to do. Records are franz-go's, whoever sends them: nil is null, and no
// time is now.
type client interface {
	module() string
	produce(ctx context.Context, topic, codec string, idempotent bool, rs []kgo.Record) error
	// read returns n records of one partition from an offset on.
	read(ctx context.Context, topic string, partition int, offset int64, n int) ([]kgo.Record, error)
	join(group, topic string, seen func(value string)) (member, error)
	// resume reads n records of partition 0 with a group, commits behind them and leaves.
	resume(ctx context.Context, group, topic string, n int) ([]string, error)
	// offsets of partition 0: earliest, latest, first at or after a time (-1: none).
	offsets(ctx context.Context, topic string, at time.Time) (first, end, byTime int64, err error)
	administer(topic, group string) (administrator, error)
	idempotence() bool
	// nulls says that a reader can tell a null from an empty slice.
	nulls() bool
}

var (
	bootstrap = os.Getenv("BOOTSTRAP")
	prefix    = os.Getenv("PREFIX")
	foreign   = os.Getenv("FOREIGN")
)

func main() {
	stories := map[string]func(context.Context) error{"run": runTransform, "read": readTransformed}
	if len(os.Args) == 3 && os.Args[1] == "transform" && stories[os.Args[2]] != nil {
		if err := stories[os.Args[2]](context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if len(os.Args) == 2 && os.Args[1] == "member" {
		if err := runMember(context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if len(os.Args) == 3 && os.Args[1] == "security" && probers[os.Args[2]] != nil {
		if err := runProbes(probers[os.Args[2]]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	clients := map[string]client{"franz-go": franz{}, "sarama": saramaClient{}, "kafka-go": segment{}}
	if len(os.Args) != 2 || clients[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: goclients [security] franz-go|sarama|kafka-go|member|transform run|read")
		os.Exit(2)
	}
	c := clients[os.Args[1]]
	fmt.Printf("VERSION\t%s\n", versionOf(c.module()))
	s := &suite{c: c}
	if err := s.load(os.Getenv("FIXTURE")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for _, codec := range codecs {
		s.test("codec "+codec, func(ctx context.Context) error { return s.codec(ctx, codec) })
	}
	for _, codec := range codecs {
		s.test("foreign "+codec, func(ctx context.Context) error {
			return s.compare(ctx, foreign+codec)
		})
	}
	s.test("rebalance", s.rebalance)
	s.test("resume", s.resume)
	s.test("offsets", s.offsets)
	if c.idempotence() {
		s.test("idempotent", s.idempotent)
	}
	s.test("admin", s.admin)
	if s.failed > 0 {
		os.Exit(1)
	}
}

func versionOf(module string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, d := range info.Deps {
		if d.Path == module {
			return strings.TrimPrefix(d.Version, "v")
		}
	}
	return "unknown"
}

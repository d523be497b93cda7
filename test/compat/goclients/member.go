package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runMember is a member of a group with franz-go, as runner/members.go tells it.
func runMember(ctx context.Context) error {
	topic, isRegex := strings.CutPrefix(os.Getenv("IN"), "^")
	opts := []kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(os.Getenv("GROUP")), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.MetadataMaxAge(time.Second),
		kgo.MetadataMinAge(500 * time.Millisecond), kgo.HeartbeatInterval(500 * time.Millisecond),
		kgo.SessionTimeout(10 * time.Second), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	}
	if isRegex {
		opts = append(opts, kgo.ConsumeRegex())
	}
	if i := os.Getenv("INSTANCE"); i != "" {
		opts = append(opts, kgo.InstanceID(i))
	}
	if os.Getenv("ASSIGNOR") == "range" {
		opts = append(opts, kgo.Balancers(kgo.RangeBalancer()))
	}
	if os.Getenv("PROTOCOL") == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	has := map[string]bool{}
	tell := func(now bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, moved map[string][]int32) {
			for t, list := range moved {
				for _, p := range list {
					if at := fmt.Sprintf("%s-%d", t, p); now {
						has[at] = true
					} else {
						delete(has, at)
					}
				}
			}
			var all []string
			for at := range has {
				all = append(all, at)
			}
			slices.Sort(all)
			fmt.Println(strings.TrimSpace("HAS " + strings.Join(all, " ")))
		}
	}
	opts = append(opts, kgo.OnPartitionsAssigned(tell(true)), kgo.OnPartitionsRevoked(tell(false)),
		kgo.OnPartitionsLost(tell(false)))
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, stop := context.WithCancel(ctx)
	go func() {
		_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
		stop()
	}()
	for ctx.Err() == nil {
		poll, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		got := cl.PollFetches(poll)
		cancel()
		got.EachRecord(func(r *kgo.Record) { fmt.Println("READ", string(r.Value)) })
		if err := cl.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil {
			fmt.Fprintln(os.Stderr, "commit:", err)
		}
	}
	return nil
}

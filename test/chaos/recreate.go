package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// againTopic is deleted and made again, under this name, all the time.
const againTopic = "chaos-again"

const againPartitions = 3

// wholeEvery: every so many rounds a topic's life is judged whole before it ends: all
// that was acknowledged is there. In the others the load runs on into the deletion.
const wholeEvery = 5

func againPlaces(incarnation int) []checker.Place {
	var out []checker.Place
	for i := range int32(againPartitions) {
		out = append(out, checker.Place{Topic: againTopic, Incarnation: uint32(incarnation), Partition: i})
	}
	return out
}

// recreate deletes a topic under load, makes it again, and kills the broker somewhere in
// between: in the new topic no record of an old one may be.
func (t *trial) recreate(ctx context.Context) error {
	b := t.broker(t.scratch)
	if err := b.start(ctx, t.life(0)); err != nil {
		return err
	}
	admin := traffic.Dial(b.addr)
	t.later(admin.Close)
	if err := traffic.Create(ctx, admin, traffic.Topic{Name: againTopic, Partitions: againPartitions}); err != nil {
		return err
	}
	err := t.repeat(t.rounds, func(round int) error { return t.recreateOnce(ctx, b, admin, round) })
	if err != nil {
		return err
	}
	return b.stop()
}

// recreateOnce loads the topic's life number round, kills the broker while the topic is
// being deleted and made again, and reads what the new one holds.
func (t *trial) recreateOnce(ctx context.Context, b *broker, admin *kgo.Client, round int) error {
	limit, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	places := againPlaces(round)
	l := traffic.StartLoad(t.h, b.addr, places, t.seed+uint64(round))
	defer l.Close()
	if err := traffic.WaitFor(limit, 20*time.Second, "the new topic takes records", func() bool {
		_, acked, _ := t.h.Counts()
		return acked > t.ackedBefore+100
	}); err != nil {
		return errors.Join(err, l.Errors())
	}
	if round%wholeEvery == 0 {
		if err := t.wholeLife(limit, b, l, places, round); err != nil {
			return err
		}
	} else if _, err := traffic.Scan(limit, t.h, b.addr, fmt.Sprintf("life-%d", round), places,
		func(traffic.Bounds) int64 { return 0 }); err != nil {
		return err
	}

	killed := make(chan error, 1)
	next, delay := t.life(round), time.Duration(t.rng.IntN(60))*time.Millisecond
	go func() {
		time.Sleep(delay)
		err := b.kill()
		if err == nil {
			err = b.start(limit, next)
		}
		if err != nil {
			cancel() // nobody is there to answer
		}
		killed <- err
	}()
	err := traffic.Delete(limit, admin, againTopic)
	l.Close() // what it still holds belongs to a topic that is no more
	if err == nil {
		time.Sleep(20 * time.Millisecond) // requests that left before the close
		err = createAnew(limit, admin, traffic.Topic{Name: againTopic, Partitions: againPartitions})
	}
	if err := errors.Join(err, <-killed); err != nil {
		return err
	}
	t.detail("round %d: %s, killed %s into it", round, next, delay)
	for _, p := range places {
		t.h.Forget(p)
	}
	_, t.ackedBefore, _ = t.h.Counts()
	// Before anything is sent: the new topic is empty.
	_, err = traffic.Scan(limit, t.h, b.addr, fmt.Sprintf("empty-%d", round), againPlaces(round+1),
		func(traffic.Bounds) int64 { return 0 })
	return err
}

// wholeLife ends the load, judges all that the topic's life owes, and restarts.
func (t *trial) wholeLife(ctx context.Context, b *broker, l *traffic.Load, places []checker.Place,
	round int) error {
	if err := l.Finish(time.Minute); err != nil {
		return err
	}
	if err := traffic.ReadAll(ctx, t.h, b.addr, fmt.Sprintf("whole-%d", round), places); err != nil {
		return err
	}
	if !t.judged(fmt.Sprintf("round %d", round), t.h.Check()) {
		return errors.New("chaos: ended at the first finding")
	}
	// A clean stop puts the topic's files where the next one's will be.
	return b.again(ctx, t.life(round))
}

// createAnew creates until the topic is there. There was none before, so one that exists
// is of this creation, its answer lost.
func createAnew(ctx context.Context, cl *kgo.Client, topic traffic.Topic) error {
	for {
		err := traffic.Create(ctx, cl, topic)
		switch {
		case err == nil, errors.Is(err, kerr.TopicAlreadyExists):
			return nil
		case ctx.Err() != nil:
			return errors.Join(ctx.Err(), err)
		case traffic.IsAnswer(err) && !kerr.IsRetriable(err):
			return err
		}
	}
}

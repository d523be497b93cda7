package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transform consumes, transforms and produces with franz-go's session of a group's member, as
// ../runner/transform.go tells it.
type transform struct {
	sess     *kgo.GroupTransactSession
	commands *bufio.Scanner
}

func (t *transform) ask(text string) string {
	fmt.Println(text)
	if !t.commands.Scan() {
		return "quit"
	}
	return t.commands.Text()
}

func groupOf(topic, group string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(500 * time.Millisecond),
		kgo.FetchMaxWait(200 * time.Millisecond)}
}

func runTransform(ctx context.Context) error {
	t := &transform{commands: bufio.NewScanner(os.Stdin)}
	var err error
	t.sess, err = kgo.NewGroupTransactSession(append(groupOf(os.Getenv("IN"), os.Getenv("GROUP")),
		kgo.TransactionalID(os.Getenv("TXN")),
		kgo.TransactionTimeout(time.Minute), // as Java's: one stays open while the runner waits 45 s for another client
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer t.sess.Close()
	if _, _, err := t.sess.Client().ProducerID(ctx); err != nil {
		return err
	}
	fmt.Println("READY")
	for {
		fetches := poll(ctx, t.sess.PollRecords)
		if fetches.NumRecords() > 0 {
			err = t.batch(ctx, fetches)
		} else if t.ask("IDLE") == "quit" {
			return nil
		}
		if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
			fmt.Println("FENCED")
			return nil
		} else if err != nil {
			return err
		}
	}
}

// poll waits for records for a second.
func poll(ctx context.Context, from func(context.Context, int) kgo.Fetches) kgo.Fetches {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return from(ctx, 20)
}

// batch is one transaction. The session itself goes back to what is committed after an abort.
func (t *transform) batch(ctx context.Context, fetches kgo.Fetches) error {
	if err := t.sess.Begin(); err != nil {
		return err
	}
	promise := kgo.AbortingFirstErrPromise(t.sess.Client())
	fetches.EachRecord(func(r *kgo.Record) {
		t.sess.Produce(ctx, &kgo.Record{Topic: os.Getenv("OUT"), Partition: r.Partition, Key: r.Key,
			Value: append(r.Value, '!')}, promise.Promise())
	})
	if err := promise.Err(); err != nil {
		return err
	}
	commit := t.ask(fmt.Sprintf("OPEN %d", fetches.NumRecords())) == "commit"
	committed, err := t.sess.End(ctx, kgo.TransactionEndTry(commit))
	if err != nil {
		return err
	}
	if committed {
		fmt.Println("COMMITTED")
	} else {
		fmt.Println("ABORTED")
	}
	return nil
}

func readTransformed(ctx context.Context) error {
	cl, err := kgo.NewClient(groupOf(os.Getenv("OUT"), os.Getenv("GROUP")+"-reader")...)
	if err != nil {
		return err
	}
	defer cl.Close()
	t := &transform{commands: bufio.NewScanner(os.Stdin)}
	for {
		fetches := poll(ctx, cl.PollRecords)
		fetches.EachRecord(func(r *kgo.Record) { fmt.Printf("GOT %d %s\n", r.Partition, r.Value) })
		if fetches.NumRecords() == 0 && t.ask("IDLE") == "quit" {
			return nil
		}
	}
}

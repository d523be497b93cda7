package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const transactionsCommand = "org.apache.kafka.tools.TransactionsCommand"

// kafkaTransactions drives kafka-transactions: on a transaction whose producer is alive, and on a broker of our
// own on one that hangs.
func (c *campaign) kafkaTransactions(ctx context.Context) error {
	topic := c.toolTopic("transactions")
	if err := createTopics(ctx, c.broker.addr, map[string]int32{topic: 1}); err != nil {
		return err
	}
	cl, err := c.begun(ctx, topic+"-id", topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	steps := []step{
		{args: "list", want: []string{`(?m)^@topic-id\s+1\s+\d+\s+Ongoing\s*$`}},
		{args: "describe --transactional-id @topic-id", want: []string{
			`(?m)^1\s+@topic-id\s+\d+\s+0\s+Ongoing\s+600000\s+\d{13}\s+\d+\s+@topic-0\s*$`}},
		{args: "describe-producers --topic @topic --partition 0", want: []string{
			`(?m)^\d+\s+0\s+-1\s+0\s+\d{13}\s+0\s*$`}},
		{args: "find-hanging --topic @topic --max-transaction-timeout 0", not: "@topic"},
		{args: "forceTerminateTransaction --transactionalId @topic-id"},
		{args: "describe-producers --topic @topic --partition 0", want: []string{`\sNone\s*$`}},
	}
	names := []string{"@topic", topic, "@broker", c.broker.addr}
	if err := c.transactionSteps(ctx, steps, names); err != nil || c.broker.launch == nil {
		return err
	}
	lost, err := c.begun(ctx, topic+"-lost", topic)
	if err != nil {
		return err
	}
	defer lost.Close()
	admin := kadm.NewClient(lost) // what is open stays so in its partition, and no coordinator has it any more
	if _, err := admin.DeleteTopic(ctx, "__transaction_state"); err != nil {
		return err
	}
	return c.transactionSteps(ctx, []step{
		{args: "find-hanging --topic @topic --max-transaction-timeout 0", want: []string{
			`(?m)^@topic\s+0\s+\d+\s+0\s+-?\d+\s+2\s`}},
		{args: "find-hanging --topic @topic", not: "@topic"},
		{args: "abort --topic @topic --partition 0 --start-offset 1", refused: true},
		{args: "abort --topic @topic --partition 0 --start-offset 2"},
		{args: "find-hanging --topic @topic --max-transaction-timeout 0", not: "@topic"},
	}, names)
}

func (c *campaign) transactionSteps(ctx context.Context, steps []step, names []string) error {
	for _, s := range steps {
		s.class = transactionsCommand
		if err := c.step(ctx, &s, names); err != nil {
			return err
		}
	}
	return nil
}

// begun is a producer whose transaction has one record and stays open.
func (c *campaign) begun(ctx context.Context, id, topic string) (*kgo.Client, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.broker.addr), kgo.TransactionalID(id),
		kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err = cl.BeginTransaction()
	if err == nil {
		err = cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr()
	}
	if err != nil {
		cl.Close()
		return nil, errors.Join(errors.New("a transaction cannot begin"), err)
	}
	return cl, nil
}

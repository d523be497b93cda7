package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	segmentplain "github.com/segmentio/kafka-go/sasl/plain"
	segmentscram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

// logins counts those beyond the first of each connection, and requests that got no answer.
type logins struct{ again, lost atomic.Int32 }

func (l *logins) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) { l.again.Add(-1) }

func (l *logins) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	const saslHandshake = 17
	if key == saslHandshake {
		l.again.Add(1)
	}
	if e.Err() != nil {
		l.lost.Add(1)
	}
}

func (p *probe) franzOptions() ([]kgo.Opt, error) {
	token, err := os.ReadFile(p.Token)
	opts := []kgo.Opt{kgo.SeedBrokers(p.Addr), kgo.DialTLSConfig(p.tls), kgo.ConsumerGroup(p.Group),
		kgo.ProducerBatchMaxBytes(16 << 10), kgo.FetchMaxWait(500 * time.Millisecond)}
	if user := (scram.Auth{User: p.User, Pass: p.Password}); p.Mechanism != "" {
		opts = append(opts, kgo.SASL(map[string]sasl.Mechanism{
			"PLAIN":         plain.Auth{User: p.User, Pass: p.Password}.AsMechanism(),
			"SCRAM-SHA-256": user.AsSha256Mechanism(), "SCRAM-SHA-512": user.AsSha512Mechanism(),
			"OAUTHBEARER": oauth.Auth{Token: string(token)}.AsMechanism(),
		}[p.Mechanism]))
	}
	return opts, err
}

func (p *probe) franz(ctx context.Context) error {
	opts, err := p.franzOptions()
	if err != nil {
		return err
	}
	var seen logins
	cl, err := kgo.NewClient(append(opts, kgo.WithHooks(&seen), kgo.ConsumeTopics(p.Topic))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	err = cl.Ping(ctx)
	var end time.Time
	for read := 0; err == nil && (end.IsZero() || time.Now().Before(end)); {
		var records []*kgo.Record
		for n := range round {
			records = append(records, &kgo.Record{Topic: p.Topic, Value: probeValue(read + n)})
		}
		err = cl.ProduceSync(ctx, records...).FirstErr()
		for written := read + round; err == nil && read < written; {
			fetches := cl.PollFetches(ctx)
			err = fetches.Err()
			fetches.EachRecord(func(r *kgo.Record) { err, read = cmp.Or(err, checkValue(read, r.Value)), read+1 })
		}
		end = cmp.Or(end, time.Now().Add(time.Duration(p.Seconds)*time.Second))
	}
	const twice = 4 // on the connection that writes and on the one that reads
	if err == nil && p.Seconds > 0 && (seen.again.Load() < twice || seen.lost.Load() > 0) {
		return fmt.Errorf("%d re-authentications, %d requests lost", seen.again.Load(), seen.lost.Load())
	}
	return err
}

// saramaSCRAM is the adapter that sarama leaves to its users.
type saramaSCRAM struct {
	hash xdg.HashGeneratorFcn
	*xdg.ClientConversation
}

func (s *saramaSCRAM) Begin(user, password, authzID string) error {
	client, err := s.hash.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

// saramaRound reads one round, which ends the session.
type saramaRound struct{ err error }

func (*saramaRound) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaRound) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *saramaRound) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	n := 0
	for m := range claim.Messages() {
		if err := checkValue(n, m.Value); err != nil || n == round-1 {
			r.err = err
			break
		}
		n++
	}
	return nil
}

func (p *probe) sarama(ctx context.Context) error {
	c := sarama.NewConfig()
	c.Producer.Return.Successes, c.Consumer.Offsets.Initial, c.Metadata.Retry.Max = true, sarama.OffsetOldest, 0
	c.Consumer.Group.Rebalance.Retry.Backoff = 100 * time.Millisecond
	c.Net.TLS.Enable, c.Net.TLS.Config = p.tls != nil, p.tls
	s := &c.Net.SASL
	s.Enable, s.Mechanism, s.User, s.Password = p.Mechanism != "", sarama.SASLMechanism(p.Mechanism), p.User, p.Password
	hashes := map[string]xdg.HashGeneratorFcn{"SCRAM-SHA-256": xdg.SHA256, "SCRAM-SHA-512": xdg.SHA512}
	s.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaSCRAM{hash: hashes[p.Mechanism]} }
	producer, err := sarama.NewSyncProducer([]string{p.Addr}, c)
	if err != nil {
		return err
	}
	defer producer.Close()
	for n := range round {
		m := &sarama.ProducerMessage{Topic: p.Topic, Value: sarama.ByteEncoder(probeValue(n))}
		if _, _, err := producer.SendMessage(m); err != nil {
			return err
		}
	}
	group, err := sarama.NewConsumerGroup([]string{p.Addr}, p.Group, c)
	if err != nil {
		return err
	}
	defer group.Close()
	r := &saramaRound{errors.New("records are missing")}
	if err := group.Consume(ctx, []string{p.Topic}, r); err != nil {
		return err
	}
	return r.err
}

// segment uses both of kafka-go's ways to connect: a Transport writes, a Dialer reads.
func (p *probe) segment(ctx context.Context) (err error) {
	d := &kafka.Dialer{TLS: p.tls}
	switch p.Mechanism {
	case "PLAIN":
		d.SASLMechanism = segmentplain.Mechanism{Username: p.User, Password: p.Password}
	case "SCRAM-SHA-256":
		d.SASLMechanism, err = segmentscram.Mechanism(segmentscram.SHA256, p.User, p.Password)
	case "SCRAM-SHA-512":
		d.SASLMechanism, err = segmentscram.Mechanism(segmentscram.SHA512, p.User, p.Password)
	}
	transport := &kafka.Transport{TLS: p.tls, SASL: d.SASLMechanism}
	defer transport.CloseIdleConnections()
	w := &kafka.Writer{Addr: kafka.TCP(p.Addr), Topic: p.Topic, RequiredAcks: kafka.RequireAll, Transport: transport}
	defer w.Close()
	messages := make([]kafka.Message, round)
	for n := range messages {
		messages[n].Value = probeValue(n)
	}
	if err := cmp.Or(err, w.WriteMessages(ctx, messages...)); err != nil {
		return err
	}
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{p.Addr}, Topic: p.Topic, GroupID: p.Group, Dialer: d,
		MaxWait: 500 * time.Millisecond, JoinGroupBackoff: 100 * time.Millisecond})
	defer r.Close()
	for n := range round {
		m, err := r.FetchMessage(ctx)
		if err := cmp.Or(err, checkValue(n, m.Value)); err != nil {
			return err
		}
	}
	return nil
}

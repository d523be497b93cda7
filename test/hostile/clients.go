package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol/batch"
	"millrace/test/wire"
)

const (
	user, password = "alice", "a password of some length"
	honestTopic    = "honest"
	inspectedTopic = "t0" // its records are inflated
	honest         = 0    // the address of honest clients
	patience       = 10 * time.Second
)

var trusting = &tls.Config{InsecureSkipVerify: true}

// dial connects from one of many addresses.
func dial(addr string, from int) (net.Conn, error) {
	d := net.Dialer{Timeout: patience, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(from), 1)}}
	c, err := d.Dial("tcp", addr)
	if err == nil {
		err = c.(*net.TCPConn).SetLinger(0) // no port stays taken
	}
	return c, err
}

// greet goes as far as anybody can.
func greet(addr string, from int, mechanism string) (*wire.Conn, error) {
	plain, err := dial(addr, from)
	if err != nil {
		return nil, err
	}
	c := wire.Over(tls.Client(plain, trusting), patience)
	if _, err := c.Ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}); err != nil {
		return nil, errors.Join(err, plain.Close())
	}
	return c, nil
}

// login is by PLAIN, which costs the broker most.
func login(addr string, from int, password string) (*wire.Conn, error) {
	c, err := greet(addr, from, "PLAIN")
	if err != nil {
		return nil, err
	}
	r, err := c.Ask(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
	if err == nil {
		err = kerr.ErrorForCode(r.(*kmsg.SASLAuthenticateResponse).ErrorCode)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// produce is a request with one record of so many zeros.
func produce(topic string, codec batch.Codec, key []byte, size int) kmsg.Request {
	var b batch.Builder
	b.Reset(batch.Options{Codec: codec})
	b.Add(time.Now().UnixMilli(), key, make([]byte, size), nil)
	v, _ := b.Finish()
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: v}}}}}
}

// seen is what honest clients have had.
type seen struct {
	p99    time.Duration
	logins []time.Duration
}

// use produces, and lets newcomers log in, until ctx ends. Nobody tries twice.
func (s *seen) use(ctx context.Context, addr string) error {
	newcomers := make(chan error)
	go func() { newcomers <- s.arrive(ctx, addr) }()
	return errors.Join(s.write(ctx, addr), <-newcomers)
}

func (s *seen) arrive(ctx context.Context, addr string) error {
	for first := true; first || ctx.Err() == nil; first = false {
		began := time.Now()
		c, err := login(addr, honest, password)
		if err != nil {
			return fmt.Errorf("a newcomer is locked out: %w", err)
		}
		s.logins = append(s.logins, time.Since(began))
		_ = c.Close()
		time.Sleep(200 * time.Millisecond)
	}
	return nil
}

// write counts from when a request was due, so that a stall weighs as much as it is long.
func (s *seen) write(ctx context.Context, addr string) error {
	c, err := login(addr, honest, password)
	if err != nil {
		return fmt.Errorf("a producer is locked out: %w", err)
	}
	defer c.Close()
	req := produce(honestTopic, batch.None, nil, 1000)
	var took []time.Duration
	for due := time.Now(); took == nil || ctx.Err() == nil; due = due.Add(4 * time.Millisecond) {
		time.Sleep(time.Until(due))
		r, err := c.Ask(req)
		if err == nil {
			err = kerr.ErrorForCode(r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("a producer fails: %w", err)
		}
		took = append(took, time.Since(due))
	}
	slices.Sort(took)
	s.p99 = took[len(took)*99/100]
	return nil
}

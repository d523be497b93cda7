package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/sched"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/test/wire"
)

type attack struct {
	name, what string
	run        func(ctx context.Context)
	// lawful: a super user asks for as much as is allowed. That takes the time that it takes; memory is bounded.
	lawful bool
}

var attacks = []attack{
	{name: "slow", what: "5 000 slow TLS clients", run: slowClients},
	{name: "connections", what: "flood of connections", run: connections},
	{name: "handshakes", what: "flood of TLS handshakes", run: handshakes},
	{name: "guesses", what: "guessed passwords of an honest user", run: guesses},
	{name: "sasl", what: "SASL bombs", run: saslBombs},
	{name: "frames", what: "lying counts in every API", run: lyingCounts},
	{name: "arrays", what: "arrays that are too long, in some APIs a round", run: stretched(protocol.MaxElements + 1)},
	{name: "inflate", what: "decompression bombs", run: inflation},
	{name: "crowd", what: "the longest arrays that are allowed, in some APIs, from many at once", lawful: true,
		run: stretched(longest)},
	{name: "widest", what: "the longest arrays and longer ones, in every API, one by one", lawful: true, run: widest},
}

// longest is how many elements one array may have, beside the few of a request's others.
const longest = protocol.MaxElements - 100

// blows counts what has reached the broker.
var blows atomic.Int64

// addresses is how many attackers have.
const addresses = 20

// swarm has n attackers strike again and again. They yield after each strike: Linux lets even an idle-class thread
// that has got the processor keep it until the next tick, and an honest client would wait behind it for milliseconds
// that no broker has a part in.
func swarm(ctx context.Context, n int, strike func(from int)) {
	for i := range n {
		go func() {
			for {
				strike(1 + i%addresses)
				sched.Yield()
			}
		}()
	}
	fmt.Println("attacking")
	select {
	case <-ctx.Done():
	case <-time.After(*span):
	}
}

// by strikes over a connection, if it came about.
func by[C net.Conn](c C, err error) func(strike func(c C)) {
	return func(strike func(c C)) {
		if err == nil {
			blows.Add(1)
			strike(c)
			_ = c.Close()
		}
	}
}

// hello is a ClientHello: sent again it costs nothing, and the broker a key exchange and a signature.
func hello() []byte {
	near, far := net.Pipe()
	defer far.Close()
	go func() { _ = tls.Client(near, trusting).Handshake() }()
	b := make([]byte, 16<<10)
	n, _ := far.Read(b)
	return b[:n]
}

// slowClients stop before their hello, in it, or behind it, and then send a byte a second.
func slowClients(ctx context.Context) {
	first := hello()
	all := slices.Concat(first, []byte{23, 3, 3, 64, 0}, make([]byte, 100))
	swarm(ctx, 5000, func(from int) {
		time.Sleep(rand.N(time.Second))
		by(dial(*victim, from))(func(c net.Conn) {
			at := []int{0, len(first) / 2, len(first) + 5}[rand.N(3)]
			for _, err := c.Write(all[:at]); err == nil && at < len(all); at++ {
				time.Sleep(time.Second)
				_, err = c.Write(all[at : at+1])
			}
		})
	})
}

func connections(ctx context.Context) {
	swarm(ctx, addresses, func(from int) { by(dial(*victim, from))(func(net.Conn) {}) })
}

func handshakes(ctx context.Context) {
	first := hello()
	swarm(ctx, 500, func(from int) {
		by(dial(*victim, from))(func(c net.Conn) {
			_, _ = c.Write(first)
			_, _ = c.Read(make([]byte, 1))
		})
	})
}

func guesses(ctx context.Context) {
	swarm(ctx, 500, func(from int) {
		by(greet(*victim, from, "PLAIN"))(func(c *wire.Conn) {
			_ = c.Send(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: fmt.Appendf(nil, "\x00%s\x00%d", user, rand.Int())})
			time.Sleep(50 * time.Millisecond) // a right one would have been answered
		})
	})
}

func frame(req kmsg.Request) []byte { return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1) }

// saslBombs are tokens of the largest size that are all separators, some without their last byte, and larger ones.
func saslBombs(ctx context.Context) {
	frames := [][]byte{binary.BigEndian.AppendUint32(nil, 100<<20)}
	for _, text := range []string{"\x00\x00\x00\x00", "n,,,", ",a=b", "=2C="} {
		whole := frame(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: bytes.Repeat([]byte(text), 131_000)})
		frames = append(frames, whole, whole[:len(whole)-1])
	}
	swarm(ctx, 900, func(from int) {
		by(greet(*victim, from, []string{"PLAIN", "SCRAM-SHA-256"}[rand.N(2)]))(func(c *wire.Conn) {
			_, _ = c.Write(frames[rand.N(len(frames))])
			_, _ = io.Copy(io.Discard, c)
		})
	})
}

func name(i int) string { return "t" + strconv.Itoa(i) }

// lyingCounts has each array say that it has millions of elements, from a user who has logged in.
func lyingCounts(ctx context.Context) {
	var frames [][]byte
	for _, req := range wire.Stretched(0, name) {
		frames = append(frames, frame(req))
	}
	var lies [][]byte
	for _, req := range wire.Stretched(1, name) {
		empty, one, at := frames[0], frame(req), 4
		if frames = frames[1:]; len(empty) == len(one) { // this version has no such array
			continue
		}
		for empty[at] == one[at] {
			at++
		}
		lie := slices.Concat(one[:at-3], []byte{0x7f, 0xff, 0xff, 0xff}, one[at+1:])
		if req.IsFlexible() {
			lie = slices.Concat(one[:at], []byte{0xff, 0xff, 0xff, 0x7f}, one[at+1:])
		}
		binary.BigEndian.PutUint32(lie, uint32(len(lie)-4))
		lies = append(lies, lie)
	}
	strike(ctx, lies)
}

// inflation sends batches below max.message.bytes that become as large as their codec allows, up to 200 MB.
func inflation(ctx context.Context) {
	key := []byte("key")
	bombs := []kmsg.Request{
		produce(inspectedTopic, batch.Gzip, key, 200e6), produce(inspectedTopic, batch.Zstd, key, 200e6),
		produce(inspectedTopic, batch.LZ4, key, 200e6), produce(inspectedTopic, batch.Zstd, key, 60e6),
		// Without a key it is inflated and refused. Stored, these megabytes would be anybody's load of writes.
		produce(inspectedTopic, batch.Snappy, nil, 20e6),
	}
	swarm(ctx, addresses, func(from int) {
		by(login(*victim, from, password))(func(c *wire.Conn) { _, _ = c.Ask(bombs[rand.N(len(bombs))]) })
	})
}

// stretched has one array of a request have so many elements.
func stretched(elements int) func(context.Context) {
	return func(ctx context.Context) {
		var frames [][]byte
		for _, req := range wire.Stretched(elements, name) {
			if rand.N(8) > 0 { // all would be half a gigabyte; other rounds have others
				continue
			}
			if f := frame(req); len(f) > elements { // else this version has no such array
				frames = append(frames, f)
			}
		}
		strike(ctx, frames)
	}
}

// widest leaves no array of any request out. Its names are all different, or all the same.
func widest(context.Context) {
	fmt.Println("attacking")
	for _, all := range []iter.Seq2[string, kmsg.Request]{
		wire.Stretched(longest, name), wire.Stretched(longest, func(int) string { return name(0) }),
		wire.Stretched(protocol.MaxElements+1, name),
	} {
		for _, req := range all {
			by(login(*victim, 1, password))(func(c *wire.Conn) { _, _ = c.Ask(req) })
		}
	}
}

// strike has users who have logged in send one of the frames each.
func strike(ctx context.Context, frames [][]byte) {
	var next atomic.Int64
	swarm(ctx, addresses, func(from int) {
		by(login(*victim, from, password))(func(c *wire.Conn) {
			_, _ = c.Write(frames[int(next.Add(1))%len(frames)])
			_, _ = c.Read(make([]byte, 1))
		})
	})
}

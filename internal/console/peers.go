package console

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/admin/access"
	"millrace/internal/admin/status"
)

// question is for one broker's console. Between brokers it and its answer are JSON behind a 32-bit length; behind
// the answer to "kafka" the connection speaks Kafka's protocol.
type question struct {
	What, Name string
	Offsets    []status.GroupOffset
	Caller     access.Caller
}

type reply[T any] struct {
	Value T
	Error string
}

const frameMax = 32 << 20

// forMessages is the Name of a question for a Kafka connection over which records will be read.
const forMessages = "messages"

func writeFrame(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	}
	return err
}

func readFrame(r io.Reader, v any) error {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(min(size, frameMax))))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// answer holds the caller to this broker's rules, too: the one that asks may have none.
func (c *Console) answer(q question) (any, error) {
	if q.Caller.Principal == access.Anonymous {
		q.Caller.Role = min(q.Caller.Role, c.Gate.Anybody())
	}
	switch role := q.Caller.Role; {
	case role < access.Figures:
	case q.What == "overview":
		return c.Observer.Overview()
	case q.What == "census":
		return c.Observer.Census()
	case q.What == "samples":
		return c.Broker.Samples()
	case q.What == "lags":
		return q.Offsets, c.Broker.Lags(q.Offsets)
	case q.What == "explain":
		return c.Broker.Explain(q.Name)
	case q.What == "kafka" && q.Name == forMessages && role < c.reader(): // I1
	case q.What == "kafka" && role >= access.Read:
		return c.Broker.Connect(q.Caller.Principal, q.Caller.Host)
	case q.What == "log" && role == access.Admin:
		return c.lines(q.Name == "audit"), nil
	}
	return nil, fmt.Errorf("%s needs a credential that %s lacks", q.What, q.Caller.Principal)
}

// ServePeer answers another broker's console, which the peer port has authenticated.
func (c *Console) ServePeer(peer net.Conn) {
	_ = peer.SetDeadline(time.Now().Add(pageTimeout))
	var q question
	if readFrame(peer, &q) != nil {
		return
	}
	value, err := c.answer(q)
	switch local, joined := value.(net.Conn); {
	case err != nil:
		_ = writeFrame(peer, reply[any]{Error: err.Error()})
	case !joined:
		_ = writeFrame(peer, reply[any]{Value: value})
	default:
		defer local.Close()
		_ = writeFrame(peer, reply[any]{})
		_ = peer.SetDeadline(time.Time{})
		go func() {
			_, _ = io.Copy(local, peer)
			_ = local.Close()
		}()
		_, _ = io.Copy(peer, local)
	}
}

// ask puts a question to this broker or to another.
func ask[T any](v *visit, node int32, q question) (T, error) {
	var r reply[T]
	q.Caller = v.Caller
	if node == v.c.Node {
		value, err := v.c.answer(q)
		r.Value, _ = value.(T)
		return r.Value, err
	}
	peer, err := v.c.Broker.DialConsole(node)
	if err != nil {
		return r.Value, fmt.Errorf("broker %d: %w", node, err)
	}
	_ = peer.SetDeadline(time.Now().Add(pageTimeout / 3))
	if err = errors.Join(writeFrame(peer, q), readFrame(peer, &r)); r.Error != "" {
		err = errors.New(r.Error)
	}
	if joined, ok := peer.(T); ok && err == nil {
		return joined, peer.SetDeadline(time.Time{})
	}
	if _ = peer.Close(); err != nil {
		err = fmt.Errorf("broker %d: %w", node, err)
	}
	return r.Value, err
}

// askAll gives the answers of the brokers that have one, and tells the page of the others.
func askAll[T any](v *visit, what string) (all []T) {
	nodes := v.c.Broker.Nodes()
	values, errs := make([]T, len(nodes)), make([]error, len(nodes))
	var wait sync.WaitGroup
	for i, node := range nodes {
		wait.Go(func() { values[i], errs[i] = ask[T](v, node, question{What: what}) })
	}
	wait.Wait()
	for i := range nodes {
		if !v.failed(errs[i]) {
			all = append(all, values[i])
		}
	}
	return all
}

// address is where brokers tell an internal session that they are (engine/admin).
const address = "node-%d:9092"

// kafka has a client reach the cluster in the caller's name, without any listener. purpose is "" or forMessages.
func (v *visit) kafka(purpose string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(fmt.Sprintf(address, v.c.Node)), kgo.ClientID("millrace-console"), kgo.DisableClientMetrics(),
		kgo.Dialer(func(_ context.Context, _, to string) (net.Conn, error) {
			var node int32
			if _, err := fmt.Sscanf(to, address, &node); err != nil {
				return nil, fmt.Errorf("console: %s is no broker", to)
			}
			return ask[net.Conn](v, node, question{What: "kafka", Name: purpose})
		}),
	}
}

package sim

import (
	"bytes"
	"encoding/binary"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// clusterClient has a connection to one broker at a time.
type clusterClient struct {
	run     *clusterRun
	at      *node
	conn    *Conn
	in      []byte
	waiting []asked
	corr    int32
	longer  time.Duration // than clientPatience it waits
}

// clientPatience is how long it waits for an answer.
const clientPatience = 700 * time.Millisecond

var clusterFormat = kmsg.NewRequestFormatter(kmsg.FormatterClientID("sim"))

// leader is that of a partition as some broker would tell it, whose image may be old.
func (c *clusterRun) leader(p *modelPart) *node {
	n := anyOf(c, c.nodes)
	if meta := n.member.image.Partition(p.tp); meta != nil && meta.Leader != raftmeta.NoLeader {
		return c.nodes[meta.Leader-1]
	}
	return n
}

// ask sends a request of a flexible version. then gets nil if no answer comes.
func (k *clusterClient) ask(n *node, req kmsg.Request, then func(kmsg.Response)) {
	if k.at != n {
		k.hangUp()
		conn := n.w.Net.Dial(n.lfd)
		k.at, k.conn, conn.OnData, conn.OnClose = n, conn, k.data, k.hangUp
	}
	k.corr++
	resp, corr := req.ResponseKind(), k.corr
	resp.SetVersion(req.GetVersion())
	k.waiting = append(k.waiting, asked{corr, resp, then})
	k.conn.Write(clusterFormat.AppendRequest(nil, req, corr))
	k.run.w.After(clientPatience+k.longer, func() {
		if len(k.waiting) > 0 && k.waiting[0].corr == corr {
			k.hangUp()
		}
	})
}

// hangUp leaves the connection. What it has sent may yet arrive.
func (k *clusterClient) hangUp() {
	if k.conn != nil {
		k.conn.OnData, k.conn.OnClose = nil, nil
		k.conn.Close()
	}
	for _, a := range k.waiting {
		k.run.w.After(time.Microsecond, func() { a.then(nil) })
	}
	k.at, k.conn, k.in, k.waiting = nil, nil, nil, nil
}

func (k *clusterClient) data(p []byte) {
	for k.in = append(k.in, p...); len(k.in) >= 4 && len(k.in) >= 4+int(binary.BigEndian.Uint32(k.in)); {
		size, a := 4+binary.BigEndian.Uint32(k.in), k.waiting[0]
		k.run.check(int32(binary.BigEndian.Uint32(k.in[4:])) == a.corr && a.resp.ReadFrom(k.in[9:size]) == nil,
			"an answer to key %d is not understood", a.resp.Key())
		k.in, k.waiting = k.in[size:], k.waiting[1:]
		a.then(a.resp)
	}
}

// fetch reads what is committed, once.
func (k *clusterClient) fetch(n *node, p *modelPart, at int64, each func(r *batch.Record, value string),
	then func(next, high int64, code protocol.Code)) {
	req := fetchFrom(p.tp.Topic, p.tp.Partition, at, 64<<10)
	req.Version, req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 16, 1, 1, 50
	k.ask(n, req, func(r kmsg.Response) {
		if r == nil || turnedAway(r.(*kmsg.FetchResponse)) {
			then(at, 0, protocol.NetworkException)
			return
		}
		got := &r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		hidden := hiding{coming: got.AbortedTransactions}
		for v, rest, err := batch.Next(got.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
			k.run.check(v.CheckCRC(), "%v: a damaged batch is served", p)
			for it, hide := v.Records(plainOf(v)), hidden.hides(v); !hide && it.Next(); {
				if it.Record.Offset >= at {
					each(&it.Record, unpadded(&it.Record))
				}
			}
			at = v.NextOffset()
		}
		then(at, got.HighWatermark, protocol.Code(got.ErrorCode))
	})
}

// produce sends a batch once.
func (k *clusterClient) produce(n *node, p *modelPart, v batch.View, acks int16, then func(int64, protocol.Code)) {
	req := produceTo(p.tp.Topic, p.tp.Partition, v)
	req.Acks = acks
	k.run.w.Tally[Produced]++
	k.ask(n, req, func(r kmsg.Response) {
		if r == nil {
			then(-1, protocol.NetworkException)
			return
		}
		got := &r.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		then(got.BaseOffset, protocol.Code(got.ErrorCode))
	})
}

// batchOf pads values, a few of them beyond all buffers.
func (c *clusterRun) batchOf(o batch.Options, values ...string) batch.View {
	var b batch.Builder
	if c.harsh && c.w.Chance(0.3) { // a helper looks at it, while the lead may go
		o.Codec = batch.Snappy
	}
	b.Reset(o)
	for _, value := range values {
		pad := c.rng.IntN(anyOf(c, []int{10, 100, 1500}))
		if c.w.Chance(0.002) {
			pad = 80_000
		}
		b.Add(c.w.now.Wall, []byte{byte(c.rng.IntN(8))}, []byte(value+strings.Repeat(" ", pad)), nil)
	}
	v, _ := b.Finish()
	return v
}

// plainOf are the bytes of a batch's records.
func plainOf(v batch.View) []byte {
	if v.Codec() == batch.None {
		return v.RecordBytes()
	}
	plain, err := v.Inflate(nil, 1<<20)
	if err != nil {
		panic(broken("a batch that is served cannot be inflated: " + err.Error()))
	}
	return plain
}

func unpadded(r *batch.Record) string { return string(bytes.TrimRight(r.Value, " ")) }

// repeat has a client do something again and again, until the run ends.
func (c *clusterRun) repeat(pause time.Duration, step func(k *clusterClient, done func())) {
	k := &clusterClient{run: c}
	c.busy++
	var again func()
	again = func() {
		if c.ending {
			c.busy--
			k.hangUp()
			return
		}
		step(k, func() { c.w.After(c.upTo(2*pause), again) })
	}
	again()
}

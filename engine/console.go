package engine

import (
	"cmp"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/conn"
	"millrace/engine/sample"
	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// What the console needs of the cores: connections, samples, and who was refused.

// Connect makes a Kafka connection within the process. No login, ACL, quota or limit of connections applies to it:
// the caller has checked who it is for. Its acts are audited under these names.
func (b *Broker) Connect(principal, host string) (net.Conn, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	b.cores[len(b.cores)-1].inbox.Post(func(c *Core) {
		c.changed.conns++
		c.net.Adopt(&conn.Newcomer{Fd: int32(pair[1]), Listener: conn.Uncounted,
			Internal: &conn.Session{Principal: principal, Mechanism: "console", Internal: true, Host: host}})
	})
	f := os.NewFile(uintptr(pair[0]), "console")
	defer f.Close()
	return net.FileConn(f)
}

// Nodes are this broker and those that are not fenced.
func (b *Broker) Nodes() (ids []protocol.NodeID) {
	for _, k := range b.quorum.Image().Brokers() {
		if !k.Fenced || k.ID == b.cfg.NodeID {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

// Lags fills in how far offsets are behind, where this broker has a replica.
func (b *Broker) Lags(offsets []status.GroupOffset) error {
	parts, err := ask(b, (*Core).partitionFigures, func(*[]status.Partition) {})
	b.fillLag(&status.Snapshot{Partitions: slices.Concat(parts...), Groups: []status.Group{{Offsets: offsets}}})
	return err
}

// Samples are recent produce and fetch requests. Cores take them for ten seconds after each call.
func (b *Broker) Samples() ([]status.Sample, error) {
	all, err := ask(b, func(c *Core) []status.Sample {
		c.sampler = cmp.Or(c.sampler, new(sample.Sampler))
		c.sampler.Until = c.now.Mono.Add(10 * time.Second)
		return c.sampler.Samples()
	}, func(*[]status.Sample) {})
	return slices.Concat(all...), err
}

func (c *Core) sampleTurn(lastEnded clock.Instant) {
	if c.sampler.Turn(lastEnded, c.now.Mono); c.now.Mono > c.sampler.Until {
		c.sampler = nil
	}
}

// trace follows a request, if a sample is due.
func (c *Core) trace(f *conn.Frame) *sample.Trace {
	if f.Session.Internal {
		return nil
	}
	t, to := c.sampler.Begin(f.Key == protocol.Fetch, c.now.Mono), f.To
	if t == nil {
		return nil
	}
	t.Client, t.Began, t.Replicated = shortID(f.Session), c.net.Began(to), c.others != nil
	t.State = func() sample.State {
		cn := c.net.Find(to)
		if cn == nil {
			return sample.Lost
		}
		r, sent := cn.Progress(to)
		switch fetch, _ := r.Task.(*fetchTask); {
		case sent:
			return sample.Sent
		case r.Ready:
			return sample.Answered
		case fetch != nil && fetch.state == planParked:
			return sample.Parked
		}
		return sample.Working
	}
	return t
}

func shortID(s *conn.Session) string { return s.ClientID[:min(len(s.ClientID), 100)] }

// traceAppended tells a trace's core how its records fare on this one.
func (c *Core) traceAppended(t *sample.Trace, home int) {
	end := func(stage int, at clock.Instant) { c.call(home, func(*Core) { t.End(stage, at) }) }
	end(status.StageWait, c.now.Mono)
	if c.sampler != nil {
		c.sampler.AfterTurn(func(at clock.Instant) { end(status.StageStep, at) })
	}
	if c.shard.Staged() > c.shard.Durable() {
		c.await(c.shard.Staged(), func(c *Core) { end(status.StageJournal, c.now.Mono) })
	}
}

// noteRefusal remembers who sent a batch that will not be taken, however often it comes.
func (c *Core) noteRefusal(s *conn.Session, p *producePart) {
	if top := c.topics.byID[p.tp.Topic]; top != nil && !p.code.Retriable() {
		c.stats.Refusals.Note(status.Refusal{Client: shortID(s), Host: s.Host, Topic: top.meta.Name,
			Error: p.code.String(), Bytes: len(p.records), Count: 1, Last: c.now.Wall})
	}
}

// noteDelivery counts the age of the first batch of a response, if that is in memory.
func (c *Core) noteDelivery(t *fetchTask) {
	it := &t.items[t.cuts[0].item]
	s := t.subs[it.core]
	if r := &s.reads[it.read]; !r.cold && len(s.extents[r.from].Mem) >= batch.HeaderSize {
		if written := batch.View(s.extents[r.from].Mem).BaseTimestamp(); written > 0 {
			c.stats.EndToEnd.Observe((c.now.Wall - written) * 1000)
		}
	}
}

package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/netio"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/segment"
)

// rig drives cores without threads, clock or kernel: the test is the driver.
type rig struct {
	t      testing.TB
	fs     *vfs.Mem
	cores  []*Core
	quorum *raftmeta.Local
	now    clock.Now
	ins    []Input
	outs   []Output
	done   [][]netio.Completion
	ends   map[int32]*end
	nextFd int32
	held   bool // journal writes do not complete
	unread bool // nor do reads
	parked [][]netio.Op
	watch  func([]netio.Op) // sees those of each turn

	measure bool
	mallocs uint64

	computed int // jobs that compute
}

// end is the test's side of one connection.
type end struct {
	core int
	recv *netio.Op // the receive that waits
	in   []byte    // written, not yet received
	got  []byte    // sent by the core
	shut bool
	slow bool // takes what it is sent by take only
	send *netio.Op
}

// newRig has as many journals as cores, or as is said.
func newRig(t testing.TB, cores int, journals ...int) *rig {
	return newRigWith(t, cores, func(cfg *Config) { cfg.Journals = append(journals, cores)[0] })
}

func newRigWith(t testing.TB, cores int, change func(*Config)) *rig {
	r := &rig{t: t, fs: vfs.NewMem(1), ends: make(map[int32]*end), nextFd: 1000}
	r.now = clock.Now{Mono: 1_000_000, Wall: 1_700_000_000_000}
	cfg := Defaults()
	cfg.Journals = cores
	cfg.Cores, cfg.FS, cfg.DataDir, cfg.Log = cores, r.fs, "/data", slog.New(slog.DiscardHandler)
	cfg.MemoryBytes, cfg.CacheBytes = int64(cores)*256<<20, int64(cores)*32<<20
	cfg.JournalFile, cfg.JournalMaxBytes, cfg.Seed = 8<<20, int64(cores)*32<<20, 7
	change(&cfg)
	r.quorum = raftmeta.NewLocal(raftmeta.Empty(), nil)
	r.quorum.Propose(raftmeta.RegisterBroker{ID: cfg.NodeID, Endpoints: []raftmeta.Endpoint{
		{Listener: "PLAINTEXT", Host: "broker", Port: 9092},
	}}, func(_ raftmeta.Outcome, err error) {
		if err != nil {
			t.Fatal(err)
		}
	})
	r.open(&cfg)
	return r
}

func (r *rig) open(cfg *Config) {
	var err error
	if r.cores, err = openCores(cfg, r.quorum, func() clock.Now { return r.now }); err != nil {
		r.t.Fatal(err)
	}
	for _, c := range r.cores {
		c.onFatal = func(err error) { r.t.Fatal(err) }
	}
	r.ins, r.outs = make([]Input, cfg.Cores), make([]Output, cfg.Cores)
	r.done, r.parked = make([][]netio.Completion, cfg.Cores), make([][]netio.Op, cfg.Cores)
}

// restart kills the broker with its connections, and starts it again.
func (r *rig) restart() {
	r.fs.Kill()
	clear(r.ends)
	r.quorum = raftmeta.NewLocal(r.quorum.Image(), nil)
	r.open(r.cores[0].cfg)
}

// openCores opens storage as cfg says and joins the cores over it.
func openCores(cfg *Config, quorum raftmeta.Quorum, now func() clock.Now) (cores []*Core, err error) {
	n := int64(cfg.Cores)
	var pools []*arena.Pool
	for range cfg.Cores {
		pools = append(pools, arena.New(cfg.MemoryBytes/n))
	}
	known := (&Broker{cfg: *cfg, quorum: quorum}).known()
	shards, _, err := segment.Open(segment.Options{
		FS: cfg.FS, Dir: cfg.DataDir, Pools: pools[:cfg.Journals], JournalFile: cfg.JournalFile,
		JournalMax: cfg.JournalMaxBytes / n, CacheBytes: cfg.CacheBytes / n, Log: cfg.Log, Now: now,
	}, cfg.Journals, known)
	if err != nil {
		return nil, err
	}
	for i := range cfg.Cores {
		p := parts{id: i, cfg: cfg, pool: pools[i], quorum: quorum,
			addrs: func(int32) (string, string) { return "127.0.0.1", "127.0.0.1" },
			bound: []Listener{{Name: "PLAINTEXT", Host: "broker", Port: 9092}}}
		if i < len(shards) {
			p.shard = shards[i]
		}
		cores = append(cores, newCore(p))
	}
	link(cores)
	return cores, nil
}

// connect makes a connection on a core.
func (r *rig) connect(core int) int32 {
	r.nextFd++
	fd := r.nextFd
	r.ends[fd] = &end{core: core}
	r.cores[core].inbox.Post(func(c *Core) { c.changed.conns++; c.net.Adopt(&conn.Newcomer{Fd: fd, Host: "127.0.0.1"}) })
	r.run()
	return fd
}

// run turns every core once, and then those that their driver would wake, until all sleep.
func (r *rig) run() {
	for i := range r.cores {
		r.turn(i)
	}
	for busy := true; busy; {
		busy = false
		for i, c := range r.cores {
			mail := slices.ContainsFunc(c.from, func(q *spscQueue) bool { return q != nil && q.head.Load() != q.tail.Load() })
			if mail || len(r.done[i]) > 0 || c.inbox.full.Load() || r.outs[i].Next <= r.now.Mono {
				r.turn(i)
				busy = true
			}
		}
	}
}

func (r *rig) turn(i int) {
	c, in, out := r.cores[i], &r.ins[i], &r.outs[i]
	in.Now = r.now
	in.Done = append(in.Done[:0], r.done[i]...)
	r.done[i] = r.done[i][:0]
	c.Gather(in)
	r.counted(func() { c.Step(in, out) })
	if c.Perform(out); r.watch != nil {
		r.watch(out.Ops)
	}
	for j := range out.Ops {
		r.do(i, &out.Ops[j])
	}
	for _, job := range out.Jobs {
		if job.Computes {
			r.computed++
		}
		v := job.Run()
		c.inbox.Post(func(c *Core) { job.Then(c, v) })
	}
}

func (r *rig) complete(core int, tag netio.Tag, res int) {
	r.done[core] = append(r.done[core], netio.Completion{Tag: tag, Res: int32(res)})
}

func (r *rig) do(core int, op *netio.Op) {
	switch op.Kind {
	case netio.OpRecv, netio.OpPoll:
		e := r.ends[op.Fd]
		cp := *op
		e.recv, e.core = &cp, core
		r.feed(op.Fd)
	case netio.OpSend:
		cp := *op
		r.ends[op.Fd].send = &cp
		if !r.ends[op.Fd].slow {
			r.take(op.Fd, 1<<30)
		}
	case netio.OpWrite, netio.OpRead, netio.OpSync:
		if r.held && op.Kind == netio.OpWrite || r.unread && op.Kind == netio.OpRead {
			r.parked[core] = append(r.parked[core], *op)
			return
		}
		r.file(core, op)
	case netio.OpQueued:
		r.complete(core, op.Tag, 0)
	case netio.OpShutdown:
		e := r.ends[op.Fd]
		e.shut = true
		if r.feed(op.Fd); e.send != nil {
			r.complete(core, e.send.Tag, -int(syscall.EPIPE))
			e.send = nil
		}
	case netio.OpCancel:
		for _, e := range r.ends {
			if e.core == core && e.recv != nil && e.recv.Tag == op.Target {
				e.recv = nil
				r.complete(core, op.Target, -int(syscall.ECANCELED))
			}
		}
	}
}

// file does an operation on a file, which must succeed.
func (r *rig) file(core int, op *netio.Op) {
	var n int
	var err error
	switch op.Kind {
	case netio.OpWrite:
		n, err = r.fs.WriteFd(op.Fd, op.Mem, op.Off, op.Flags&netio.Dsync != 0)
		for i := 0; i < len(op.Vec) && err == nil; i++ { // joined, they would not be aligned
			var more int
			more, err = r.fs.WriteFd(op.Fd, unsafeBytes(op.Vec[i]), op.Off+int64(n), op.Flags&netio.Dsync != 0)
			n += more
		}
	case netio.OpRead:
		if n, err = r.fs.ReadFd(op.Fd, op.Mem, op.Off); n > 0 || errors.Is(err, io.EOF) {
			err = nil
		}
	case netio.OpSync:
		err = r.fs.SyncFd(op.Fd)
	default:
		panic(fmt.Sprintf("op kind %d", op.Kind))
	}
	if err != nil {
		panic(fmt.Sprint("file op: ", err))
	}
	r.complete(core, op.Tag, n)
}

// release lets parked journal writes, and reads, complete.
func (r *rig) release() {
	r.held, r.unread = false, false
	for i := range r.parked {
		for j := range r.parked[i] {
			r.file(i, &r.parked[i][j])
		}
		r.parked[i] = r.parked[i][:0]
	}
	r.run()
}

func (r *rig) feed(fd int32) {
	e := r.ends[fd]
	if e.recv == nil {
		return
	}
	op := e.recv
	switch {
	case e.shut:
		e.recv = nil
		r.complete(e.core, op.Tag, 0)
	case len(e.in) == 0:
	case op.Kind == netio.OpPoll:
		e.recv = nil
		r.complete(e.core, op.Tag, 1)
	case op.Flags&netio.WaitAll != 0 && len(e.in) < len(op.Mem):
	default:
		n := copy(op.Mem, e.in)
		e.in = e.in[:copy(e.in, e.in[n:])]
		e.recv = nil
		r.complete(e.core, op.Tag, n)
	}
}

// take reads up to n bytes as a client, of what the core sends.
func (r *rig) take(fd int32, n int) {
	e := r.ends[fd]
	if e.send == nil {
		return
	}
	before := len(e.got)
	e.got = append(e.got, e.send.Mem[:min(len(e.send.Mem), n)]...)
	for _, v := range e.send.Vec {
		e.got = append(e.got, unsafeBytes(v)[:min(int(v.Len), n-(len(e.got)-before))]...)
	}
	r.complete(e.core, e.send.Tag, len(e.got)-before)
	e.send = nil
}

// write sends bytes as a client. Those of a large request other than Produce take their time, as they do on a core.
func (r *rig) write(fd int32, b []byte) {
	e := r.ends[fd]
	e.in = append(e.in, b...)
	r.feed(fd)
	r.run()
	const perMilli = 64 << 10
	if len(b) <= perMilli || protocol.Key(binary.BigEndian.Uint16(b[4:])) == protocol.Produce {
		return
	}
	for left := len(b); left > 0 && len(e.in) > 0; left -= perMilli {
		r.now.Mono += 1_000_000
		r.run()
	}
}

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("rig"))

// ask sends a request and decodes the answer, which must have come.
func (r *rig) ask(fd int32, req kmsg.Request) kmsg.Response {
	r.t.Helper()
	r.write(fd, formatter.AppendRequest(nil, req, 42))
	return r.answer(fd, req)
}

func (r *rig) answer(fd int32, req kmsg.Request) kmsg.Response {
	r.t.Helper()
	e := r.ends[fd]
	if len(e.got) < 8 {
		r.t.Fatalf("no answer to %s v%d", protocol.Key(req.Key()), req.GetVersion())
	}
	size := int(binary.BigEndian.Uint32(e.got))
	body := append([]byte(nil), e.got[8:4+size]...)
	e.got = e.got[:copy(e.got, e.got[4+size:])]
	resp := req.ResponseKind()
	if protocol.Key(req.Key()).ResponseHeader(req.GetVersion()) >= 1 {
		body = body[1:]
	}
	if err := resp.ReadFrom(body); err != nil {
		r.t.Fatalf("answer to %s v%d: %v", protocol.Key(req.Key()), req.GetVersion(), err)
	}
	return resp
}

// create makes a topic.
func (r *rig) create(name string, parts int32, configs ...raftmeta.Config) protocol.TopicID {
	r.t.Helper()
	r.run() // with an image that has a broker
	topic, _ := r.cores[0].admin.FirstUse(name)
	topic.Replicas, topic.Configs = slices.Repeat(topic.Replicas[:1], int(parts)), configs
	r.quorum.Propose(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{topic}},
		func(o raftmeta.Outcome, err error) {
			if err != nil || o.Code() != protocol.None {
				r.t.Fatal(err, o)
			}
		})
	r.run()
	return topic.ID
}

// records is one batch of n records.
func records(n int, value string) []byte {
	var b batch.Builder
	b.Reset(batch.Options{})
	for range n {
		b.Add(1_700_000_000_000, []byte("key"), []byte(value), nil)
	}
	v, err := b.Finish()
	if err != nil {
		panic(err)
	}
	return append([]byte(nil), v...)
}

func produceRequest(topic string, part int32, recs []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, -1, 30000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Partition, rp.Records = part, recs
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}

func fetchRequest(topic string, part int32, offset int64, wait int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 12, wait, 1, 1<<20
	req.SessionEpoch = -1
	rt := kmsg.NewFetchRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewFetchRequestTopicPartition()
	rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes, rp.CurrentLeaderEpoch = part, offset, 1<<20, -1
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}

// produced is the answer's only partition.
func produced(t testing.TB, resp kmsg.Response) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	p := resp.(*kmsg.ProduceResponse)
	if len(p.Topics) != 1 || len(p.Topics[0].Partitions) != 1 {
		t.Fatalf("want one partition: %+v", p)
	}
	return p.Topics[0].Partitions[0]
}

package sim

import (
	"slices"
	"syscall"
	"time"

	"millrace/engine"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/controller"
)

// agreedList stands for raft, and does the worst that raft may: proposals come late, past other ones and past
// controllers, are lost, or are agreed without an answer; brokers get images late, and skip some.
type agreedList struct {
	run        *clusterRun
	images     []*raftmeta.Image // by index
	controller *controller.Controller
	away       int // faults for which there is no majority
	late       float64
}

func (l *agreedList) start(c *clusterRun) {
	l.run, l.images, l.late = c, []*raftmeta.Image{raftmeta.Empty()}, anyOf(c, []float64{0.02, 0.1, 0.4})
	l.elect()
	l.govern()
}

func (l *agreedList) last() *raftmeta.Image { return l.images[len(l.images)-1] }

// elect brings a controller that knows nothing.
func (l *agreedList) elect() {
	l.controller = controller.New(controller.Options{Node: 1, Session: clusterSession}, l.run.w.now.Mono)
}

func (l *agreedList) reachable(id protocol.NodeID) bool {
	return l.away == 0 && l.run.cut[[2]protocol.NodeID{id, 0}] == 0
}

// delay is how long something takes to the quorum, or from there.
func (l *agreedList) delay() time.Duration {
	if c := l.run; !c.healing && c.w.Chance(l.late) {
		return c.upTo(2 * clusterSession)
	}
	return l.run.upTo(2 * time.Millisecond)
}

func (l *agreedList) govern() {
	c := l.run
	c.w.After(20*time.Millisecond, l.govern)
	if l.away > 0 {
		return
	}
	for _, cmd := range l.controller.Step(c.w.now.Mono, l.last()) {
		c.w.After(l.delay()/4, func() { l.agree(cmd) })
	}
}

func (l *agreedList) agree(cmd raftmeta.Command) raftmeta.Outcome {
	c, before := l.run, l.last()
	raw, _ := raftmeta.Encode(cmd)
	m, out, err := raftmeta.Apply(before, before.Index()+1, raw)
	c.check(err == nil, "%T: %v", cmd, err)
	l.images = append(l.images, m)
	c.inspectImage(before)
	for _, n := range c.nodes {
		if n.broker != nil {
			n.member.deliver(m, func() {})
		}
	}
	return out
}

// listMember is raftmeta.Peers for one start of a broker.
type listMember struct {
	node     *node
	image    *raftmeta.Image
	onImage  func(*raftmeta.Image)
	take     func(protocol.NodeID, raftmeta.Route, raftmeta.Socket)
	starting bool // proposals are answered at once
	closed   bool
	silent   bool // its connections ended without a word
}

func (m *listMember) open(o engine.QuorumOptions) (raftmeta.Quorum, error) {
	m.onImage = o.OnImage
	return m, nil
}

// after lets something happen in this start of the broker.
func (m *listMember) after(d time.Duration, do func()) {
	if !m.closed {
		m.node.w.After(d, do)
	}
}

// deliver brings an image, now and then by way of a snapshot.
func (m *listMember) deliver(img *raftmeta.Image, then func()) {
	c := m.node.run
	m.after(m.node.lag+c.list.delay()/2, func() {
		if !c.list.reachable(m.node.id) {
			m.after(30*time.Millisecond, func() { m.deliver(img, then) })
			return
		}
		if img.Index() > m.image.Index() {
			if m.image = img; c.w.Chance(0.05) {
				m.image, _ = raftmeta.DecodeImage(raftmeta.EncodeImage(img))
			}
			m.onImage(m.image)
		}
		then()
	})
}

func (m *listMember) Propose(cmd raftmeta.Command, done func(raftmeta.Outcome, error)) {
	c := m.node.run
	if m.starting {
		out := c.list.agree(cmd)
		m.image = c.list.last()
		done(out, nil)
		return
	}
	reaches := c.list.reachable(m.node.id)
	answered := reaches && (c.healing || !c.w.Chance(0.1))
	if !answered {
		c.w.Tally[Undecided]++
		m.after(c.upTo(clusterSession/2), func() { done(raftmeta.Outcome{}, raftmeta.ErrNoLeader) })
	}
	if answered || reaches && c.w.Chance(0.7) {
		c.w.After(c.list.delay(), func() {
			c.overtake(cmd, func() {
				if out := c.list.agree(cmd); answered {
					m.deliver(c.list.last(), func() { done(out, nil) })
				}
			})
		})
	}
}

func (m *listMember) Heartbeat(h raftmeta.Heartbeat, done func(raftmeta.Lease, error)) {
	c := m.node.run
	if !c.list.reachable(m.node.id) {
		done(raftmeta.Lease{}, raftmeta.ErrNoLeader)
		return
	}
	lease := c.list.controller.Heartbeat(c.w.now.Mono, c.list.last(), h)
	m.node.lease = max(m.node.lease, c.w.now.Mono.Add(lease.For))
	m.after(c.list.delay()/4, func() { done(lease, nil) })
}

func (m *listMember) Dial(to protocol.NodeID, r raftmeta.Route, done func(raftmeta.Socket, error)) {
	c, from := m.node.run, m.node
	m.after(c.upTo(2*time.Millisecond), func() {
		other := c.nodes[to-1]
		if other.broker == nil || other.paused > 0 || other.ended() || c.cuts(from.id, to) || c.cuts(to, from.id) {
			m.after(c.list.delay()/4, func() { done(raftmeta.Socket{}, syscall.ECONNREFUSED) })
			return
		}
		here, there := from.w.Net.Pair(), other.w.Net.Pair()
		c.connect(m, here, other.member, there)
		c.connect(other.member, there, m, here)
		other.member.take(from.id, r, raftmeta.Socket{Fd: there.fd})
		done(raftmeta.Socket{Fd: here.fd}, nil)
	})
}

func (m *listMember) Accept(take func(protocol.NodeID, raftmeta.Route, raftmeta.Socket)) {
	m.take = take
}

func (m *listMember) Image() *raftmeta.Image { return m.image }

func (m *listMember) Self() (string, raftmeta.Identity) { return "simulated-cluster-id-1", m.node.self }

func (m *listMember) Close() error { return nil }

// The list has no members to tell of, or to change.

func (m *listMember) Figures() raftmeta.QuorumFigures { return raftmeta.QuorumFigures{Leader: -1} }

func (m *listMember) Describe(done func(raftmeta.Members, error)) {
	c := m.node.run
	if !c.list.reachable(m.node.id) {
		done(raftmeta.Members{}, raftmeta.ErrNoLeader)
		return
	}
	seen := raftmeta.Members{Image: c.list.last().Index()}
	m.after(c.list.delay()/4, func() { done(seen, nil) })
}

func (m *listMember) SetVoter(_ protocol.NodeID, _ [16]byte, _ bool, done func(raftmeta.Item)) {
	done(raftmeta.Item{Code: protocol.VoterNotFound})
}

// pipe is one direction of a connection between two brokers. What a cut holds back arrives when it has healed, however
// late that is.
type pipe struct {
	from, to protocol.NodeID
	in, out  *Conn
	held     []byte
	ended    bool
}

func (c *clusterRun) cuts(from, to protocol.NodeID) bool {
	return c.cut[[2]protocol.NodeID{from, to}] > 0
}

func (c *clusterRun) connect(from *listMember, in *Conn, to *listMember, out *Conn) {
	p := &pipe{from: from.node.id, to: to.node.id, in: in, out: out}
	c.pipes = append(slices.DeleteFunc(c.pipes, func(p *pipe) bool { return p.out.over }), p)
	in.OnData = func(b []byte) {
		p.held = append(p.held, b...)
		c.flow(p)
	}
	in.OnClose = func() {
		p.ended = !from.silent
		c.flow(p)
	}
}

func (c *clusterRun) flow(p *pipe) {
	if c.cuts(p.from, p.to) {
		if len(p.held) > pipeSize {
			p.in.Stall()
		}
		return
	}
	p.out.Write(p.held)
	if p.held = nil; p.ended {
		p.out.Close()
	}
	if p.in.stalled {
		p.in.Resume()
	}
}

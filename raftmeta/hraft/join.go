package hraft

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/peerport"
)

// memberKey has who a directory is, beside term and vote: they are lost together or not at all.
const memberKey = "Member"

// member is what is stored there.
type member struct {
	Cluster   string // "": it has neither founded nor joined one yet
	Node      protocol.NodeID
	Directory [16]byte
	Starts    uint64
}

// ErrMember refuses to run a directory of a cluster without its peers.
var ErrMember = errors.New("the data directory is that of a member of a cluster: start it with --peers")

func readMember(s raft.StableStore) (m member, found bool, err error) {
	b, err := s.Get([]byte(memberKey))
	if err != nil || len(b) == 0 {
		return m, false, err
	}
	return m, true, json.Unmarshal(b, &m)
}

// become makes durable who this node is, and says so from then on.
func (n *Node) become(m member) error {
	b, _ := json.Marshal(m) // of plain fields
	if err := (stableStore{n.store, n.latch}).Set([]byte(memberKey), b); err != nil {
		return err
	}
	n.self.Store(&peerport.Hello{
		Cluster: m.Cluster, Node: m.Node, Peers: strings.Join(slices.Sorted(slices.Values(n.c.Peers)), ","),
		Identity: raftmeta.Identity{Directory: m.Directory, Starts: m.Starts, Peer: n.c.Address},
	})
	return nil
}

// serverOf is a directory as raft knows it. An emptied disk is another server, with no vote (KIP-853).
func serverOf(node protocol.NodeID, directory [16]byte) raft.Server {
	id := fmt.Sprintf("%d:%s", node, protocol.TopicID(directory))
	return raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)}
}

// parseID gives node −1 for no server.
func parseID(id raft.ServerID) (protocol.NodeID, [16]byte) {
	number, text, _ := strings.Cut(string(id), ":")
	node, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return -1, [16]byte{}
	}
	directory, _ := protocol.ParseTopicID(text)
	return protocol.NodeID(node), directory
}

func (n *Node) server() raft.Server { return serverOf(n.o.Node, n.self.Load().Directory) }

// randomID has no leading dash in its text, which tools would take for a flag.
func randomID() (id protocol.TopicID) {
	for id.IsZero() || id.String()[0] == '-' {
		_, _ = rand.Read(id[:]) // never fails, says its documentation
	}
	return id
}

func (n *Node) join() error {
	m, err := n.identify()
	if err == nil {
		err = n.become(m)
	}
	if err != nil {
		return err
	}
	n.loops.Go(func() { n.port.Serve(n.c.Listener) })
	founded := false
	if m.Cluster == "" {
		if m.Cluster, founded, err = n.discover(); err != nil {
			return err
		}
	} else if err := n.belongs(m); err != nil {
		return err
	}
	if n.c.ID != "" && n.c.ID != m.Cluster {
		return fmt.Errorf("the cluster is %s, not %s", m.Cluster, n.c.ID)
	}
	if err := errors.Join(n.become(m), n.start()); err != nil {
		return err
	}
	n.loops.Go(n.loop)
	n.loops.Go(n.watchCommits)
	if founded && n.pause(n.c.Timeout/4) || slices.Equal(n.voters(), []raft.ServerID{n.server().ID}) {
		n.campaign() // the other founders have heard of the cluster by then
	}
	if err := n.catchUp(m.Starts == 0); err != nil {
		return err
	}
	if slices.Contains(n.c.Peers, n.c.Address) && !slices.Contains(n.voters(), n.server().ID) {
		n.o.Log.Warn("this node is one of its peers, and has no vote: millrace cluster voters add",
			"voters", len(n.voters()))
	}
	m.Starts++
	return n.become(m)
}

// belongs refuses a directory that a peer refuses, and one that is outnumbered by peers of another cluster: as the
// only voter of its own it would serve beside them.
func (n *Node) belongs(m member) error {
	all, err := n.survey()
	if errors.Is(err, peerport.ErrRefused) {
		return err
	}
	count := map[string]int{m.Cluster: 1}
	for _, h := range all {
		if h.Cluster != "" && h.Directory != m.Directory {
			count[h.Cluster]++
		}
	}
	for cluster, peers := range count {
		if peers > count[m.Cluster] {
			return fmt.Errorf("the data directory is of cluster %s, and %d peers are of %s", m.Cluster, peers, cluster)
		} else if cluster != m.Cluster {
			n.o.Log.Warn("a peer is of another cluster", "here", m.Cluster, "there", cluster)
		}
	}
	return nil
}

// identify finds out whose directory this is. That of a broker without peers becomes a cluster's first.
func (n *Node) identify() (member, error) {
	m, found, err := readMember(n.store)
	if err != nil {
		return m, err
	}
	used, err := n.used()
	switch known := n.c.Directory != [16]byte{}; {
	case err != nil:
		return m, err
	case found && m.Node != n.o.Node:
		return m, fmt.Errorf("the data directory belongs to node %d, and this is node %d", m.Node, n.o.Node)
	case found && known && m.Directory != n.c.Directory:
		return m, errors.New("it is of another data directory than meta.properties")
	case !used && (known || m.Starts > 0):
		return m, fmt.Errorf("%w: empty the whole data directory, and it joins as a new one", ErrLost)
	case found:
		return m, nil
	case !known:
		n.c.Directory = randomID()
	}
	m = member{Node: n.o.Node, Directory: n.c.Directory}
	if used {
		img, err := alone(n.o, n.store, n.latch, serverOf(m.Node, m.Directory))
		m.Cluster = cmp.Or(img.ClusterID(), n.c.ID, randomID().String())
		return m, err
	}
	return m, nil
}

// used says whether the directory has entries or a snapshot.
func (n *Node) used() (bool, error) {
	log, err := openLog(n.o, logStore{n.store, n.latch}, &logger{to: n.o.Log, name: "raft"})
	if err != nil {
		return false, err
	}
	last, err := log.LastIndex()
	return last > 0 || log.newest.Load() != nil, err
}

// alone makes a server the only one, and takes all that its log has for agreed.
func alone(o Options, st *store, l *latch, self raft.Server) (*raftmeta.Image, error) {
	f, words := newFSM(l), &logger{to: o.Log, name: "raft"}
	log, err := openLog(o, logStore{st, l}, words)
	if err == nil {
		_, net := raft.NewInmemTransport(self.Address)
		err = raft.RecoverCluster(config(o, self.ID, words, nil), f, log, stableStore{st, l}, log, net,
			raft.Configuration{Servers: []raft.Server{self}})
	}
	return f.image.Load(), errors.Join(err, l.check())
}

// Recover makes a stopped member the only voter of its cluster, whose majority is lost for good. What the others had
// agreed on without it is lost with them.
func Recover(o Options) (*raftmeta.Image, error) {
	o.defaults()
	l := newLatch(o.OnFatal)
	st, err := openGuarded(o, l)
	if err != nil {
		return nil, err
	}
	defer st.Close()
	m, _, err := readMember(st)
	if err != nil || m.Cluster == "" {
		return nil, errors.Join(errors.New("hraft: the directory is of no member of a cluster"), err)
	}
	self := serverOf(m.Node, m.Directory)
	img, err := alone(o, st, l, self)
	if err == nil {
		err = fenceAll(o, st, l, img)
	}
	if err != nil {
		return nil, err
	}
	return alone(o, st, l, self)
}

// fenceAll writes behind the snapshot that all brokers stopped at once, which makes all in-sync replicas eligible.
// Otherwise the survivor's restart would leave its partitions to the lost ones.
func fenceAll(o Options, st *store, l *latch, img *raftmeta.Image) error {
	fence := raftmeta.BrokerState{State: raftmeta.Fenced}
	for _, b := range img.Brokers() {
		fence.Brokers = append(fence.Brokers, raftmeta.Member{ID: b.ID, Epoch: b.Epoch})
	}
	log, err := openLog(o, logStore{st, l}, &logger{to: o.Log, name: "raft"})
	if err != nil {
		return err
	}
	snapshots, err := log.List()
	if err != nil {
		return err
	}
	term, err := st.GetUint64([]byte(termKey))
	if term += recoveredTerms; err == nil {
		err = stableStore{st, l}.SetUint64([]byte(termKey), term)
	}
	if err != nil {
		return err
	}
	for i, cmd := range []raftmeta.Command{fence, raftmeta.AllocateProducerIDs{Count: recoveredIDs}} {
		data, err := raftmeta.Encode(cmd)
		if err == nil {
			err = log.StoreLog(&raft.Log{Index: snapshots[0].Index + 1 + uint64(i), Term: term, Data: data})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recoveredIDs are producer ids that a recovery skips: the lost majority may have given some out without the survivor.
const recoveredIDs = 1 << 30

// recoveredTerms are skipped by a recovery. A broker that got further than the survivor must not have an entry with the
// index and term of one that is written since: Raft takes the two for the same.
const recoveredTerms = 1 << 16

// survey greets all peers. The error tells of those that did not answer.
func (n *Node) survey() (answered []peerport.Hello, err error) {
	all, errs := make([]peerport.Hello, len(n.c.Peers)), make([]error, len(n.c.Peers))
	var wg sync.WaitGroup
	for i, addr := range n.c.Peers {
		wg.Go(func() { all[i], errs[i] = n.greet(addr) })
	}
	wg.Wait()
	for i := range all {
		if errs[i] == nil {
			answered = append(answered, all[i])
		}
	}
	return answered, errors.Join(errs...)
}

func (n *Node) greet(addr string) (peerport.Hello, error) {
	c, h, err := n.port.Dial(addr, peerport.Survey, 0, raftmeta.Route{})
	if err == nil {
		_ = c.Close()
	}
	return h, err
}

// persist tries until there is no more reason to wait, and tells that reason now and then.
func (n *Node) persist(what string, try func() (wait, err error)) error {
	for tell := time.Now().Add(2 * time.Second); ; {
		wait, err := try()
		if wait == nil || err != nil {
			return err
		}
		if time.Now().After(tell) {
			tell = time.Now().Add(10 * time.Second)
			n.o.Log.Warn(what, "why", oneLine(wait))
		}
		if !n.pause(n.c.Timeout / 10) {
			return errors.Join(raftmeta.ErrClosed, wait)
		}
	}
}

// discover finds the cluster that the peers have, or founds it (I7).
func (n *Node) discover() (cluster string, founded bool, err error) {
	err = n.persist("waiting for peers: a cluster is founded when all are there", func() (wait, err error) {
		all, silent := n.survey()
		for _, h := range all {
			if cluster != "" && h.Cluster != "" && h.Cluster != cluster {
				return nil, fmt.Errorf("the peers are of two clusters, %s and %s", cluster, h.Cluster)
			}
			cluster = cmp.Or(cluster, h.Cluster)
		}
		if cluster != "" {
			return nil, nil
		}
		servers, wait := n.founders(all)
		if wait = cmp.Or(silent, wait); wait != nil {
			return wait, nil
		}
		cluster, founded = cmp.Or(n.c.ID, randomID().String()), true
		n.o.Log.Info("cluster founded", "cluster_id", cluster, "voters", len(servers))
		return nil, bootstrap(logStore{n.store, n.latch}, stableStore{n.store, n.latch},
			raft.NewDiscardSnapshotStore(), servers...)
	})
	return cluster, founded, err
}

// founders are the first voters, if it is for this node to name them.
func (n *Node) founders(all []peerport.Hello) (servers []raft.Server, wait error) {
	slices.SortFunc(all, func(a, b peerport.Hello) int { return cmp.Compare(a.Node, b.Node) })
	for i, h := range all {
		switch {
		case h.Peers != n.self.Load().Peers:
			return nil, fmt.Errorf("node %d was started with other peers: %s", h.Node, h.Peers)
		case i > 0 && h.Node == all[i-1].Node:
			return nil, fmt.Errorf("%s and %s have the same node id, %d", all[i-1].Peer, h.Peer, h.Node)
		}
		servers = append(servers, serverOf(h.Node, h.Directory))
	}
	if len(servers) == 0 || servers[0] != n.server() {
		return nil, errors.New("the peer with the lowest node id has not founded it yet")
	}
	return servers, nil
}

// catchUp has the leader take this node in, and waits for what it has agreed on. One that is new asks once more
// then, for its vote.
func (n *Node) catchUp(isNew bool) error {
	// Who had this node id before may have died a moment ago.
	var refused time.Time
	caughtUp := false
	return n.persist("waiting for the quorum: a majority of its voters has to run", func() (wait, err error) {
		a, wait := n.askAnybody(&Request{Join: &Joining{Votes: caughtUp}})
		switch {
		case errors.Is(wait, peerport.ErrRefused):
			return nil, wait
		case wait != nil:
			return wait, nil
		case a.Item.Code != protocol.None:
			if refused = cmp.Or(refused, time.Now()); time.Since(refused) > 3*n.c.Controller.Session {
				return nil, errors.New(a.Item.Message)
			}
			return errors.New(a.Item.Message), nil
		case !n.fsm.await(n.ctx, a.Outcome.Index, proposalPatience) || len(n.servers()) == 0:
			return errors.New("the metadata has not come yet"), nil
		case isNew && !caughtUp:
			caughtUp = true
			return errors.New("its vote is being asked for"), nil
		}
		return nil, n.admit(*n.self.Load())
	})
}

// askAnybody is for a node that the leader may not know, and so does not tell who leads.
func (n *Node) askAnybody(q *Request) (*Answer, error) {
	if id := n.leader(); id != "" {
		return n.askOf(id, q, proposalPatience)
	}
	all, err := n.survey()
	for _, h := range all {
		a, failed := n.askOf(serverOf(h.Node, h.Directory).ID, q, proposalPatience)
		if failed != nil && a != nil && a.Leader.Peer != "" {
			n.book.note(a.Leader.Node, a.Leader.Identity)
			a, failed = n.askOf(serverOf(a.Leader.Node, a.Leader.Directory).ID, q, proposalPatience)
		}
		if failed == nil {
			return a, nil
		}
	}
	return nil, cmp.Or(err, raftmeta.ErrNoLeader)
}

package hraft

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"millrace/bench/process"
	"millrace/internal/parallel"
	"millrace/protocol"
	"millrace/raftmeta"
)

var leaderKills = flag.Int("kills", 20, "of the quorum's leader in TestLeaderKills")

// trio are members in this process, with real sockets and files.
type trio struct {
	t     *testing.T
	o     [3]Options
	c     [3]Cluster
	nodes [3]atomic.Pointer[Node]
	pass  [3]func(bytes int) bool // see filtered; nil: all does
}

func newTrio(t *testing.T) *trio {
	r := &trio{t: t}
	var peers []string
	for i := range 3 {
		peers = append(peers, fmt.Sprintf("127.0.0.%d:%d", i+1, process.FreePort()))
	}
	for i := range 3 {
		r.o[i] = Options{Dir: t.TempDir(), Node: protocol.NodeID(i + 1), Trailing: 4, Log: slog.New(slog.DiscardHandler),
			OnFatal: func(err error) { t.Error(err) }}
		r.c[i] = Cluster{Address: peers[i], Peers: peers, Secret: []byte("secret"), Timeout: 300 * time.Millisecond}
		t.Cleanup(func() { r.kill(i) })
	}
	return r
}

func (r *trio) try(i int, patience time.Duration) (err error) {
	c := r.c[i]
	if c.Listener, err = net.Listen("tcp", c.Address); err != nil {
		return err
	}
	if r.pass[i] != nil {
		c.Listener = filtered{c.Listener, r.pass[i]}
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	n, err := Join(ctx, r.o[i], c)
	r.nodes[i].Store(n)
	return err
}

func (r *trio) start(which ...int) *trio {
	r.t.Helper()
	if err := parallel.Do(len(which), 3, func(i int) error { return r.try(which[i], time.Minute) }); err != nil {
		r.t.Fatal(err)
	}
	return r
}

// kill ends a member without a word to the others. What kill -9 does to its files is kill_test.go's.
func (r *trio) kill(i int) {
	if n := r.nodes[i].Swap(nil); n != nil {
		n.end()
		_ = n.Close()
	}
}

func (r *trio) until(what string, is func() bool) {
	r.t.Helper()
	for late := time.Now().Add(time.Minute); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(late) {
			r.t.Fatalf("never: %s", what)
		}
	}
}

func (r *trio) leader() (i int) {
	r.until("a leader", func() bool {
		i = (i + 1) % 3
		n := r.nodes[i].Load()
		return n != nil && n.inOffice()
	})
	return i
}

func proposed(n *Node, cmd raftmeta.Command) bool {
	done := make(chan bool, 1)
	n.Propose(cmd, func(o raftmeta.Outcome, err error) { done <- err == nil && o.Code() == protocol.None })
	return <-done
}

func (r *trio) agree(cmd raftmeta.Command) {
	r.t.Helper()
	r.until("agreement", func() bool { return proposed(r.nodes[r.leader()].Load(), cmd) })
}

func (r *trio) same() *raftmeta.Image {
	r.t.Helper()
	r.agree(raftmeta.SetFeatures{})
	of := func(i int) string { return string(raftmeta.EncodeImage(r.nodes[i].Load().Image())) }
	r.until("equal images", func() bool { return of(0) == of(1) && of(1) == of(2) })
	return r.nodes[0].Load().Image()
}

func TestLeaderKills(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	r.agree(raftmeta.RegisterBroker{ID: 1})
	var exists sync.Map // as it was acknowledged
	var count atomic.Int64
	var load sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for i := range 3 {
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				n, id := r.nodes[i].Load(), randomID()
				if n == nil || !proposed(n, raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{{ID: id, Name: id.String(), Replicas: [][]protocol.NodeID{{1}}}}}) {
					continue
				}
				if stays := count.Add(1)%2 == 0; stays || proposed(n, raftmeta.DeleteTopics{IDs: []protocol.TopicID{id}}) {
					exists.Store(id, stays)
				}
			}
		})
	}
	for round := range *leaderKills {
		i, before := r.leader(), count.Load()
		r.kill(i)
		r.until("progress", func() bool { return count.Load() > before+10 })
		if round%3 == 0 {
			_ = r.nodes[r.leader()].Load().run.Load().Snapshot()
		}
		r.start(i)
	}
	stop()
	load.Wait()
	m := r.same()
	for id, stays := range exists.Range {
		if (m.TopicByID(id.(protocol.TopicID)) != nil) != stays {
			t.Errorf("topic %v should exist: %v", id, stays)
		}
	}
	t.Logf("%d kills, %d topics", *leaderKills, count.Load())
}

// A leader appends what nobody gets, up to before, at or behind where the others then have a snapshot.
func TestSnapshotOverDivergedLog(t *testing.T) {
	for _, beyond := range []int{-5, 0, 50} {
		r := newTrio(t).start(0, 1, 2)
		r.same()
		r.kill(0)
		for range 20 {
			r.agree(raftmeta.SetFeatures{})
		}
		for _, i := range []int{1, 2} {
			r.kill(i) // for another term
			r.start(i)
		}
		r.agree(raftmeta.SetFeatures{})
		for _, i := range []int{1, 2} {
			if err := r.nodes[i].Load().run.Load().Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		r.diverge(0, uint64(int(r.nodes[r.leader()].Load().run.Load().log.newest.Load().Index)+beyond))
		r.start(0)
		r.kill(r.leader())
		r.agree(raftmeta.SetFeatures{}) // it counts for the majority
		for i := range 3 {
			r.kill(i)
		}
		if m := r.start(0, 1, 2).same(); m.NextProducerID() != 0 {
			t.Errorf("%d: what was never agreed is applied", beyond)
		}
	}
}

func (r *trio) diverge(i int, to uint64) {
	o := r.o[i]
	o.defaults()
	l := newLatch(o.OnFatal)
	st, err := openGuarded(o, l)
	if err != nil {
		r.t.Fatal(err)
	}
	defer st.Close()
	var e raft.Log
	log := logStore{st, l}
	last, _ := st.LastIndex()
	_ = log.GetLog(last, &e) // failures go to OnFatal
	e.Data, _ = raftmeta.Encode(raftmeta.AllocateProducerIDs{Count: 1})
	for e.Index, e.Type = last+1, raft.LogCommand; e.Index <= to; e.Index++ {
		_ = log.StoreLog(&e)
	}
}

func TestNoClusterWithoutAll(t *testing.T) {
	for want, spoil := range map[string]func(r *trio){
		"refused":      func(r *trio) { r.c[2].Address = "127.0.0.1:0" },
		"same secret":  func(r *trio) { r.c[2].Secret = []byte("another") },
		"other peers":  func(r *trio) { r.c[2].Peers = r.c[2].Peers[1:] },
		"same node id": func(r *trio) { r.o[2].Node = 1 },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			r := newTrio(t)
			spoil(r)
			var wg sync.WaitGroup
			for i := range 3 {
				wg.Go(func() {
					if err := r.try(i, time.Duration(2+min(i, 1))*time.Second); err == nil || i == 0 && !strings.Contains(err.Error(), want) {
						t.Errorf("node %d: %v", i+1, err)
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestDisks(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	refused := func(dir, want string) {
		t.Helper()
		r.o[2].Dir = dir
		if err := r.try(2, time.Minute); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("want %q: %v", want, err)
		}
	}
	own, old := r.o[2].Dir, t.TempDir()
	r.kill(2)
	if err := os.CopyFS(old, os.DirFS(own)); err != nil {
		t.Fatal(err)
	}
	_, id := r.start(2).nodes[2].Load().Self()
	r.agree(raftmeta.Register{Broker: raftmeta.Broker{ID: 3, Identity: id}})
	r.same()
	r.kill(2)
	r.kill(1)
	refused(old, "old copy")
	refused(old, "old copy")
	refused(r.o[1].Dir, "belongs to node 2")
	if _, err := Open(Options{Dir: own, Node: 3}); !errors.Is(err, ErrMember) {
		t.Fatalf("without peers: %v", err)
	}
	r.o[2].Dir = t.TempDir()
	if err := r.try(2, 2*time.Second); err == nil {
		t.Fatal("an emptied disk makes a majority")
	}
	r.start(1, 2).same()
	if n := r.nodes[2].Load(); slices.Contains(n.voters(), n.server().ID) {
		t.Fatal("an emptied disk has a vote")
	}
}

func TestStalledLog(t *testing.T) {
	fatal := make(chan error, 1)
	l := newLatch(func(err error) { fatal <- err })
	l.patience = 50 * time.Millisecond
	err := l.write("log append", func() error {
		<-fatal // comes while the write hangs
		return nil
	})
	if !errors.Is(err, ErrPoisoned) {
		t.Fatal(err)
	}
}

// Brokers take the index in a description for all that was agreed. A leader without a majority of the voters cannot
// know that, whoever else follows it.
func TestLeaderAloneDescribesNothing(t *testing.T) {
	r := newTrio(t)
	for i := range r.c {
		r.c[i].Timeout = 2 * time.Second // it is asked long before it would step down
	}
	i := r.start(0, 1, 2).leader()
	n := r.nodes[i].Load()
	r.until("three voters", func() bool { return len(n.voters()) == 3 })
	describe := func() error {
		_, err := n.askOf(n.server().ID, &Request{Describe: true}, time.Minute)
		return err
	}
	if err := errors.Join(n.raft().DemoteVoter(r.nodes[(i+1)%3].Load().server().ID, 0, 0).Error(), describe()); err != nil {
		t.Fatal(err)
	}
	if r.kill((i + 2) % 3); describe() == nil {
		t.Fatal("it speaks for the quorum")
	}
}

// A member that got further than the survivor of a recovery ends with the survivor's image.
func TestRecoveryBehindAnother(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	r.same()
	for i := range 3 {
		r.kill(i)
	}
	if err := os.RemoveAll(r.o[2].Dir); err != nil {
		t.Fatal(err)
	}
	img, err := Recover(r.o[0])
	if err != nil {
		t.Fatal(err)
	}
	r.diverge(1, img.Index())
	if m := r.start(0).start(1, 2).same(); m.NextProducerID() != recoveredIDs {
		t.Error("producer ids go on at", m.NextProducerID())
	}
}

// I6: a leader without room does not keep the cluster from making topics.
func TestLeaderWithFullDiskResigns(t *testing.T) {
	r := newTrio(t)
	var full [3]atomic.Bool
	for i := range 3 {
		r.o[i].free = func() (int64, error) {
			if full[i].Load() {
				return MinFree - 1, nil
			}
			return MinFree, nil
		}
	}
	r.start(0, 1, 2).agree(raftmeta.RegisterBroker{ID: 1})
	first := r.leader()
	r.kill((first + 1) % 3) // it is as far as the other, and no successor
	full[first].Store(true)
	tries := 0 // one that fails may be agreed all the same
	r.until("agreement", func() bool { tries++; return proposed(r.nodes[r.leader()].Load(), topicNamed(tries)) })
}

// A lead that is offered to a member that is away stays, and commands are taken again.
func TestTransferToWhoIsAway(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	r.same()
	first := r.leader()
	away := r.nodes[(first+1)%3].Load().server()
	r.kill((first + 1) % 3)
	_ = r.nodes[first].Load().raft().LeadershipTransferToServer(away.ID, away.Address).Error() // it times out
	r.agree(raftmeta.SetFeatures{})
}

// Each election takes room in the log: a lead that went round for days would use up the last of it.
func TestLeadStaysWhileAllDisksAreFull(t *testing.T) {
	r := newTrio(t)
	var full [3]atomic.Bool
	var offers offerCount
	for i := range 3 {
		r.c[i].Controller.Session, r.o[i].Log = time.Second, slog.New(slog.NewTextHandler(&offers, nil))
		r.o[i].free = func() (int64, error) {
			if full[i].Load() {
				return MinFree - 1, nil
			}
			return MinFree, nil
		}
	}
	r.start(0, 1, 2).agree(raftmeta.RegisterBroker{ID: 1})
	beat := func() {
		for i := range 3 {
			done := make(chan struct{})
			r.nodes[i].Load().Heartbeat(raftmeta.Heartbeat{}, func(raftmeta.Lease, error) { close(done) })
			<-done
		}
	}
	first := r.leader()
	full[(first+1)%3].Store(true)
	full[(first+2)%3].Store(true)
	beat()
	full[first].Store(true)
	end := time.Now().Add(4 * time.Second) // a leader looks at its disk once a second
	r.until("some looks", func() bool { beat(); return time.Now().After(end) })
	if offers.Load() > 0 {
		t.Fatal("the lead was offered to who has no room")
	}
	spent := r.leader()
	r.until("a leader with spare files", func() bool {
		r.nodes[spent].Load().store.fs.left.Store(1)
		beat()
		return r.leader() != spent
	})
	roomy := 3 - spent - r.leader()
	full[roomy].Store(false)
	r.until("a leader with room", func() bool { beat(); return r.leader() == roomy })
}

// offerCount counts the offers of the lead in a log.
type offerCount struct{ atomic.Int32 }

func (c *offerCount) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "another voter is asked to lead") {
		c.Add(1)
	}
	return len(line), nil
}

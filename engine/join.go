package engine

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/engine/admin"
	"millrace/internal/admin/status"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// How a broker that has peers takes its place among them, before its cores run and after they have ended.

// join registers this start.
func (b *Broker) join() error {
	if !b.quorum.Image().Clustered() {
		if err := b.ask(raftmeta.SetFeatures{Features: admin.ClusterFeatures()}); err != nil {
			return err
		}
	}
	if err := b.agreeOnPolicy(); err != nil {
		return err
	}
	_, id := b.others.Self()
	lossy, err := b.lossy(id)
	if err == nil {
		err = b.markExposed(lossy)
	}
	if err != nil {
		return err
	}
	k := raftmeta.Broker{ID: b.cfg.NodeID, Rack: b.cfg.Rack, Endpoints: endpoints(b.bound), Identity: id,
		Journals: int32(b.cfg.Journals), Supports: admin.Supports()}
	_, _ = rand.Read(k.Incarnation[:]) // never fails, says its documentation
	start := raftmeta.Register{Broker: k, Lossless: !lossy, Empty: b.opening.Logs == 0}
	if b.quorum.Image().Admits(start) != nil { // amid a rolling upgrade
		start.Empty = false
	}
	out, err := b.agree(start)
	if err != nil {
		return fmt.Errorf("engine: the cluster does not take this broker: %w", err)
	}
	if b.epoch = out.BrokerEpoch; lossy {
		b.cfg.Log.Warn("acknowledged records may be lost here: its replicas lead again when they have caught up")
	}
	if n := awaitingOperator(b.quorum.Image(), k.ID); n > 0 {
		b.cfg.Log.Warn("no replica is known to be whole: partitions wait for an unclean election",
			"partitions", n)
	}
	return b.markExposed(false)
}

// awaitingOperator counts the partitions with a replica on a broker that no start of any broker gives a leader.
func awaitingOperator(img *raftmeta.Image, id protocol.NodeID) (n int) {
	for _, t := range img.Topics() {
		unclean := img.Policy(t).Unclean
		for _, p := range t.Partitions {
			if !unclean && len(p.ISR)+len(p.ELR) == 0 && len(p.Replicas) > 1 && slices.Contains(p.Replicas, id) {
				n++
			}
		}
	}
	return n
}

// agreeOnPolicy makes settings of this broker the cluster's defaults where it has none: all have to go by the same.
func (b *Broker) agreeOnPolicy() error {
	all := raftmeta.ResourceEdits{Resource: raftmeta.Resource{Type: raftmeta.ResourceBroker}}
	for _, name := range []string{raftmeta.MinInSync, raftmeta.UncleanElection} {
		own, given := b.cfg.Static[name]
		switch agreed, set := b.quorum.Image().Configs(all.Resource).Get(name); {
		case given && !set:
			b.cfg.Log.Info("this broker's setting becomes the cluster's default", "setting", name, "value", own)
			all.Edits = append(all.Edits, raftmeta.ConfigEdit{Name: name, Value: own})
		case given && own != agreed:
			b.cfg.Log.Warn("the cluster's default is in force, not this broker's setting: see millrace config",
				"setting", name, "here", own, "cluster", agreed)
		case !given && name == raftmeta.UncleanElection && strings.EqualFold(agreed, "true"): // as after its line went
			b.cfg.Log.Warn("the cluster's default allows unclean elections: see millrace config", "setting", name)
		}
	}
	if len(all.Edits) == 0 {
		return nil
	}
	return b.ask(raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{all}})
}

// The file "exposed" is there while a broker acknowledges what is only in the page cache, with the id of the kernel's
// boot in it. When something may have been lost it says so instead, until the cluster knows.
const (
	exposedFile = "exposed"
	exposedLost = "lost"
)

func (b *Broker) exposed() (string, error) {
	text, err := b.cfg.FS.ReadFile(filepath.Join(b.cfg.DataDir, exposedFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return string(text), err
}

// noteEmptied comes before storage is opened, which makes an emptied directory look like any other: a start may end
// between that and its registration.
func (b *Broker) noteEmptied() error {
	if b.others == nil {
		return nil
	}
	if _, id := b.others.Self(); id.Starts == 1 || b.hasManifest(b.cfg.DataDir) {
		return nil
	}
	return b.markExposed(true)
}

// lossy says whether this directory may lack something that it has acknowledged. Journals that were flushed before
// every acknowledgement are as good as a clean stop.
func (b *Broker) lossy(id raftmeta.Identity) (bool, error) {
	boot, err := b.exposed()
	rebooted := boot != "" && boot != b.cfg.Cluster.Boot && !b.opening.Clean
	return boot == exposedLost || rebooted || id.Starts == 1 && b.mayHaveLost, err
}

func (b *Broker) markExposed(lost bool) error {
	want := ""
	if lost {
		want = exposedLost
	} else if b.cfg.Durability == segment.Write {
		want = cmp.Or(b.cfg.Cluster.Boot, "an unknown boot")
	}
	if have, err := b.exposed(); err != nil || have == want {
		return err
	}
	return b.cfg.FS.WriteFile(filepath.Join(b.cfg.DataDir, exposedFile), []byte(want))
}

// meetPeers has the cores take part in the cluster.
func (b *Broker) meetPeers() {
	b.joined = make(chan struct{})
	b.cores[0].member.joined = func() { close(b.joined) }
	b.cores[0].inbox.Post((*Core).heartbeatNow)
	b.others.Accept(func(from protocol.NodeID, r raftmeta.Route, s raftmeta.Socket) {
		b.cores[uint32(r.To)%uint32(b.cfg.Journals)].inbox.Post(func(c *Core) { c.dialled(from, r, s) })
	})
}

// awaitPeers waits until this broker is unfenced. A founder waits a little for the others, too, so that the first topic
// finds them.
func (b *Broker) awaitPeers() {
	select {
	case <-b.joined:
	case err := <-b.fatal:
		b.fatal <- err
		return
	}
	_, id := b.others.Self()
	for until := time.Now().Add(b.cfg.Cluster.Session); id.Starts == 1 && time.Now().Before(until); {
		if b.clusterFigures().Active >= b.others.Figures().Voters {
			return
		}
		time.Sleep(eagerHeartbeat)
	}
}

// signOff spares the others a session's wait for what only this broker could lead.
func (b *Broker) signOff() {
	done := make(chan struct{})
	cmd := raftmeta.BrokerState{State: raftmeta.Fenced, Brokers: []raftmeta.Member{{ID: b.cfg.NodeID, Epoch: b.epoch}}}
	b.quorum.Propose(cmd, func(raftmeta.Outcome, error) { close(done) })
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

// whole says why the next broker of a rolling restart had better wait.
func (b *Broker) whole() error {
	switch f := b.clusterFigures(); {
	case !b.quorum.Image().Broker(b.cfg.NodeID).Active():
		return errors.New("fenced, or shutting down")
	case f.Leader < 0:
		return errors.New("the metadata quorum has no leader")
	case f.Lacking > 0:
		return fmt.Errorf("%d partitions with a replica here are under-replicated", f.Lacking)
	}
	return nil
}

// clusterFigures counts what the image says.
func (b *Broker) clusterFigures() status.Cluster {
	img, self := b.quorum.Image(), b.cfg.NodeID
	q := raftmeta.QuorumFigures{Leader: self, Term: 1, Last: img.Index(), Committed: img.Index(), Voters: 1}
	if b.others != nil {
		q = b.others.Figures()
	}
	f := status.Cluster{Leader: q.Leader, Term: q.Term, Last: q.Last, Committed: q.Committed, Voters: q.Voters,
		ClockAhead: q.ClockAhead, Partitions: img.PartitionCount()}
	count := func(n *int, is bool) {
		if is {
			*n++
		}
	}
	for _, k := range img.Brokers() {
		count(&f.Active, !k.Fenced)
		count(&f.Fenced, k.Fenced)
	}
	for _, t := range img.Topics() {
		y := img.Policy(t)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			leads := p.Leader == self
			count(&f.Offline, p.Leader == raftmeta.NoLeader)
			count(&f.Displaced, p.Leader != p.Replicas[0])
			count(&f.Short, p.UnderReplicated())
			count(&f.Lacking, p.UnderReplicated() && slices.Contains(p.Replicas, self))
			count(&f.Leads, leads)
			count(&f.UnderReplicated, leads && p.UnderReplicated())
			count(&f.UnderMin, leads && len(p.ISR) < y.Min(p))
			count(&f.AtMin, leads && len(p.ISR) == y.Min(p))
			count(&f.Reassigning, leads && p.Reassigning())
		}
	}
	return f
}

package engine

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/engine/admin"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment/manifest"
)

// meta.properties ties a data directory to a cluster and a node, in Kafka's names.

// ErrOtherCluster: the data directory belongs to another cluster than the one asked for.
var ErrOtherCluster = errors.New("another cluster's data")

// directoryIDs are those of a data directory.
type directoryIDs struct {
	public [16]byte // directory.id: DescribeQuorum tells it
	// storage.id is in its files, and no client is told it. Records lie in the journal as they came, and a start looks
	// for commits at every block: who knew it could forge one. Directories of earlier versions have only the first.
	storage [16]byte
}

// identity reads or writes every meta.properties, founds the cluster on first start, and
// returns the first directory's ids.
func (b *Broker) identity() (dir directoryIDs, err error) {
	if dir, err = b.firstIdentity(); err != nil {
		return dir, err
	}
	cluster := b.quorum.Image().ClusterID()
	for _, also := range b.cfg.AlsoDirs {
		if err := b.alsoIdentity(also, cluster); err != nil {
			return dir, err
		}
	}
	return dir, nil
}

// knownAs reads who the data directory has been so far.
func (b *Broker) knownAs(o *QuorumOptions) error {
	have, err := b.readIdentity(filepath.Join(b.cfg.DataDir, "meta.properties"))
	if err != nil || have == nil {
		return err
	}
	o.Cluster = have["cluster.id"]
	o.Directory, err = protocol.ParseTopicID(have["directory.id"])
	return errors.Join(err, b.mustBeOurs(b.cfg.DataDir, have, o.Cluster))
}

// hasManifest says that storage may have been opened with dir as its first.
func (b *Broker) hasManifest(dir string) bool {
	for _, name := range manifest.Paths(dir) {
		if _, err := b.cfg.FS.Stat(name); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return false
}

// mustBeInOrder refuses data directories of which the first is not the one that was.
func (b *Broker) mustBeInOrder() error {
	for _, dir := range b.cfg.AlsoDirs {
		if b.hasManifest(dir) && !b.hasManifest(b.cfg.DataDir) {
			return fmt.Errorf("engine: %s has the metadata: name it first among the data directories", dir)
		}
	}
	return nil
}

// mustBeUnused refuses a directory without meta.properties that has something in a folder.
func (b *Broker) mustBeUnused(dir, folder, what string) error {
	entries, _ := b.cfg.FS.List(filepath.Join(dir, folder))
	if slices.ContainsFunc(entries, func(name string) bool { return name != "lost+found" }) { // it may be a mount point
		return fmt.Errorf("engine: %s has %s but no meta.properties", dir, what)
	}
	return nil
}

// alsoIdentity ties a further data directory to the cluster and the node.
func (b *Broker) alsoIdentity(dir, cluster string) error {
	name := filepath.Join(dir, "meta.properties")
	have, err := b.readIdentity(name)
	if err != nil {
		return err
	}
	if have != nil {
		return b.mustBeOurs(dir, have, cluster)
	}
	if err := b.mustBeUnused(dir, "log", "partitions"); err != nil {
		return err
	}
	_, err = b.writeIdentity(name, cluster, [16]byte{})
	return err
}

// mustBeOurs refuses a directory of another node or cluster.
func (b *Broker) mustBeOurs(dir string, have map[string]string, cluster string) error {
	if id := have["node.id"]; id != strconv.Itoa(int(b.cfg.NodeID)) {
		return fmt.Errorf("engine: %s belongs to node %s, this is node %d",
			filepath.Join(dir, "meta.properties"), id, b.cfg.NodeID)
	}
	if cluster == "" {
		return fmt.Errorf("engine: %s has data but the raft/ of %s is empty or missing: "+
			"its topics are unknown", dir, b.cfg.DataDir)
	}
	if have["cluster.id"] != cluster {
		return fmt.Errorf("engine: %s is of cluster %s, the raft directory of %s of cluster %s",
			filepath.Join(dir, "meta.properties"), have["cluster.id"], b.cfg.DataDir, cluster)
	}
	return nil
}

func (b *Broker) firstIdentity() (dir directoryIDs, err error) {
	name := filepath.Join(b.cfg.DataDir, "meta.properties")
	have, err := b.readIdentity(name)
	if err != nil {
		return dir, err
	}
	cluster := b.quorum.Image().ClusterID()
	if want := b.cfg.ClusterID; want != "" && cluster != "" && want != cluster {
		return dir, fmt.Errorf("engine: %w: %s is of cluster %s, not of %s", ErrOtherCluster,
			b.cfg.DataDir, cluster, want)
	}
	if have == nil {
		return b.found(name, cluster)
	}
	if err := b.mustBeOurs(b.cfg.DataDir, have, cluster); err != nil {
		return dir, err
	}
	if dir.public, err = protocol.ParseTopicID(have["directory.id"]); err != nil {
		return dir, fmt.Errorf("engine: %s: directory.id: %w", name, err)
	}
	if dir.storage, err = protocol.ParseTopicID(cmp.Or(have["storage.id"], have["directory.id"])); err != nil {
		return dir, fmt.Errorf("engine: %s: storage.id is no id", name)
	}
	return dir, nil
}

func (b *Broker) readIdentity(name string) (map[string]string, error) {
	text, err := b.cfg.FS.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	m := make(map[string]string)
	for line := range strings.SplitSeq(string(text), "\n") {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(k, "#") {
			m[k] = v
		}
	}
	if m["version"] != "1" {
		return nil, fmt.Errorf("engine: %s: version %q is not one that this program reads", name, m["version"])
	}
	return m, nil
}

// found makes a new identity. The cluster is agreed on first: a crash in between leaves
// a cluster without meta.properties, which the next start completes.
func (b *Broker) found(name, cluster string) (dir directoryIDs, err error) {
	if err := cmp.Or(b.mustBeUnused(b.cfg.DataDir, "journal", "journals"),
		b.mustBeUnused(b.cfg.DataDir, "log", "partitions")); err != nil {
		return dir, err
	}
	wanted, self := b.cfg.ClusterID, raftmeta.Identity{}
	if b.others != nil {
		wanted, self = b.others.Self()
	}
	if cluster == "" {
		cluster = cmp.Or(wanted, newID())
		if err := b.ask(raftmeta.InitCluster{ClusterID: cluster, Features: admin.Features()}); err != nil {
			return dir, err
		}
	}
	return b.writeIdentity(name, cluster, self.Directory)
}

// writeIdentity gives a directory its ids, the public one unless it has that.
func (b *Broker) writeIdentity(name, cluster string, public [16]byte) (dir directoryIDs, err error) {
	if dir.public = public; public == [16]byte{} {
		_, _ = rand.Read(dir.public[:]) // never fails, says its documentation
	}
	_, _ = rand.Read(dir.storage[:])
	return dir, b.cfg.FS.WriteFile(name, MetaProperties(cluster, b.cfg.NodeID, dir.public, dir.storage))
}

// MetaProperties is the text of that file. No client may learn the id that storage's files have.
func MetaProperties(cluster string, node protocol.NodeID, directory, storage [16]byte) []byte {
	return fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\nstorage.id=%s\n",
		cluster, node, protocol.TopicID(directory), protocol.TopicID(storage))
}

// newID is a random id in Kafka's form: 22 characters, no leading dash.
func newID() string {
	for {
		var raw [16]byte
		_, _ = rand.Read(raw[:]) // never fails, says its documentation
		if s := base64.RawURLEncoding.EncodeToString(raw[:]); s[0] != '-' {
			return s
		}
	}
}

// ask proposes a command and waits: for the time before the cores run.
func (b *Broker) ask(cmd raftmeta.Command) error {
	_, err := b.agree(cmd)
	return err
}

// agree tries until the quorum has a leader. What a start proposes may be agreed twice.
func (b *Broker) agree(cmd raftmeta.Command) (raftmeta.Outcome, error) {
	type result struct {
		raftmeta.Outcome
		err error
	}
	for done := make(chan result, 1); ; {
		b.quorum.Propose(cmd, func(o raftmeta.Outcome, err error) { done <- result{o, err} })
		select {
		case r := <-done:
			if r.err == nil && r.Code() != protocol.None {
				r.err = fmt.Errorf("%w: %s", r.Code(), r.Items[0].Message)
			}
			if !errors.Is(r.err, raftmeta.ErrNoLeader) {
				return r.Outcome, r.err
			}
			b.cfg.Log.Warn("waiting for the quorum: a majority of its voters has to run")
			time.Sleep(eagerHeartbeat)
		case <-time.After(30 * time.Second):
			return raftmeta.Outcome{}, errors.New("engine: the metadata quorum does not answer")
		}
	}
}

// register tells the cluster that this broker is here, and where.
func (b *Broker) register() error {
	if b.others != nil {
		return b.join()
	}
	if err := b.finalize(); err != nil {
		return err
	}
	var inc [16]byte
	_, _ = rand.Read(inc[:])
	err := b.ask(raftmeta.RegisterBroker{
		ID: b.cfg.NodeID, Incarnation: inc, Rack: b.cfg.Rack, Endpoints: endpoints(b.bound),
		NewEpochs: b.mayHaveLost,
	})
	if err != nil {
		return err
	}
	return b.markExposed(false)
}

// finalize has the cluster agree on features that this program has, and that the one did not have which
// made the data directory.
func (b *Broker) finalize() error {
	img, missing := b.quorum.Image(), []raftmeta.Feature(nil)
	for _, f := range admin.Features() {
		if img.Feature(f.Name) == 0 {
			missing = append(missing, f)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return b.ask(raftmeta.SetFeatures{Features: missing})
}

// purgeEach topics are named in one command. All of a long run may be more than the quorum takes.
const purgeEach = 4096

// purge tells the cluster that nothing is left here of topics deleted before this start:
// opening storage removed it.
func (b *Broker) purge() error {
	var ids []protocol.TopicID
	for _, d := range b.opened.DeletedTopics() {
		if slices.Contains(d.Pending, b.cfg.NodeID) {
			ids = append(ids, d.ID)
		}
	}
	for some := range slices.Chunk(ids, purgeEach) {
		if err := b.ask(raftmeta.Purged{Broker: b.cfg.NodeID, IDs: some}); err != nil {
			return err
		}
	}
	return nil
}

func deletedTopics(img *raftmeta.Image) map[protocol.TopicID]bool {
	m := make(map[protocol.TopicID]bool)
	for _, d := range img.DeletedTopics() {
		m[d.ID] = true
	}
	return m
}

package sim

import (
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/vfs"
	"millrace/segment"
	"millrace/segment/partdir"
)

// What happens to the files of one broker in a cluster.

// secondDir is the other log directory of brokers that have two.
const secondDir = "/also"

// relocate sends replicas to one of the log directories.
func (c *clusterRun) relocate(n *node) {
	dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: partdir.Root(anyOf(c, []string{dataDir, secondDir}))}
	for _, p := range c.parts {
		if c.w.Chance(0.3) {
			dir.Topics = append(dir.Topics,
				kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: p.topic, Partitions: []int32{p.tp.Partition}})
		}
	}
	k := &clusterClient{run: c}
	k.ask(n, &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}},
		func(kmsg.Response) { k.hangUp() })
}

// failDisk orders an I/O error. A broker that it has met is started again, if it has not left by itself.
func (c *clusterRun) failDisk(n *node) {
	if n.broker == nil || n.trouble != nil || c.durability == segment.Write {
		return
	}
	d := n.w.disorder(n.fs, places)
	n.trouble = d
	c.w.After(c.upTo(faultMost), func() {
		switch {
		case n.trouble != d:
		case d.hit():
			c.kill(n, c.w.Chance(0.5))
		default:
			n.repair()
		}
	})
}

func (n *node) repair() {
	n.trouble.over(n.w)
	n.fs.Clear()
	n.trouble = nil
}

// rot damages records that all replicas have, while their broker is down: once in a run. From then on no other copy of
// them is taken away.
func (c *clusterRun) rot(n *node, p *modelPart) {
	meta, dir := c.list.last().Partition(p.tp), partdir.Path(dataDir, p.topic, p.tp.Partition)
	names, _ := n.w.Disk.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, partdir.Log) })
	if c.rotten != nil || len(names) < 2 || len(meta.ISR) < 3 || meta.Reassigning() || n.broker == nil ||
		!c.mayLose(n) {
		return
	}
	i := c.rng.IntN(len(names) - 1)
	next, _ := partdir.BaseOf(names[i+1])
	c.kill(n, false)
	name := path.Join(dir, names[i])
	if file, err := n.w.Disk.Stat(name); err == nil && file.Size() > 0 && next <= int64(len(p.epochs)) {
		c.check(c.damage(n.w.Disk, name, c.rng.Int64N(file.Size())) == nil, "%s cannot be changed", name)
		c.rotten, n.rotten = p, true
		c.w.Tally[Rotten]++
	}
}

func (c *clusterRun) damage(disk *vfs.Mem, name string, at int64) error {
	switch c.rng.IntN(6) {
	case 0:
		return disk.Remove(name)
	case 1:
		return disk.RemoveAll(path.Dir(name))
	case 2:
		return vfs.Resize(disk, name, vfs.ReadWrite, at)
	}
	return disk.Flip(name, at, 1<<c.rng.IntN(8))
}

// readPastBadSectors has every read of a leader's files fail. A client that asks the leader gets all records anyway.
func (c *clusterRun) readPastBadSectors(p *modelPart) {
	n := c.nodes[c.list.last().Partition(p.tp).Leader-1]
	n.fs.Add(&vfs.Rule{Calls: vfs.CallRead, Name: p.String() + "/0", Err: syscall.EIO})
	c.readAll(p, func() *node { return c.leader(p) }, 0)
	n.fs.Clear()
}

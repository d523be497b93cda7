package sim

import (
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Logs that go from one data directory to another while they are worked on: in runs that have moves, and several
// directories.

// relocate now and then wants a log in any directory: its own calls a relocation off. One whose copy is nearly
// whole is moved to the shard that it is on.
func (c *shardCore) relocate() {
	s := c.s
	if s.moves == nil || len(s.also) == 0 || len(c.parts) == 0 {
		return
	}
	oneIn := 5
	if slices.ContainsFunc(c.parts, c.relocates) {
		oneIn = 500 // else only the shortest logs would ever arrive
	}
	if p := c.parts[s.moves.IntN(len(c.parts))]; !p.dropped && s.moves.IntN(oneIn) == 0 {
		roots := append([]string{dataDir}, s.also...)
		c.shard.LimitRelocations(1 << (19 + s.moves.IntN(12)))
		c.shard.Relocate(p.log, roots[s.moves.IntN(len(roots))])
	}
	for _, p := range c.parts {
		if c.move == nil && p.log == c.shard.Relocated() && c.shard.BeginMove(p.log, c.number) {
			c.move = &moveOn{p: p, to: c}
		}
	}
}

func (c *shardCore) relocates(p *part) bool {
	if p.dropped {
		return false
	}
	to, _, _ := c.shard.Future(p.log)
	return to != ""
}

// simRelocator sends partitions of any topic to other log directories, and looks where they are. Its rule: each is
// in one of them, with at most one copy in another.
type simRelocator struct {
	b    *brokerRun
	link *link
	seen map[namedPartition]string // the directories of the last look, in this life
}

type namedPartition struct {
	topic string
	index int32
}

func newRelocator(b *brokerRun) {
	r := &simRelocator{b: b}
	r.link = newLink(b, r.send, func() { r.seen = nil })
}

func (r *simRelocator) send() {
	b := r.b
	if b.ending {
		return
	}
	topics, roots := b.image.Topics(), append([]string{dataDir}, b.also...)
	t := topics[b.moves.IntN(len(topics))]
	index := int32(b.moves.IntN(len(t.Partitions)))
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.SetVersion(2)
	req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: path.Join(roots[b.moves.IntN(len(roots))], "log"),
		Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: t.Name, Partitions: []int32{index}}}}}
	r.link.ask(req, func(resp kmsg.Response) {
		code := protocol.Code(resp.(*kmsg.AlterReplicaLogDirsResponse).Topics[0].Partitions[0].ErrorCode)
		gone := code == protocol.UnknownTopicOrPartition || code == protocol.ReplicaNotAvailable
		b.check(code == protocol.None || gone || b.refused(code), "%s: AlterReplicaLogDirs: %v", t.Name, code)
		r.link.soon(10*time.Millisecond, r.look)
	})
}

func (r *simRelocator) look() {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.SetVersion(4)
	r.link.ask(req, func(resp kmsg.Response) {
		homes, copies := map[namedPartition]string{}, map[namedPartition]string{}
		for _, d := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					in, name := homes, namedPartition{t.Topic, p.Partition}
					if p.IsFuture {
						in = copies
					} else if was := r.seen[name]; was != "" && was != d.Dir {
						r.b.w.Tally[Relocated]++
					}
					r.b.check(in[name] == "" && homes[name] != d.Dir && copies[name] != d.Dir,
						"%v is described twice, the second time in %s", name, d.Dir)
					in[name] = d.Dir
				}
			}
		}
		r.seen = homes
		r.send()
	})
}

package admin

import (
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// DescribeLogDirs tells how much space partitions take in each log directory.
func (k *Cluster) DescribeLogDirs(rq *request.Request, req *kmsg.DescribeLogDirsRequest) {
	var all []PartitionWork
	var found []*held
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	var ends []int                                 // where each topic's partitions end in found
	seen := make(map[protocol.TopicPartition]bool) // of those asked for: each is told once
	add := func(top *raftmeta.Topic, index int32) {
		if top.Has(index) && slices.Contains(top.Partitions[index].Replicas, k.Node) {
			h := &held{index: index}
			found = append(found, h)
			all = append(all, on(top, index, nil, func(part Partition, ok func()) {
				h.root, h.bytes = part.Log().Root(), part.Log().Bytes()
				h.future, h.copied, h.lag = part.Future()
				ok()
			}))
		}
	}
	describe := func(top *raftmeta.Topic, indexes []int32) {
		from := len(found)
		if indexes == nil {
			for i := range top.Partitions {
				add(top, int32(i))
			}
		}
		for _, i := range indexes {
			if tp := (protocol.TopicPartition{Topic: top.ID, Partition: i}); !seen[tp] {
				seen[tp] = true
				add(top, i)
			}
		}
		if len(found) > from {
			rt := kmsg.NewDescribeLogDirsResponseDirTopic()
			rt.Topic = top.Name
			topics, ends = append(topics, rt), append(ends, len(found))
		}
	}
	if req.Topics == nil {
		for _, t := range k.core.Image().Topics() {
			describe(t, nil)
		}
	}
	for i := range req.Topics {
		if top := k.core.Image().Topic(req.Topics[i].Topic); top != nil {
			describe(top, append([]int32{}, req.Topics[i].Partitions...))
		}
	}
	k.core.OnPartitions(all, func() { k.answerLogDirs(rq, topics, ends, found) })
}

// held is where a partition's files are, and how many bytes; no root: deleted meanwhile.
type held struct {
	index int32
	root  string
	bytes int64

	future      string // where they are being copied to
	copied, lag int64
}

func (k *Cluster) answerLogDirs(rq *request.Request, topics []kmsg.DescribeLogDirsResponseDirTopic, ends []int,
	found []*held) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	resp.ErrorCode = int16(protocol.None)
	for _, root := range k.Dirs {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		at := 0
		for i := range topics {
			topic := topics[i]
			for ; at < ends[i]; at++ {
				h := found[at]
				p := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: h.index, Size: h.bytes}
				if h.future == root {
					p.Size, p.OffsetLag, p.IsFuture = h.copied, h.lag, true
				} else if h.root != root {
					continue
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			if len(topic.Partitions) > 0 {
				dir.Topics = append(dir.Topics, topic)
			}
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	fs, dirs := k.FS, k.Dirs
	k.core.Work(func() any { // asking the file system may block
		for i, dir := range dirs {
			d := &resp.Dirs[i]
			d.Dir, d.TotalBytes, d.UsableBytes = LogDir(dir), -1, -1 // −1: it does not tell
			if disk, err := fs.Space(dir); err == nil {
				d.TotalBytes, d.UsableBytes = disk.Total, disk.Free
			}
		}
		return nil
	}, func(any) { rq.Answer(resp) })
}

// LogDir is the directory of partitions in a data directory, as Kafka's log.dirs names it.
func LogDir(data string) string {
	dir := filepath.Join(data, "log")
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}

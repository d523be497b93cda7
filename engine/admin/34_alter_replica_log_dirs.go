package admin

import (
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
)

// AlterReplicaLogDirs has this broker's replicas brought to other log directories (KIP-113). It answers when that
// has begun; DescribeLogDirs tells how far it is.
func (k *Cluster) AlterReplicaLogDirs(rq *request.Request, req *kmsg.AlterReplicaLogDirsRequest) {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	roots, at := map[namedPartition]string{}, map[string]int{} // of several directories the last counts
	for _, d := range req.Dirs {
		root := k.dataDir(d.Dir)
		for _, t := range d.Topics {
			for _, n := range t.Partitions {
				if _, has := at[t.Topic]; !has {
					at[t.Topic] = len(resp.Topics)
					resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic})
				}
				if _, again := roots[namedPartition{t.Topic, n}]; !again {
					rt := &resp.Topics[at[t.Topic]]
					rt.Partitions = append(rt.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: n})
				}
				roots[namedPartition{t.Topic, n}] = root
			}
		}
	}
	var all []PartitionWork
	for _, t := range resp.Topics {
		top := k.core.Image().Topic(t.Topic)
		for i := range t.Partitions {
			row := &t.Partitions[i]
			row.ErrorCode = int16(protocol.ReplicaNotAvailable) // tools ask again: it may be about to come
			switch root := roots[namedPartition{t.Topic, row.Partition}]; {
			case root == "":
				row.ErrorCode = int16(protocol.LogDirNotFound)
			case !top.Has(row.Partition):
				row.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case slices.Contains(top.Partitions[row.Partition].Replicas, k.Node):
				all = append(all, on(top, row.Partition, nil, func(p Partition, ok func()) {
					row.ErrorCode = int16(p.Relocate(root))
					ok()
				}))
			}
		}
	}
	k.core.OnPartitions(all, func() { rq.Answer(resp) })
}

// dataDir is the one that a path means, as it is described or as it was configured; "": none.
func (k *Cluster) dataDir(path string) string {
	for i, dir := range k.logDirs {
		if path == dir || path == filepath.Dir(dir) {
			return k.Dirs[i]
		}
	}
	return ""
}

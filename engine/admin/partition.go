package admin

import (
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// Partition is one as the core sees it that has it.
type Partition interface {
	Log() *segment.Log
	Epoch() int32
	// Fault is why nothing of it is served.
	Fault() protocol.Code
	// Latest is why its High may be lower than one that a client was told before (KIP-207).
	Latest() protocol.Code
	// EndOf is the greatest leader epoch up to one, and where it ended; −1 and −1 when there is none.
	EndOf(epoch int32) (int32, int64)
	// Find searches for the first record from a time on, or for the one with the greatest: MaxTime. That one is given
	// some time to be committed.
	Find(time int64, then func(r segment.Result))
	// DeleteBefore deletes the records before an offset; then runs when they cannot come back, or with
	// RequestTimedOut when a follower has not deleted them in time. low is the least start of the replicas that may
	// come to lead, and -1 with any other error.
	DeleteBefore(offset int64, timeoutMs int32, then func(low int64, code protocol.Code))
	// Relocate and Future are those of segment.Shard.
	Relocate(root string) protocol.Code
	Future() (root string, bytes, lag int64)
}

// PartitionWork is what a request wants of a partition, on the core that has it.
type PartitionWork struct {
	Of   protocol.TopicPartition
	Code *int16 // says so if the partition is gone by then; may be nil
	// Do calls ok exactly once, now or later. What it finds it writes to a place of its own: no two cores
	// write to one.
	Do func(p Partition, ok func())
}

// on is what to do on a partition that is there.
func on(t *raftmeta.Topic, index int32, code *int16, do func(p Partition, ok func())) PartitionWork {
	return PartitionWork{protocol.TopicPartition{Topic: t.ID, Partition: index}, code, do}
}

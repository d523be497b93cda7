package admin

import (
	"slices"

	"millrace/engine/conn"
	"millrace/protocol"
	"millrace/raftmeta"
)

// view is the cluster as the clients of one listener can use it. It is immutable: helpers read it.
type view struct {
	*raftmeta.Image
	without []protocol.NodeID // brokers that lack the listener, as while one is rolled out
}

func (k *Cluster) view(s *conn.Session) view {
	v := view{Image: k.core.Image()}
	for _, b := range v.Brokers() {
		if _, ok := k.Endpoint(s, b.ID); !ok {
			v.without = append(v.without, b.ID)
		}
	}
	return v
}

// leader is that of a partition, or −1 and why there is none.
func (v *view) leader(p *raftmeta.Partition) (protocol.NodeID, protocol.Code) {
	switch {
	case p.Leader < 0:
		return -1, protocol.LeaderNotAvailable
	case slices.Contains(v.without, p.Leader):
		return -1, protocol.ListenerNotFound
	}
	return p.Leader, protocol.None
}

// away says that a broker is fenced, gone, or out of reach.
func (v *view) away(id protocol.NodeID) bool {
	b := v.Broker(id)
	return b == nil || b.Fenced || slices.Contains(v.without, id)
}

// offline are the replicas of a partition whose brokers are away.
func (v *view) offline(p *raftmeta.Partition) (list []protocol.NodeID) {
	for _, id := range p.Replicas {
		if v.away(id) {
			list = append(list, id)
		}
	}
	return list
}

package admin

import (
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
)

// DescribeQuorum tells of the metadata log as Kafka tells of its own: members without a vote are observers.
func (k *Cluster) DescribeQuorum(rq *request.Request, req *kmsg.DescribeQuorumRequest) {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	resp.ErrorMessage = new("")
	for _, t := range req.Topics {
		rt := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			row := kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition}
			row.ErrorCode, row.ErrorMessage = errorOf(itemOf(protocol.UnknownTopicOrPartition))
			rt.Partitions = append(rt.Partitions, row)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if t := req.Topics; len(t) != 1 && !mutant.FirstUnchecked || t[0].Topic != raftmeta.ClusterMetadata ||
		len(t[0].Partitions) != 1 || t[0].Partitions[0].Partition != 0 {
		rq.Answer(resp)
		return
	}
	k.core.Members(func(m raftmeta.Members, err error) {
		row := &resp.Topics[0].Partitions[0]
		if row.ErrorCode, row.ErrorMessage = 0, new(""); err != nil {
			resp.ErrorCode, resp.ErrorMessage, resp.Topics = int16(codeOf(err)), Nullable(err.Error()), nil
		}
		row.LeaderID, row.LeaderEpoch, row.HighWatermark = m.Leader, int32(m.Term), int64(m.Committed)+1
		for _, s := range m.List {
			state := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: s.Node, LogEndOffset: s.End,
				ReplicaDirectoryID: s.Directory, LastFetchTimestamp: s.Heard, LastCaughtUpTimestamp: s.CaughtUp}
			if !s.Votes {
				row.Observers = append(row.Observers, state)
				continue
			}
			node := kmsg.DescribeQuorumResponseNode{NodeID: s.Node}
			if host, text, err := net.SplitHostPort(s.Peer); err == nil {
				port, _ := strconv.ParseUint(text, 10, 16)
				node.Listeners = append(node.Listeners,
					kmsg.DescribeQuorumResponseNodeListener{Name: "CONTROLLER", Host: host, Port: uint16(port)})
			}
			row.CurrentVoters, resp.Nodes = append(row.CurrentVoters, state), append(resp.Nodes, node)
		}
		rq.Answer(resp)
	})
}

// AddRaftVoter gives a member a vote (KIP-853). Where it listens is known: it has joined before.
func (k *Cluster) AddRaftVoter(rq *request.Request, req *kmsg.AddRaftVoterRequest) {
	k.setVoter(req.ClusterID, req.VoterID, req.VoterDirectoryID, true, func(it raftmeta.Item) {
		resp := kmsg.NewPtrAddRaftVoterResponse()
		resp.ErrorCode, resp.ErrorMessage = errorOf(it)
		rq.Answer(resp)
	})
}

// RemoveRaftVoter takes it away.
func (k *Cluster) RemoveRaftVoter(rq *request.Request, req *kmsg.RemoveRaftVoterRequest) {
	k.setVoter(req.ClusterID, req.VoterID, req.VoterDirectoryID, false, func(it raftmeta.Item) {
		resp := kmsg.NewPtrRemoveRaftVoterResponse()
		resp.ErrorCode, resp.ErrorMessage = errorOf(it)
		rq.Answer(resp)
	})
}

func (k *Cluster) setVoter(cluster *string, node int32, directory [16]byte, votes bool, then func(raftmeta.Item)) {
	img, verb, doing := k.core.Image(), "Remove", "removing"
	if votes {
		verb, doing = "Add", "adding"
	}
	switch {
	case cluster != nil && *cluster != img.ClusterID():
		then(raftmeta.Item{Code: protocol.InconsistentClusterId, Message: fmt.Sprintf(
			"The given id %q doesn't match the cluster id %q", request.Short(*cluster), img.ClusterID())})
	case node < 0, directory == [16]byte{} && k.Size == 0: // peers know a member's directory
		then(raftmeta.Item{Code: protocol.InvalidRequest,
			Message: verb + " voter request didn't include a valid voter"})
	case k.Size == 0: // as a Kafka whose voters are fixed
		then(raftmeta.Item{Code: protocol.UnsupportedVersion,
			Message: "Cluster doesn't support " + doing + " voter because the kraft.version feature is 0"})
	default:
		k.core.SetVoter(node, directory, votes, then)
	}
}

// UnregisterBroker forgets a broker. As in Kafka it may be one that runs, which ends by that; not the only one.
func (k *Cluster) UnregisterBroker(rq *request.Request, req *kmsg.UnregisterBrokerRequest) {
	resp, alone := kmsg.NewPtrUnregisterBrokerResponse(), !k.core.Image().Clustered()
	k.decide(raftmeta.Unregister{ID: req.BrokerID}, 1, alone, func(_ *raftmeta.Image, _ int, it raftmeta.Item) {
		if alone && it.Code == protocol.None {
			it = raftmeta.Item{Code: protocol.InvalidRequest, Message: "This broker is the whole cluster."}
		}
		resp.ErrorCode, resp.ErrorMessage = int16(it.Code), &it.Message
	}, func() { rq.Answer(resp) })
}

package authz

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// rule is what an API needs. apply returns the answer, or nil for the handler to go on with what is left.
type rule struct {
	apply func(c check) kmsg.Response
	needs string
}

// Needs says in words which rights an API asks for; "": it has no rule.
func Needs(api protocol.Key) string { return rules[api].needs }

func of[T kmsg.Request](apply func(c check, req T) kmsg.Response, needs string) rule {
	return rule{func(c check) kmsg.Response { return apply(c, c.rq.Message.(T)) }, needs}
}

// onCluster is the rule of an API that needs one right on the cluster.
func onCluster(op acl.Operation) rule {
	return rule{func(c check) kmsg.Response {
		if c.lacksCluster(op) {
			return request.Refusal(c.rq.Message, protocol.ClusterAuthorizationFailed)
		}
		return nil
	}, kmsg.ACLOperation(op).String() + " cluster"}
}

var open = rule{func(check) kmsg.Response { return nil }, "nothing"}

// ofBrokers is the rule of what brokers ask each other over the peer port. Its handler refuses every client.
var ofBrokers = rule{func(c check) kmsg.Response {
	c.Denied(c.rq.Key, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	return nil
}, "no right suffices"}

var rules = [protocol.KeyCount]rule{
	// These two are not decoded.
	protocol.Produce: {nil, "WRITE topic; in a transaction WRITE transactional id"},
	protocol.Fetch:   {nil, "READ topic; with a replica id it is refused"},

	protocol.ApiVersions:               open,
	protocol.SaslHandshake:             open,
	protocol.SaslAuthenticate:          open,
	protocol.GetTelemetrySubscriptions: open,
	protocol.PushTelemetry:             open,

	// There are no tokens, and everybody is told so.
	protocol.CreateDelegationToken:   open,
	protocol.RenewDelegationToken:    open,
	protocol.ExpireDelegationToken:   open,
	protocol.DescribeDelegationToken: open,

	protocol.InitializeShareGroupState:  ofBrokers,
	protocol.ReadShareGroupState:        ofBrokers,
	protocol.WriteShareGroupState:       ofBrokers,
	protocol.DeleteShareGroupState:      ofBrokers,
	protocol.ReadShareGroupStateSummary: ofBrokers,

	protocol.Metadata:                of(metadata, "DESCRIBE topic; to create it CREATE topic or cluster"),
	protocol.DescribeTopicPartitions: of(describeTopicPartitions, "DESCRIBE topic"),
	protocol.ListOffsets:             of(listOffsets, "DESCRIBE topic"),
	protocol.OffsetForLeaderEpoch:    of(offsetForLeaderEpoch, "DESCRIBE topic, or CLUSTER_ACTION cluster"),
	protocol.DescribeProducers:       of(describeProducers, "READ topic"),
	protocol.CreateTopics:            of(createTopics, "CREATE topic or cluster; to see it DESCRIBE_CONFIGS topic"),
	protocol.DeleteTopics:            of(deleteTopics, "DELETE topic or cluster"),
	protocol.CreatePartitions:        of(createPartitions, "ALTER topic"),
	protocol.DeleteRecords:           of(deleteRecords, "DELETE topic"),
	protocol.DescribeConfigs:         of(describeConfigs, "DESCRIBE_CONFIGS topic, group, or for all else cluster"),
	protocol.AlterConfigs:            of(alterConfigs, "ALTER_CONFIGS topic, group, or for all else cluster"),
	protocol.IncrementalAlterConfigs: of(editConfigs, "ALTER_CONFIGS topic, group, or for all else cluster"),

	protocol.FindCoordinator: of(findCoordinator, "DESCRIBE group or transactional id; share: CLUSTER_ACTION cluster"),
	protocol.JoinGroup:       member(func(r *kmsg.JoinGroupRequest) *string { return &r.Group }),
	protocol.SyncGroup:       member(func(r *kmsg.SyncGroupRequest) *string { return &r.Group }),
	protocol.Heartbeat:       member(func(r *kmsg.HeartbeatRequest) *string { return &r.Group }),
	protocol.LeaveGroup:      member(func(r *kmsg.LeaveGroupRequest) *string { return &r.Group }),
	protocol.OffsetCommit:    of(offsetCommit, "READ group, READ topic"),
	protocol.OffsetFetch:     of(offsetFetch, "DESCRIBE group, DESCRIBE topic"),
	protocol.OffsetDelete:    of(offsetDelete, "DELETE group, READ topic"),
	protocol.DescribeGroups:  of(describeGroups, "DESCRIBE group"),
	protocol.ListGroups:      of(listGroups, "DESCRIBE group or cluster"),
	protocol.DeleteGroups:    of(deleteGroups, "DELETE group"),

	protocol.ConsumerGroupHeartbeat:    of(consumerHeartbeat, "READ group, DESCRIBE topic"),
	protocol.ConsumerGroupDescribe:     of(consumerDescribe, "DESCRIBE group, DESCRIBE topic"),
	protocol.StreamsGroupHeartbeat:     of(streamsHeartbeat, "READ group, DESCRIBE topic; to create it as Metadata"),
	protocol.StreamsGroupDescribe:      of(streamsDescribe, "DESCRIBE group, DESCRIBE topic"),
	protocol.ShareGroupHeartbeat:       of(shareHeartbeat, "READ group, DESCRIBE topic"),
	protocol.ShareGroupDescribe:        of(shareDescribe, "DESCRIBE group, DESCRIBE topic"),
	protocol.ShareFetch:                sharer(func(r *kmsg.ShareFetchRequest) *string { return r.GroupID }),
	protocol.ShareAcknowledge:          sharer(func(r *kmsg.ShareAcknowledgeRequest) *string { return r.GroupID }),
	protocol.DescribeShareGroupOffsets: of(describeShareOffsets, "DESCRIBE group, DESCRIBE topic"),
	protocol.AlterShareGroupOffsets:    of(alterShareOffsets, "READ group, READ topic"),
	protocol.DeleteShareGroupOffsets:   of(deleteShareOffsets, "DELETE group, READ topic"),

	protocol.InitProducerId: of(initProducerID,
		"WRITE transactional id; without one WRITE on any topic, or IDEMPOTENT_WRITE cluster"),
	protocol.AddPartitionsToTxn: of(addPartitions,
		"WRITE transactional id, WRITE topic; from version 4 CLUSTER_ACTION cluster"),
	protocol.AddOffsetsToTxn:      of(addOffsets, "WRITE transactional id, READ group"),
	protocol.EndTxn:               of(endTxn, "WRITE transactional id"),
	protocol.TxnOffsetCommit:      of(txnOffsetCommit, "WRITE transactional id, READ group, READ topic"),
	protocol.WriteTxnMarkers:      of(writeTxnMarkers, "ALTER or CLUSTER_ACTION cluster"),
	protocol.DescribeTransactions: of(describeTransactions, "DESCRIBE transactional id, DESCRIBE topic"),
	protocol.ListTransactions:     of(listTransactions, "DESCRIBE transactional id"),

	protocol.DescribeCluster:              of(describeCluster, "nothing; for its operations DESCRIBE cluster"),
	protocol.DescribeLogDirs:              onCluster(acl.Describe),
	protocol.DescribeQuorum:               onCluster(acl.Describe),
	protocol.DescribeAcls:                 onCluster(acl.Describe),
	protocol.ListConfigResources:          onCluster(acl.DescribeConfigs),
	protocol.DescribeClientQuotas:         of(describeQuotas, "DESCRIBE_CONFIGS cluster"),
	protocol.UpdateFeatures:               onCluster(acl.Alter),
	protocol.UnregisterBroker:             onCluster(acl.Alter),
	protocol.AddRaftVoter:                 onCluster(acl.Alter),
	protocol.RemoveRaftVoter:              onCluster(acl.Alter),
	protocol.ListPartitionReassignments:   onCluster(acl.Describe),
	protocol.AlterPartitionReassignments:  onCluster(acl.Alter),
	protocol.ElectLeaders:                 onCluster(acl.Alter),
	protocol.AlterReplicaLogDirs:          onCluster(acl.Alter),
	protocol.CreateAcls:                   onCluster(acl.Alter),
	protocol.DeleteAcls:                   onCluster(acl.Alter),
	protocol.DescribeUserScramCredentials: of(describeUsers, "DESCRIBE cluster"),
	protocol.AlterUserScramCredentials:    onCluster(acl.Alter),
	protocol.AlterClientQuotas:            onCluster(acl.AlterConfigs),
}

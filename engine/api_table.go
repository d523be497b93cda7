package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/protocol"
)

// api is one row of the table of requests that are answered. It is also what ApiVersions
// says: an absent row is an unsupported API. Versions are those of protocol.VersionsOf.
type api struct {
	serve func(c *Core, f *conn.Frame)
	rule  conn.Rule // how its requests are admitted
	needs []need    // what Kafka's authorizer asks for; there is none yet
}

// need is an operation on each resource of a kind that a request names.
type need struct {
	op kmsg.ACLOperation
	on kmsg.ACLResourceType
}

var (
	readTopic       = need{kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic}
	writeTopic      = need{kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic}
	createTopic     = need{kmsg.ACLOperationCreate, kmsg.ACLResourceTypeTopic}
	deleteTopic     = need{kmsg.ACLOperationDelete, kmsg.ACLResourceTypeTopic}
	alterTopic      = need{kmsg.ACLOperationAlter, kmsg.ACLResourceTypeTopic}
	describeTopic   = need{kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic}
	describeConfigs = need{kmsg.ACLOperationDescribeConfigs, kmsg.ACLResourceTypeTopic} // or CLUSTER, of a broker
	alterConfigs    = need{kmsg.ACLOperationAlterConfigs, kmsg.ACLResourceTypeTopic}    // the same
	readGroup       = need{kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup}
	deleteGroup     = need{kmsg.ACLOperationDelete, kmsg.ACLResourceTypeGroup}
	describeGroup   = need{kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup}
	writeTxnID      = need{kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId}
	describeTxnID   = need{kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTransactionalId}
	alterCluster    = need{kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster}
	describeCluster = need{kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster}
	writeIdempotent = need{kmsg.ACLOperationIdempotentWrite, kmsg.ACLResourceTypeCluster}
)

// How requests are admitted.
var (
	overlaps = conn.Rule{Served: true, Overlaps: true}
	alone    = conn.Rule{Served: true, Copied: true}
	early    = conn.Rule{Served: true, Early: true} // small, or answered at once
	// Clients that commit without waiting would get one commit for each flush.
	pipelined = conn.Rule{Served: true, Copied: true, Pipelined: true}
	// What waits for other clients takes no part of what copies may have: they would wait for each
	// other. The coordinator counts it.
	together = conn.Rule{Served: true}
)

var (
	apis  [protocol.KeyCount]api
	rules [protocol.KeyCount]conn.Rule // of apis
)

// The table is filled at start, since handlers refer to it (ApiVersions).
func init() {
	apis = [protocol.KeyCount]api{
		protocol.Produce: {(*Core).produce, overlaps, []need{writeTopic}},
		protocol.Fetch:   {(*Core).fetch, overlaps, []need{readTopic}},

		protocol.ApiVersions:             {(*Core).apiVersions, early, nil},
		protocol.Metadata:                {by((*admin.Cluster).Metadata), alone, []need{describeTopic}},
		protocol.ListOffsets:             {by((*admin.Cluster).ListOffsets), alone, []need{describeTopic}},
		protocol.CreateTopics:            {by((*admin.Cluster).CreateTopics), alone, []need{createTopic}},
		protocol.DeleteTopics:            {by((*admin.Cluster).DeleteTopics), alone, []need{deleteTopic}},
		protocol.CreatePartitions:        {by((*admin.Cluster).CreatePartitions), alone, []need{alterTopic}},
		protocol.DeleteRecords:           {by((*admin.Cluster).DeleteRecords), alone, []need{deleteTopic}},
		protocol.OffsetForLeaderEpoch:    {by((*admin.Cluster).OffsetForLeaderEpoch), alone, []need{describeTopic}},
		protocol.DescribeConfigs:         {by((*admin.Cluster).DescribeConfigs), alone, []need{describeConfigs}},
		protocol.AlterConfigs:            {by((*admin.Cluster).AlterConfigs), alone, []need{alterConfigs}},
		protocol.IncrementalAlterConfigs: {by((*admin.Cluster).IncrementalAlterConfigs), alone, []need{alterConfigs}},
		protocol.DescribeCluster:         {by((*admin.Cluster).DescribeCluster), alone, nil},
		protocol.DescribeTopicPartitions: {by((*admin.Cluster).DescribeTopicPartitions), alone, []need{describeTopic}},
		protocol.DescribeLogDirs:         {by((*admin.Cluster).DescribeLogDirs), alone, []need{describeCluster}},
		protocol.DescribeProducers:       {by((*admin.Cluster).DescribeProducers), alone, []need{readTopic}},

		protocol.InitProducerId:       {cold((*Core).initProducerID), alone, []need{writeIdempotent, writeTxnID}},
		protocol.AddPartitionsToTxn:   {cold((*Core).addPartitionsToTxn), alone, []need{writeTxnID, writeTopic}},
		protocol.AddOffsetsToTxn:      {cold((*Core).addOffsetsToTxn), alone, []need{writeTxnID, readGroup}},
		protocol.EndTxn:               {cold((*Core).endTransaction), alone, []need{writeTxnID}},
		protocol.TxnOffsetCommit:      {cold((*Core).txnOffsetCommit), alone, []need{writeTxnID, readGroup, readTopic}},
		protocol.WriteTxnMarkers:      {cold((*Core).writeTxnMarkers), alone, []need{alterCluster}},
		protocol.DescribeTransactions: {cold((*Core).describeTransactions), alone, []need{describeTxnID}},
		protocol.ListTransactions:     {cold((*Core).listTransactions), alone, []need{describeTxnID}},

		protocol.FindCoordinator: {cold((*Core).findCoordinator), alone, []need{describeGroup}},
		protocol.JoinGroup:       {cold((*Core).joinGroup), together, []need{readGroup}},
		protocol.SyncGroup:       {cold((*Core).syncGroup), together, []need{readGroup}},
		protocol.Heartbeat:       {cold((*Core).heartbeat), alone, []need{readGroup}},
		protocol.LeaveGroup:      {cold((*Core).leaveGroup), alone, []need{readGroup}},
		protocol.OffsetCommit:    {cold((*Core).offsetCommit), pipelined, []need{readGroup, readTopic}},
		protocol.OffsetFetch:     {cold((*Core).offsetFetch), alone, []need{describeGroup, describeTopic}},
		protocol.OffsetDelete:    {cold((*Core).offsetDelete), alone, []need{deleteGroup, readTopic}},
		protocol.DescribeGroups:  {cold((*Core).describeGroups), alone, []need{describeGroup}},
		protocol.ListGroups:      {cold((*Core).listGroups), alone, []need{describeGroup}},
		protocol.DeleteGroups:    {cold((*Core).deleteGroups), alone, []need{deleteGroup}},

		protocol.ConsumerGroupHeartbeat: {cold((*Core).consumerHeartbeat), alone, []need{readGroup, describeTopic}},
		protocol.ConsumerGroupDescribe:  {cold((*Core).consumerDescribe), alone, []need{describeGroup}},
		protocol.ListConfigResources:    {by((*admin.Cluster).ListConfigResources), alone, []need{describeCluster}},

		protocol.ShareFetch:       {cold((*Core).shareFetch), together, []need{readGroup, readTopic}},
		protocol.ShareAcknowledge: {cold((*Core).shareAcknowledge), alone, []need{readGroup, readTopic}},

		protocol.ShareGroupHeartbeat:       {cold((*Core).shareGroupHeartbeat), alone, []need{readGroup}},
		protocol.ShareGroupDescribe:        {cold((*Core).shareGroupDescribe), alone, []need{describeGroup}},
		protocol.DescribeShareGroupOffsets: {cold((*Core).describeShareGroupOffsets), alone, []need{describeGroup}},

		protocol.AlterShareGroupOffsets:  {cold((*Core).alterShareGroupOffsets), alone, []need{readGroup, readTopic}},
		protocol.DeleteShareGroupOffsets: {cold((*Core).deleteShareOffsets), alone, []need{deleteGroup, readTopic}},
		protocol.StreamsGroupHeartbeat:   {cold((*Core).streamsHeartbeat), alone, []need{readGroup, describeTopic}},
		protocol.StreamsGroupDescribe:    {cold((*Core).streamsDescribe), alone, []need{describeGroup, describeTopic}},
	}
}

// Those of logins and users.
func init() {
	apis[protocol.SaslHandshake] = api{(*Core).saslHandshake, early, nil}
	apis[protocol.SaslAuthenticate] = api{(*Core).saslAuthenticate, early, nil}
	apis[protocol.DescribeUserScramCredentials] = api{by((*admin.Cluster).DescribeUsers), alone, nil}
	apis[protocol.AlterUserScramCredentials] = api{by((*admin.Cluster).AlterUsers), alone, nil}
	for key := protocol.CreateDelegationToken; key <= protocol.DescribeDelegationToken; key++ {
		apis[key] = api{by((*admin.Cluster).DelegationTokens), alone, nil}
	}
}

// Those that operate a cluster.
func init() {
	apis[protocol.ElectLeaders] = api{by((*admin.Cluster).ElectLeaders), alone, []need{alterCluster}}
	apis[protocol.AlterPartitionReassignments] = api{by((*admin.Cluster).Reassign), alone, []need{alterCluster}}
	apis[protocol.ListPartitionReassignments] = api{by((*admin.Cluster).Reassignments), alone, []need{describeCluster}}
	apis[protocol.DescribeQuorum] = api{by((*admin.Cluster).DescribeQuorum), alone, []need{describeCluster}}
	apis[protocol.UpdateFeatures] = api{by((*admin.Cluster).UpdateFeatures), alone, []need{alterCluster}}
	apis[protocol.UnregisterBroker] = api{by((*admin.Cluster).UnregisterBroker), alone, []need{alterCluster}}
	apis[protocol.AddRaftVoter] = api{by((*admin.Cluster).AddRaftVoter), alone, []need{alterCluster}}
	apis[protocol.RemoveRaftVoter] = api{by((*admin.Cluster).RemoveRaftVoter), alone, []need{alterCluster}}
	for key := range apis {
		rules[key] = apis[key].rule
	}
}

// cold makes a row's serve from a handler that takes decoded messages.
func cold[T kmsg.Request](handle func(c *Core, rq *request.Request, req T)) func(c *Core, f *conn.Frame) {
	return func(c *Core, f *conn.Frame) {
		if rq := c.requests.Decode(f); rq != nil {
			handle(c, rq, rq.Message.(T))
		}
	}
}

// by does so from one that answers by what the cluster agreed on.
func by[T kmsg.Request](handle func(k *admin.Cluster, rq *request.Request, req T)) func(c *Core, f *conn.Frame) {
	return cold(func(c *Core, rq *request.Request, req T) { handle(c.admin, rq, req) })
}

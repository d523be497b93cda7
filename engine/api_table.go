package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/protocol"
)

// api is one row of the table of requests that are answered. It is also what ApiVersions
// says: an absent row is an unsupported API. Versions are those of protocol.VersionsOf; the rights that it
// needs are in engine/authz.
type api struct {
	serve func(c *Core, f *conn.Frame)
	rule  conn.Rule // how its requests are admitted
}

// How requests are admitted.
var (
	overlaps = conn.Rule{Served: true, Overlaps: true}
	alone    = conn.Rule{Served: true, Copied: true}
	early    = conn.Rule{Served: true, Early: true} // small, or answered at once
	// What only reads, or creates what is not there yet.
	query = conn.Rule{Served: true, Copied: true, Repeatable: true}
	// Clients that commit without waiting would get one commit for each flush.
	pipelined = conn.Rule{Served: true, Copied: true, Pipelined: true}
	// What waits for other clients takes no part of what copies may have: they would wait for each
	// other. It keeps no copy (Request.Forget); what the coordinator takes from it, that counts.
	together = conn.Rule{Served: true}
)

var (
	apis  [protocol.KeyCount]api
	rules [protocol.KeyCount]conn.Rule // of apis
)

// The table is filled at start, since handlers refer to it (ApiVersions).
func init() {
	apis = [protocol.KeyCount]api{
		protocol.Produce: {(*Core).produce, overlaps},
		protocol.Fetch:   {(*Core).fetch, overlaps},

		protocol.ApiVersions:             {(*Core).apiVersions, early},
		protocol.Metadata:                {by((*admin.Cluster).Metadata), query},
		protocol.ListOffsets:             {by((*admin.Cluster).ListOffsets), query},
		protocol.CreateTopics:            {byLatest((*admin.Cluster).CreateTopics), alone},
		protocol.DeleteTopics:            {byLatest((*admin.Cluster).DeleteTopics), alone},
		protocol.CreatePartitions:        {byLatest((*admin.Cluster).CreatePartitions), alone},
		protocol.DeleteRecords:           {by((*admin.Cluster).DeleteRecords), alone},
		protocol.OffsetForLeaderEpoch:    {by((*admin.Cluster).OffsetForLeaderEpoch), query},
		protocol.DescribeConfigs:         {by((*admin.Cluster).DescribeConfigs), query},
		protocol.AlterConfigs:            {byLatest((*admin.Cluster).AlterConfigs), alone},
		protocol.IncrementalAlterConfigs: {byLatest((*admin.Cluster).IncrementalAlterConfigs), alone},
		protocol.DescribeCluster:         {by((*admin.Cluster).DescribeCluster), query},
		protocol.DescribeTopicPartitions: {by((*admin.Cluster).DescribeTopicPartitions), query},
		protocol.DescribeLogDirs:         {by((*admin.Cluster).DescribeLogDirs), query},
		protocol.DescribeProducers:       {by((*admin.Cluster).DescribeProducers), query},

		protocol.DescribeAcls: {by((*admin.Cluster).DescribeACLs), query},
		protocol.CreateAcls:   {byLatest((*admin.Cluster).CreateACLs), alone},
		protocol.DeleteAcls:   {byLatest((*admin.Cluster).DeleteACLs), alone},

		protocol.InitProducerId:       {cold((*Core).initProducerID), alone},
		protocol.AddPartitionsToTxn:   {cold((*Core).addPartitionsToTxn), alone},
		protocol.AddOffsetsToTxn:      {cold((*Core).addOffsetsToTxn), alone},
		protocol.EndTxn:               {cold((*Core).endTransaction), alone},
		protocol.TxnOffsetCommit:      {cold((*Core).txnOffsetCommit), alone},
		protocol.WriteTxnMarkers:      {cold((*Core).writeTxnMarkers), alone},
		protocol.DescribeTransactions: {cold((*Core).describeTransactions), query},
		protocol.ListTransactions:     {cold((*Core).listTransactions), query},

		protocol.FindCoordinator: {cold((*Core).findCoordinator), query},
		protocol.JoinGroup:       {cold((*Core).joinGroup), together},
		protocol.SyncGroup:       {cold((*Core).syncGroup), together},
		protocol.Heartbeat:       {cold((*Core).heartbeat), alone},
		protocol.LeaveGroup:      {cold((*Core).leaveGroup), alone},
		protocol.OffsetCommit:    {cold((*Core).offsetCommit), pipelined},
		protocol.OffsetFetch:     {cold((*Core).offsetFetch), query},
		protocol.OffsetDelete:    {cold((*Core).offsetDelete), alone},
		protocol.DescribeGroups:  {cold((*Core).describeGroups), query},
		protocol.ListGroups:      {cold((*Core).listGroups), query},
		protocol.DeleteGroups:    {cold((*Core).deleteGroups), alone},

		protocol.ConsumerGroupHeartbeat: {cold((*Core).consumerHeartbeat), alone},
		protocol.ConsumerGroupDescribe:  {cold((*Core).consumerDescribe), query},
		protocol.ListConfigResources:    {by((*admin.Cluster).ListConfigResources), query},

		protocol.ShareFetch:       {cold((*Core).shareFetch), together},
		protocol.ShareAcknowledge: {cold((*Core).shareAcknowledge), alone},

		protocol.ShareGroupHeartbeat:       {cold((*Core).shareGroupHeartbeat), alone},
		protocol.ShareGroupDescribe:        {cold((*Core).shareGroupDescribe), query},
		protocol.DescribeShareGroupOffsets: {cold((*Core).describeShareGroupOffsets), query},

		protocol.AlterShareGroupOffsets:  {cold((*Core).alterShareGroupOffsets), alone},
		protocol.DeleteShareGroupOffsets: {cold((*Core).deleteShareOffsets), alone},
		protocol.StreamsGroupHeartbeat:   {cold((*Core).streamsHeartbeat), alone},
		protocol.StreamsGroupDescribe:    {cold((*Core).streamsDescribe), query},
	}
}

// Those of logins and users.
func init() {
	apis[protocol.SaslHandshake] = api{(*Core).saslHandshake, early}
	apis[protocol.SaslAuthenticate] = api{(*Core).saslAuthenticate, early}
	apis[protocol.DescribeUserScramCredentials] = api{by((*admin.Cluster).DescribeUsers), query}
	apis[protocol.AlterUserScramCredentials] = api{byLatest((*admin.Cluster).AlterUsers), alone}
	for key := protocol.CreateDelegationToken; key <= protocol.DescribeDelegationToken; key++ {
		apis[key] = api{by((*admin.Cluster).DelegationTokens), alone}
	}
}

// Those that operate a cluster.
func init() {
	apis[protocol.ElectLeaders] = api{byLatest((*admin.Cluster).ElectLeaders), alone}
	apis[protocol.AlterPartitionReassignments] = api{byLatest((*admin.Cluster).Reassign), alone}
	apis[protocol.ListPartitionReassignments] = api{byLatest((*admin.Cluster).Reassignments), query}
	apis[protocol.DescribeQuorum] = api{by((*admin.Cluster).DescribeQuorum), query}
	apis[protocol.UpdateFeatures] = api{byLatest((*admin.Cluster).UpdateFeatures), alone}
	apis[protocol.UnregisterBroker] = api{byLatest((*admin.Cluster).UnregisterBroker), alone}
	apis[protocol.AddRaftVoter] = api{byLatest((*admin.Cluster).AddRaftVoter), alone}
	apis[protocol.RemoveRaftVoter] = api{byLatest((*admin.Cluster).RemoveRaftVoter), alone}
	apis[protocol.DescribeClientQuotas] = api{by((*admin.Cluster).DescribeClientQuotas), query}
	apis[protocol.AlterClientQuotas] = api{byLatest((*admin.Cluster).AlterClientQuotas), alone}
	apis[protocol.AlterReplicaLogDirs] = api{by((*admin.Cluster).AlterReplicaLogDirs), alone}
	for key := protocol.InitializeShareGroupState; key <= protocol.ReadShareGroupStateSummary; key++ {
		apis[key] = api{by((*admin.Cluster).RefuseShareState), alone}
	}
	for key := range apis {
		rules[key] = apis[key].rule
	}
}

// cold makes a row's serve from a handler that takes decoded messages. It gets what is authorized of them.
func cold[T kmsg.Request](handle func(c *Core, rq *request.Request, req T)) func(c *Core, f *conn.Frame) {
	return func(c *Core, f *conn.Frame) {
		if rq := c.requests.Decode(f); rq != nil && c.authz.Admit(rq) {
			handle(c, rq, rq.Message.(T))
		}
	}
}

// by does so from one that answers by what the cluster agreed on.
func by[T kmsg.Request](handle func(k *admin.Cluster, rq *request.Request, req T)) func(c *Core, f *conn.Frame) {
	return cold(func(c *Core, rq *request.Request, req T) { handle(c.admin, rq, req) })
}

// byLatest is by for what Kafka's brokers pass on to the controller.
func byLatest[T kmsg.Request](handle func(k *admin.Cluster, rq *request.Request, req T)) func(c *Core, f *conn.Frame) {
	return func(c *Core, f *conn.Frame) {
		rq := c.requests.Decode(f)
		if rq == nil {
			return
		}
		c.catchUp(rq, func() {
			if c.authz.Admit(rq) { // rights go by the image that the handler sees
				handle(c.admin, rq, rq.Message.(T))
			}
		})
	}
}

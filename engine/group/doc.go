// Package group is Kafka's group coordinator as a pure state machine: JoinGroup, SyncGroup,
// Heartbeat, LeaveGroup, DescribeGroups, ListGroups, DeleteGroups, OffsetCommit, OffsetFetch,
// OffsetDelete, TxnOffsetCommit, and for consumer groups (KIP-848) ConsumerGroupHeartbeat and ConsumerGroupDescribe.
//
// Not its job: sockets, goroutines, clocks, writing. Requests go in with a Token
// and the time; replies and record batches come out as Effects. One Coordinator
// serves the partitions of __consumer_offsets that one core owns.
//
//	in    Join, Sync, Heartbeat, … · Appended(ticket) · Expire(now) · Load, LoadDone, Unload
//	out   Effects.Replies: token → response · Effects.Appends: one atomic batch each
//
// Requests are only read during the call, and nothing of them is kept but copies. What
// Effects hold is only to be read.
//
// A group is classic, or a consumer group, whose rules are in package consumer. Both are in one map,
// have their offsets in one form, and become the other type while members use them. The engine serves
// consumer groups by
//
//	Options.Consumer.Catalog  all topics: index and names of the core's image; without it the protocol is disabled
//	Options.Consumer.Config   configs of resource type GROUP, by group id
//	ConsumerHeartbeat         like Join: with a token, on the core that coordinates the group
//	ConsumerDescribe          like Describe: at once
//	Effects.Works             assignments of large groups, and regexes: coord.Runtime has helpers do them
//
// All other calls are for groups of both types, so that requests need not be sorted.
//
// Other types of groups plug in as a Kind: Options.Kinds has them. One group of a Kind is its Members,
// which has the rules and nothing else; kind_test.go has the smallest, package share a real one. Here is what
// all have in common, so that a Kind needs no map, batches, timers, offsets or load of its own:
//
//	Serve      a request that may change a group: Ask.Serve runs at once, or when the batch under way is
//	           decided. It applies what it changes and tells Turn.Store of it. Its answer leaves when that is durable
//	Members    a group to be read, for describing it: at once
//	Load       calls Members.Load for keys whose version is in Kind.Records, then Members.Loaded
//	List, Delete, DeleteOffsets, Commit, CommitInTxn, FetchOffsets   ask Members, as its interface says
//
// The engine calls Serve like Join: by Runtime.Ask, on the core that coordinates the group.
//
// Offsets of transactions come by CommitInTxn, once the coordinator of transactions knows that the partition
// of __consumer_offsets belongs to it. They are pending until Marker is called: by a load, and by the engine
// when a marker has become durable there, after Appended was called for all batches before it.
//
// A classic group:
//
//	Empty ── join ──▶ PreparingRebalance ── all joined, or time is up ──▶ CompletingRebalance
//	  ▲                    ▲      │                                          │    leader's sync
//	  └── nobody is left ──┼──────┘                                          ▼    is durable
//	                       └── join, leave, session expired ◀────────────  Stable
//
// Invariants:
//
//	I1  Each token gets exactly one reply. The engine drops it if the connection is gone.
//	I2  All members that are in a generation get the assignment that its leader gave.
//	I3  A reply that says something was stored leaves after Appended said it is durable.
//	I4  A committed offset cannot be read before it is durable.
//	I5  The batches of one partition become durable in the order of their tickets.
//	I6  A group's records lie in the partition that coord.PartitionOf says.
//	I7  The order of effects depends on the calls only, never on a map's order.
//	I8  Which offset holds is decided by the order of the records in the log, not by that of the markers.
//	I9  A consumer group has one batch on its way at most; what is not stored is undone.
//	I10 A classic group that is stored with members but no leader is in a rebalance, which a load begins anew.
//	I11 A static member is told its id when that is durable: a coordinator that knew an older one would fence it.
//	    Only a group that is too large for a record goes on without.
//	I12 While the deletion of a group is undecided no other group takes its name.
//
// Records have Kafka's own schemas, in the versions that 4.3 writes: OffsetCommitKey 1
// with OffsetCommitValue 4 (1 if the client gave a retention time), GroupMetadataKey 2
// with GroupMetadataValue 3. All older versions are read. Package record has those of consumer groups.
package group

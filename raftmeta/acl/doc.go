// Package acl is Kafka's access control lists (KIP-11, KIP-290): what they are, an immutable set of them, and what
// that set lets a principal do, decided as Kafka's StandardAuthorizer decides it.
//
// Not its job: agreeing on the set (raftmeta), who a client is, which request needs which right (engine/authz).
//
// Invariants:
//
//	I1  A Set never changes. A change gives another pointer, and no change the same one.
//	I2  Deny wins over Allow, however exact either is. Allow implies other operations; Deny implies none.
//	I3  The default is that of a resource which no ACL matches, whoever and whatever that ACL is for.
package acl

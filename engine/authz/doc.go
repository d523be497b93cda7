// Package authz decides what of a request its client may have, and words the refusals as Apache Kafka 4.3.1 does.
//
// Every decoded request passes the rule of its API before its handler. A rule answers the request itself, or strikes
// out what is denied and has the refusals added to the handler's answer, from which it also takes what the client
// may not see. So handlers know nothing of ACLs, and cannot forget them. What a rule cannot see, handlers ask a View
// for: Produce and Fetch are not decoded, share sessions remember their topics, and regular expressions and
// topologies lead to topics later.
//
// Not its job: who a client is (engine/conn), what ACLs mean (raftmeta/acl), changing them (engine/admin).
//
// Data in: sessions, requests, the core's image. Data out: requests with less in them, refusals, audit events.
//
// Invariants:
//
//	I1  A request of an API without a rule is not served.
//	I2  The right is asked for before existence: a refusal by name is the same whether the resource is there or not.
//	I3  Every decision is by the image of the turn that makes it; records leave by that of the turn that answers.
//	I4  What is refused is audited. What is only left out of a list is not.
package authz

// Package sasl logs a core's connections in: SaslHandshake and SaslAuthenticate (KIP-43, KIP-152, KIP-368) with PLAIN,
// SCRAM and OAUTHBEARER.
//
// Not its job: what a connection may hold before it has logged in (engine/conn), what a principal may do, keeping
// users (raftmeta), the signatures of tokens (internal/oauth).
//
// Data in: frames, the credentials of the newest image, results of jobs. Data out: responses, principals of
// connections, audit events.
//
//	new ─ApiVersions→ new ─SaslHandshake→ tokens ─SaslAuthenticate…→ done ─SaslHandshake→ tokens
//
// Invariants:
//
//	I1  A connection keeps its principal and its mechanism for life.
//	I2  Answers do not tell a user that does not exist from one whose password is wrong.
//	I3  Failures delay the answers to later failures. They never make a right password fail.
//	I4  No connection outlives the stored credential that it logged in with; a new password is not its end.
//	I5  Timers and queues name connections by conn.Ref: what a client sent is freed when it is gone.
package sasl

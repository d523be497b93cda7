// Package access is `millrace acl`, `millrace user` and `millrace quota`: who may log in, do what, and
// how much of it. The commands speak Kafka's protocol, to any broker.
//
// Not its job: connecting and printing (internal/cli); judging values, which the broker does.
//
// Invariants:
//
//	A1  A new password is no argument, and only its salted form goes to the broker (KIP-554).
//	A2  A filter that names neither a principal nor a resource deletes nothing without --all.
package access

// Package request is a request off the hot path: it comes decoded, and is answered once.
//
// Whoever answers it, and whatever it was, the errors in the answer are counted for the metrics,
// and the log tells who changed what.
//
// Not its job: what a request means (engine, engine/admin), its place among the others of its
// connection (engine/conn), Produce and Fetch, which are not decoded as a whole.
//
// Invariant:
//
//	I1  Answer is called once, on the core that got the request. It sends nothing when the
//	    connection is gone, or the request has timed out.
package request

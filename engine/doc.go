// Package engine is the broker's cores: requests in, answers out.
//
// A Core is a plain function: Step takes everything that happened since the last
// turn (completions, events, messages of other cores) and gives what it wants done (ring
// operations, jobs, calls). It reads no clock, takes no lock, starts no goroutine and touches no
// file; internal/tidy/effects proves it. The driver (driver.go) is the only place where a core
// meets a thread; the simulator puts another one in its place.
//
// Not its job: offsets ⇄ file positions (segment), bytes ⇄ kernel (netio), what the
// cluster agreed on (raftmeta), sockets and the order of requests (engine/conn), topics, configs
// and brokers (engine/admin), the rules of groups and sessions (engine/group, engine/session).
//
// Data: engine/conn gives requests → api table → handler → partition (on this core, or through
// a message to the core that owns it) → response → engine/conn → one send a turn.
//
// Invariants:
//
//	I1  Requests of one connection are dispatched in order and answered in order.
//	    Only Produce and Fetch overlap, and OffsetCommits with each other; every other request
//	    waits until the earlier ones are answered and holds up the later ones.
//	I2  A partition, a connection and a group belong to one core. Other cores reach
//	    them by messages only. Every core knows where a partition is; that changes only while
//	    no request on it is under way (move.go).
//	I3  No answer tells of records that a crash could take: produce answers wait for
//	    Shard.Durable, with acks=all for Marks.High, and fetch answers end there.
//	I4  Every request is answered exactly once, or its connection is closed.
//	I5  A message is handled after the events that were posted before it was sent, and with an
//	    image that is as new as its sender's: requests find the topics that they rely on.
//	I6  Off-heap memory named by an op in flight is held until its completion.
//	I7  No use of memory may take all of it: what is received, held by readers or with
//	    helpers has a part (memory.go, engine/conn/memory.go), so that storage can always go on.
//	I8  A core sleeps only if another turn would send nothing: what is left for an earlier part of Step is
//	    known to wakes.
package engine

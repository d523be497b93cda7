// Package controller decides what time decides: which brokers are fenced, and when preferred leaders get their
// partitions back. It tells brokers what most of their clocks say. It is pure, and runs where the quorum's leader is.
//
// Not its job: what follows for partitions (raftmeta's Apply), and carrying heartbeats.
//
// Data in: heartbeats, the time, the image. Data out: leases, commands.
//
// Invariants:
//
//	I1  Nothing that it knows is needed for safety: a new controller begins with nothing, and a command of an old one
//	    that comes late costs a failover at most.
//	I2  A broker is unfenced only when its image has the command that fenced it.
package controller

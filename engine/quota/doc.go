// Package quota says how long a client has to wait so that it keeps to its rates: of bytes produced and fetched
// (KIP-13), of the cores' time (KIP-124), of partitions created and deleted (KIP-599), of new connections (KIP-612).
//
// Not its job: storing limits (raftmeta), judging changes of them (engine/admin), making anybody wait (engine/conn).
//
// Data in: limits, and what clients use. Data out: instants. A bucket is one number, the instant at which all that
// was charged to it is paid for (the generic cell rate algorithm). A turn works on its core's copy of it (Meters);
// between turns the charges are added up for all cores (Ledger): docs/decisions/0036-quotas.md.
//
// Invariants:
//
//	I1  Only Gather and Settle touch what other cores do, and neither is called in a turn.
//	I2  A core's copy may lag, but no charge is lost by that: what was let through too early is waited for later.
//	I3  A bucket is forgotten only when it is as good as new, or its limit has changed.
//	I4  Memory is bounded whatever names clients bring: those that find no room share a bucket.
package quota

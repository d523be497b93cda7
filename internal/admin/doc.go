// Package admin is the broker's HTTP side: is it alive, is it ready, what does it
// count.
//
// Not its job: changing anything that is stored. Every route is a GET without side
// effects, but for moving a partition, the level of the log and reloading credentials.
//
// Data in: a status.Source. Data out: /healthz, /readyz, /metrics (Prometheus
// text), /v1/status and /v1/overview (JSON), and with Options.Pprof /debug/pprof.
//
// Invariants:
//
//	I1  Answers are bounded: each family of series (groups, their partitions, topics,
//	    partitions) stops at Options.MaxSeries, and what is left out is counted.
//	I2  Nothing here touches a core's data: a Snapshot is a copy.
//	I3  One snapshot is taken at a time and shared by those who ask meanwhile. Those who want a
//	    group explained need one each, and take turns.
//	I4  Only the probes are served without asking the gate (admin/access).
package admin

// Package watch serves a running load over HTTP: a page at / and Prometheus metrics at /metrics.
//
// Not its job: measuring, drawing (package view), and access control: it only reads, and shows no options.
//
// In: the intervals of one load after the other. Out: HTTP.
//
// Invariants:
//
//	W1  Warm-up and measurement are never added up, so the last figures are those of the result.
//	W2  Nothing is drawn or sent under the lock: a slow reader does not hold up the collector.
package watch

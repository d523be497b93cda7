// Package threshold decides whether a run fails a condition such as "p99>5ms" or "rate<100k".
//
// Not its job: errors and void runs, which fail without any threshold.
//
// In: conditions as text, and a result.Run. Out: an error that names each condition that came true.
//
// Invariants:
//
//	T1  Nothing passes for lack of data: a figure that was not measured fails, and a percentile with too
//	    few samples is judged by an upper bound.
//	T2  A condition names the bad side. "p99<5ms", as tools with pass conditions write it, is refused.
package threshold

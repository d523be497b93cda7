// Command bench measures Millrace beside a real Apache Kafka, another build, or itself with other
// settings.
//
//	bench kafka|engines|produce|fetch|e2e|txn|validation|cold|memory|steady|fresh|floor|partitions|restart
//
// kafka and engines are side by sides of record: hours, resumable, published in docs/BENCHMARKS.md. The
// others are for whoever changes the code.
//
// Not its job: turns, judging and publishing (bench/record). Here stand the variants, the loads with
// what is asked of them, Kafka's own tools as foreign clients, and loads that start and kill brokers.
//
// In: bin/millrace, bin/loadgen, bench/scenarios; the environment of record.NewPlan, and MILLRACE_ARGS
// (more arguments of the broker), BEFORE (another build of millrace), KAFKA=0 (without Kafka), GB
// (written before a recovery, before old data is read, or to fresh memory), STEADY (GB written before memory
// is taken for steady). Out: bench/results, a part of
// docs/BENCHMARKS.md, pictures.
package main

// Command txn has transactional producers move amounts between partitions while the broker is killed, and judges what
// readers of committed records see.
//
//	go run ./test/txn -n 20 -io uring|epoll|both    Millrace, killed (kill -9) 20 times
//	go run ./test/txn -n 5 -broker kafka            the same with a real Apache Kafka: proves the checker
//	go run ./test/txn -n 5 -reader uncommitted      readers that see everything: must fail
//	go run ./test/txn -n 5 -mutant NAME             a broker that is wrong on purpose (internal/mutant): must fail
//
// Millrace dies at each of its failpoints in turn (engine.Failpoints: every state of the coordinator and both kinds
// of markers, before the record is written and when it is durable), and in between at any moment.
//
// Who writes: franz-go with the transactions of Kafka 4 (a new epoch each) and with those before, both at once; bare
// connections that send requests twice, and Produce and EndTxn of a former transaction late; some transactions are
// left open. Groups of both protocols read what is committed, and write a record for each with its offset in one
// transaction.
//
// Not its job: storage without transactions (test/chaos), answers field by field (test/diff).
//
// Data in: a broker's program, a seed. Data out: findings, "N passed, N failed"; exit code 1 when anything failed.
//
// Invariants, of what a reader of committed records sees:
//
//	T1  A transaction is there whole and once, or not at all: amounts add up to zero.
//	T2  What was committed is there; what was aborted or left is not, for nobody and at no time.
//	T3  Each record that the group read has one answer: offsets and records are committed together.
//	T4  The last stable offset is free again at most 10 s after the timeout of a transaction that was left.
package main

// Command diff asks a real Apache Kafka and Millrace the same, field by field, and compares the answers.
//
//	go run ./test/diff                         Millrace against what Kafka answered once (testdata)
//	go run ./test/diff -kafka HOST:PORT        asks that Kafka anew, records its answers, then Millrace
//	go run ./test/diff -kafka start            the same, with a Kafka of its own: what make diff-kafka does
//	go run ./test/diff -run offsets -v         scenes of that name or file, with all that is asked and answered
//	go run ./test/diff -known NAME             notes the differences it finds as the known one of that name
//	go run ./test/diff -kafka start -random 50 random scenes, step by step at both: what make diff-random does
//	go run ./test/diff -restarts -random 50    a Millrace that is killed between steps against one that is not
//	go run ./test/diff … -random 50 -cluster   either of these with three brokers
//
// The scenes are in testdata/*.txt, in the language of package script, each with Kafka's answers. A difference that is
// known stands there, too, under a name that docs/COMPATIBILITY.md explains: one table has them all. go test plays
// all scenes against a fresh Millrace.
//
// Random scenes are drawn from testdata/random/*.txt (script.Draw). What they find is for a person to judge: Kafka has
// races and quirks of its own. A fault that is mended becomes a written scene. A template that is good for more
// than one broker that runs on says so: "# Played by one broker or a cluster, also with restarts."
//
// Not its job: what clients make of answers (test/compat).
//
// Data in: scenes, brokers. Data out: differences; exit code 1 when one is not known.
package main

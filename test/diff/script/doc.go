// Package script is a language for requests of Kafka's protocol with every field under control, and for the
// answers to them. A file of it is at the same time the questions and what Apache Kafka answered:
//
//	let %P ProducerID=$ProducerID                 %P is short for it in this file
//	== an id gets its epochs 3-5                  a scene, and the versions that it is played in, $v
//	topic @t 2 cleanup.policy=compact             a topic of two partitions; $t is its id
//	InitProducerId v$v TransactionalID=@x         an API, its version (else its newest), fields by kmsg's names
//		3: ProducerID=p1                          what Kafka answered, by versions
//		4-5: ProducerID=p1 ProducerEpoch=1
//		! later 5: ErrorCode=INVALID_REQUEST      what Millrace answers, and which known difference that is
//	a: JoinGroup Group=@g &                       on the connection a, without waiting for the answer
//	a: answer                                     the answer to it
//	a: answer if any                              the same, where Kafka may have forgotten the request
//	EndTxn ProducerID=$ProducerID while CONCURRENT    again and again while the answer has that text; or until it has
//
// Values are words, "quoted text", [lists] and {Field=value}. @ is a name that no other scene has. $Name is what
// the last answer that named it said, $Name+1 one more; "as x" behind a request keeps all of its answer's as
// $x.Name. Records are {values=[a b] pid= epoch= seq= txn=true …}, see batchOf; what the consumers of a classic group
// exchange is {as=subscription Topics=[@t] …} or {as=assignment …}. A field that is not there has the protocol's
// default, in requests and in answers; Acks is -1.
//
// Not its job: connections (test/diff).
//
// Data in: text, answers. Data out: requests, text.
//
// Invariants:
//
//	I1  What must differ between two runs (ids, times, ports, places on disks) is called by its first appearance.
//	I2  Writing a file that was read changes nothing but answers.
package script

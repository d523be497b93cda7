package workload

import "slices"

// Where options have a meaning.
var (
	all     []Mode
	writing = []Mode{Produce, EndToEnd, Mixed, Txn, Connections, Verify}
	reading = []Mode{Consume, EndToEnd, Mixed, Txn, Verify}
	fanOut  = []Mode{EndToEnd, Mixed}
	onlyTxn = []Mode{Txn}
	many    = []Mode{Connections}
)

// options are W1: one row for each, with its field.
func (w *Workload) options() []Option {
	return slices.Concat(w.loadOptions(), w.clientOptions(), w.connectionOptions(), w.costOptions())
}

// loadOptions say where a load goes, when, and what of.
func (w *Workload) loadOptions() []Option {
	return []Option{
		{"client", "raw|franz", all, "raw: encoded before, nearly free; franz: the library franz-go",
			oneOf{&w.Client, []string{Raw, Franz}}},
		{"brokers", "host:port,…", all, "brokers to ask first", brokersValue{w}},
		{"topic", "name", all, "topic; with several topics what their names begin with", &w.Topic},
		{"topics", "int", all, "how many topics", &w.Topics},
		{"partitions", "int", all, "partitions of each topic, with create; one that is there has its own",
			asked{&w.Partitions, &w.Known}},
		{"replication", "int", all, "replication factor, with create", &w.Replication},
		{"create", "bool", all, "create the topics that are not there", &w.Create},
		{"delete", "bool", all, "delete the topics afterwards", &w.Delete},
		{"topic-config", "name=value,…", all, "configuration of the topics, with create",
			(*configValue)(&w.TopicConfig)},
		{"rate", "messages/s|max", writing, "messages due per second over all producers (open loop), or max",
			parsed[Rate]{&w.Rate, ParseRate}},
		{"arrival", "how", writing, "how messages are spread over time: constant or poisson",
			oneOf{&w.Arrival, []string{Constant, Poisson}}},
		{"seed", "int", all, "of arrivals, sizes, keys and bytes", &w.Seed},
		{"warmup", "duration", all, "load before the measurement", &w.Warmup},
		{"duration", "duration", all, "of the measurement", &w.Duration},
		{"messages", "int", all, "end the measurement after so many messages; 0: no limit", &w.Messages},
		{"max-bytes", "bytes", all, "end the measurement after so many bytes; 0: no limit",
			(*hugeValue)(&w.MaxBytes)},
		{"interval", "duration", all, "of the progress and of the interval log", &w.Interval},
		{"size", "bytes", writing, "of a value: 100, 1KiB, uniform:50-150 or with weights 100=80,1000=20",
			parsed[Sizes]{&w.Size, ParseSizes}},
		{"keys", "keys", writing, "none, seq, seq:N, random:N, zipf:N or zipf:N:S",
			parsed[Keys]{&w.Keys, ParseKeys}},
		{"key-size", "bytes", writing, "of a key", (*bytesValue)(&w.KeySize)},
		{"random-bytes", "share", writing, "share of random bytes in a value, 0 to 1; the rest are zeros",
			&w.Payload.Random},
		{"payload-pool", "int", writing, "how many different values there are", &w.Payload.Pool},
		{"payload-file", "file", writing, "values are this file's bytes", &w.Payload.File},
		{"stamp", "bool", writing, "number, time and checksum in every value, for verify later", &w.Stamp},
	}
}

// clientOptions say how it is written and read.
func (w *Workload) clientOptions() []Option {
	return []Option{
		{"codec", "codec", writing, "none, gzip, snappy, lz4 or zstd", oneOf{&w.Codec, Codecs}},
		{"batch", "messages|bytes", writing, "messages in a batch (64), or bytes (16KiB)",
			parsed[Batch]{&w.Batch, ParseBatch}},
		{"linger", "duration", writing, "how long a batch waits to be full", &w.Linger},
		{"in-flight", "int", writing, "requests under way on each connection", &w.InFlight},
		{"acks", "0|1|all", writing, "who has a message when it is acknowledged; 0: no answers",
			(*acksValue)(&w.Acks)},
		{"idempotence", "bool", writing, "number batches so that the broker drops duplicates", &w.Idempotence},
		{"connections", "int", writing, "producers' connections over all threads", &w.Connections},
		{"threads", "int", all, "threads that serve the connections", &w.Threads},
		{"groups", "int", reading, "consumer groups, each of which reads everything", &w.Groups},
		{"consumers", "int", reading, "consumers in each group", &w.Consumers},
		{"group", "name", reading, "what the groups' names begin with; empty: new ones", &w.Group},
		{"assign", "how", reading, "of partitions to consumers: direct, group, share, or auto (franz: group)",
			oneOf{&w.Assign, []string{AssignAuto, AssignDirect, AssignGroup, AssignShare}}},
		{"from", "where", reading, "where reading begins: start, end or an offset",
			parsed[from]{(*from)(&w.From), parseFrom}},
		{"to", "offset", []Mode{Consume, Verify}, "offset to end before in every partition; 0: no end", &w.To},
		{"again", "bool", []Mode{Consume}, "at the end begin again, until the time is over", &w.Again},
		{"read-only", "bool", []Mode{Verify}, "write nothing: check what an earlier run stamped", &w.ReadOnly},
		{"catch-up", "int", []Mode{Mixed}, "readers that go from the first message to the last, again and again",
			&w.CatchUp},
		{"backlog", "bytes", fanOut, "written before the consumers begin", (*hugeValue)(&w.Backlog)},
		{"fetch-bytes", "bytes", reading, "of one answer at most", (*bytesValue)(&w.FetchBytes)},
		{"partition-bytes", "bytes", reading, "of one partition in an answer at most; 0: fetch-bytes",
			(*bytesValue)(&w.PartitionBytes)},
		{"fetch-min-bytes", "bytes", reading, "that an answer waits for", (*bytesValue)(&w.FetchMinBytes)},
		{"fetch-wait", "duration", reading, "how long the broker may wait for something to answer", &w.FetchWait},
		{"commit", "duration", reading, "between commits of offsets by groups; 0: none", &w.Commit},
		{"read-committed", "bool", reading, "read only what transactions have committed", &w.ReadCommitted},
		{"txn-messages", "int", onlyTxn, "messages in a transaction", &w.TxnMessages},
		{"txn-abort", "share", onlyTxn, "share of transactions that are aborted, 0 to 1", &w.TxnAbort},
		{"txn-at-once", "bool", onlyTxn, "all messages of a transaction are due at the same time", &w.TxnAtOnce},
		{"idle", "int", many, "connections that are open and silent", &w.Idle},
		{"slow", "int", many, "connections that send and read a few bytes now and then", &w.Slow},
		{"slow-bytes", "bytes", many, "per second, of a slow connection", (*bytesValue)(&w.SlowBytes)},
		{"connect-rate", "per second", many, "idle and slow connections opened per second", &w.ConnectRate},
	}
}

// costOptions say how to learn what it costs the broker.
func (w *Workload) costOptions() []Option {
	return []Option{
		{"broker-pid", "pid", all, "the broker's process, to measure what it uses", &w.BrokerPid},
		{"admin", "host:port", all, "the broker's admin address, to measure what it uses, also from afar, and its work",
			&w.Admin},
	}
}

// Codecs of record batches by their names.
var Codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

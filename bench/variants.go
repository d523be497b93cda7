package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"millrace/bench/kafka"
	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
)

// Contestants in tables.
const (
	ours    = "Millrace"
	earlier = "the other build"
	theirs  = "Kafka, page cache"
	flush   = "Kafka, flush"
	uring   = "io_uring"
	epoll   = "epoll"
	looked  = "with a look at the records"
	header  = "header only"
)

// Variants by name.
const (
	durable    = "millrace"
	pageCache  = "millrace-write"
	otherCores = "millrace-cores"
	before     = "before"
	kafkaPlain = "kafka"
	kafkaFlush = "kafka-flush"
)

// brokers are where variants and nodes come from.
type brokers struct {
	plan   *record.Plan
	jars   *kafka.Jars // nil: Kafka has no part
	memory string
	steady bool
	kept   map[string]*procctl.Node // by directory: whose data stays between rounds

	secured secured
}

// Deleted topics shall not stay on the disk for Kafka's minute.
const deleteDelay = "log.segment.delete.delay.ms"

// Two brokers of ours that each took what memory there is would shrink each other.
const half = "2147483648"

// serve are the arguments of a broker of ours; MILLRACE_ARGS has the last word.
func (b *brokers) serve(memory string, args ...string) []string {
	args = append([]string{"--set", deleteDelay + "=1000"}, args...)
	if b.memory != "" {
		memory = b.memory
	}
	if memory != "" {
		args = append(args, "--set", "memory.bytes="+memory)
	}
	return append(args, strings.Fields(os.Getenv("MILLRACE_ARGS"))...)
}

// variants are all that a load may name; those that none does are never started.
func (b *brokers) variants() (all []*record.Variant) {
	add := func(name, of, tag, note, memory string, args ...string) {
		all = append(all, &record.Variant{Of: of, Tag: tag, Note: note, Durable: !slices.Contains(args, "write"),
			Node: procctl.Millrace(b.plan.Millrace(), filepath.Join(b.plan.Work, name), name,
				b.serve(memory, args...)...)})
	}
	other := os.Getenv("BEFORE")
	first := "" // the first variant is ours in every load
	if other != "" {
		first = half
	}
	add(durable, ours, "durable", "default settings; “durable”: every acknowledgement is behind a flush; “write”: "+
		"`--durability write`, acknowledged from the page cache, as Kafka's are by default", first)
	add(pageCache, ours, "write", "", half, "--durability", "write")
	if cores := "2"; other == "" {
		if runtime.NumCPU() > 2 { // two is the default
			cores = "1"
		}
		add(otherCores, ours, "--cores "+cores, "", half, "--cores", cores)
	}
	for _, io := range []struct{ name, of, note string }{
		{"uring", uring, "`--io uring`: network and disk through one ring per core"},
		{"epoll", epoll, "`--io epoll`: readiness of sockets, the disk by helper threads; the same binary"},
	} {
		add(io.name, io.of, "durable", io.note, half, "--io", io.name)
		add(io.name+"-write", io.of, "write", io.note, half, "--io", io.name, "--durability", "write")
	}
	for _, v := range []struct{ name, of string }{{"plain", looked}, {"full", looked}, {"header", header}} {
		add(v.name, v.of, v.name, "`produce.validation`", half, "--set", "produce.validation="+v.name)
	}
	if other != "" {
		all = append(all, &record.Variant{Of: earlier, Note: "BEFORE, with the same settings", Durable: true,
			Node: procctl.Millrace(other, filepath.Join(b.plan.Work, before), before, b.serve(half)...)})
	}
	if b.jars != nil {
		all = append(all, b.kafka(kafkaPlain, theirs, "Apache Kafka "+kafka.Version+" with its defaults (KRaft, "+
			"one node, acknowledged from the page cache), heap 1 GB, G1, under load for a minute before its first "+
			"figure", nil), b.kafka(kafkaFlush, flush, "the same with `log.flush.interval.messages=1`: a flush before "+
			"every acknowledgement", map[string]string{"log.flush.interval.messages": "1"}))
	}
	without := strings.Split(os.Getenv("WITHOUT"), ",")
	if b.steady { // the disk would not hold what they all write
		without = append(without, otherCores, kafkaFlush)
	}
	return slices.DeleteFunc(all, func(v *record.Variant) bool { return slices.Contains(without, v.Name) })
}

func (b *brokers) kafka(name, of, note string, extra map[string]string) *record.Variant {
	settings := map[string]string{deleteDelay: "1000"}
	maps.Copy(settings, extra)
	return &record.Variant{Of: of, Note: note, Durable: of == flush,
		Node: procctl.Kafka(b.jars, filepath.Join(b.plan.Work, name), name, settings)}
}

// load is one of a scenario file's.
type load struct{ file, only string }

// warm puts every kind of load on a variant; on a JVM for as long as the plan says.
func (b *brokers) warm(ctx context.Context, c *record.Experiment, v *record.Variant) error {
	if v.Of == bare {
		return nil
	}
	if b.steady {
		if err := age(ctx, c, v); err != nil {
			return err
		}
	}
	kinds := []load{{"01-small-messages.yaml", "maximum"}, {"03-tiny-batches.yaml", "1-of-64"}}
	if v.JVM && v.Durable { // it cannot keep the schedules of the others
		kinds = append(kinds, load{"04-durable.yaml", "4k"})
	} else {
		kinds = append(kinds, load{"08-fixed-rate.yaml", "mixed"}, load{"06-end-to-end.yaml", "20k-100b"})
	}
	each := time.Second
	if v.JVM {
		each = max(each, c.WarmJVM/time.Duration(len(kinds)))
	}
	for _, k := range kinds {
		s, err := c.Load(ctx, v, k.file, k.only, "--warmup", "0s", "--duration", each.String())
		if err != nil {
			return err
		}
		if s.Failed != "" {
			c.Say("  %s %s: %s\n", k.file, k.only, s.Failed) // it has been under load all the same
		}
	}
	workspace.Rest(ctx, c.Settle, c.Patience)
	return ctx.Err()
}

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"millrace/bench/kafka"
	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
)

func main() { workspace.Main(run) }

// experiment is what one command measures.
type experiment struct {
	title  string
	short  bool // for whoever changes the code
	alone  bool // Kafka has no part in it
	steady bool // brokers are aged first
	loads  func(b *brokers) []*record.Load
	memory string // of every broker of ours; "": as it comes

	variants func(b *brokers) []*record.Variant // nil: the usual ones
}

var experiments = map[string]experiment{
	"kafka":   {title: "Millrace against Apache Kafka " + kafka.Version, loads: (*brokers).kafkaLoads},
	"engines": {title: "Millrace with io_uring against Millrace with epoll", alone: true, loads: engineLoads},

	"produce":    {title: "Produce", short: true, loads: produceShort},
	"fetch":      {title: "Fetch", short: true, loads: fetchShort},
	"builds":     {title: "Two builds, interleaved", short: true, alone: true, loads: buildLoads},
	"e2e":        {title: "End to end", short: true, loads: endToEndShort},
	"txn":        {title: "Transactions of 100 messages", short: true, loads: txnLoads},
	"validation": {title: "What a look at the records costs", short: true, alone: true, loads: validationLoads},
	"cold": {title: "Produce beside a reader of old data", short: true, memory: "1073741824",
		loads: (*brokers).coldLoads},
	"steady": {title: "Produce and fetch after more was written than the machine has memory", short: true, steady: true,
		loads: steadyLoads},
	"fresh":      {title: "Produce and fetch from a fresh start", short: true, loads: freshLoads},
	"overload":   {title: "More producers than storage keeps up with", short: true, loads: overloadShort},
	"codecs":     {title: "Batches that are inflated or compressed anew", short: true, loads: codecsShort},
	"memory":     {title: "Fresh and steady memory", short: true, loads: (*brokers).memoryLoads},
	"partitions": {title: "Many partitions", short: true, loads: (*brokers).partitionLoads},
	"groups":     {title: "Groups of many members, and commits", short: true, loads: (*brokers).groupLoads},
	"restart":    {title: "Starts after kill -9 and after a clean stop", short: true, loads: (*brokers).restartLoads},

	"tls": {title: "What TLS, ACLs and quotas cost", short: true, variants: (*brokers).tlsVariants,
		loads: (*brokers).tlsLoads},
	"floor": {title: "What the host allows at all", short: true, steady: true, variants: (*brokers).floorVariants,
		loads: floorLoads},
}

func run(ctx context.Context) error {
	if len(os.Args) == 5 && os.Args[1] == serveFloor {
		return floorServes(ctx, os.Args[2], os.Args[3], os.Args[4])
	}
	names := slices.Sorted(maps.Keys(experiments))
	if len(os.Args) != 2 || !slices.Contains(names, os.Args[1]) {
		return fmt.Errorf("usage: bench %s", strings.Join(names, "|"))
	}
	x := experiments[os.Args[1]]
	p, err := record.NewPlan(os.Args[1], x.short)
	if err != nil {
		return err
	}
	defer p.Remove()
	b := &brokers{plan: p, memory: x.memory, steady: x.steady, kept: map[string]*procctl.Node{}}
	if !x.alone && os.Getenv("KAFKA") != "0" {
		if b.jars, err = kafka.Fetch(ctx, p.Cache); err != nil {
			return err
		}
	}
	p.Title, p.Warm = x.title, b.warm
	p.Lead = "the client on the same processors, over loopback; what the virtual disk calls flushed may " +
		"be in its host's memory."
	if x.variants == nil {
		x.variants = (*brokers).variants
	}
	c, err := record.NewExperiment(ctx, p, x.variants(b), x.loads(b))
	if err != nil {
		return err
	}
	if err = c.Run(ctx); err != nil {
		p.Draft() // what was cut short
	}
	if len(c.Store.Samples) == 0 {
		return err
	}
	return errors.Join(err, c.Publish())
}

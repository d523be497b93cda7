// Command cluster runs three brokers on this machine.
//
//	cluster up           to try them out
//	cluster failover     for how long partitions take no acks=all after their leader has failed (needs root)
//	cluster throughput   what three replicas cost, and idle partitions
//
// The last two run Apache Kafka under the same harness, unless -kafka 0 is given.
//
// Not its job: whether anything is lost (test/chaos).
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/bench/brokers"
	"millrace/bench/kafka"
	"millrace/bench/workspace"
)

var (
	rounds      = flag.Int("n", 3, "failover: of each fault; throughput: pairs of runs")
	kafkaRounds = flag.Int("kafka", 3, "the same for Kafka's failovers, which take long; 0: no Kafka at all")
	only        = flag.String("only", "", "faults or loads, with commas between")
	duration    = flag.Duration("duration", 6*time.Second, "of a run")
	warmth      = flag.Duration("warm", 5*time.Minute, "of load for the compilers of three JVMs")
	steady      = flag.Bool("steady", true, "each cluster first writes more than the machine has memory")
)

func wanted(name string) bool { return *only == "" || slices.Contains(strings.Split(*only, ","), name) }

func main() {
	flag.Parse()
	run := map[string]func(context.Context, *workspace.Workspace) error{
		"up": up, "failover": failover, "throughput": throughput}[flag.Arg(0)]
	if run == nil {
		log.Fatal("usage: cluster [flags] up | failover | throughput")
	}
	workspace.Main(func(ctx context.Context) error {
		w, err := workspace.New()
		if err != nil {
			return err
		}
		defer w.Remove()
		return run(ctx, w)
	})
}

// contestants are Millrace, and perhaps Kafka.
func contestants(ctx context.Context, w *workspace.Workspace, isolated bool) ([]*brokers.Cluster, error) {
	list := []*brokers.Cluster{{Program: w.Millrace()}}
	if *kafkaRounds > 0 {
		jars, err := kafka.Fetch(ctx, w.Cache)
		if err != nil {
			return nil, err
		}
		list = append(list, &brokers.Cluster{Kafka: jars})
	}
	for _, c := range list {
		c.Dir, c.Isolated = filepath.Join(w.Work, name(c)), isolated
		c.Add(brokers.Founders)
	}
	return list, nil
}

func name(c *brokers.Cluster) string {
	if c.Kafka != nil {
		return "Kafka"
	}
	return "Millrace"
}

// quantile is by nearest rank.
func quantile(list []float64, q float64) float64 {
	return slices.Sorted(slices.Values(list))[max(int(math.Ceil(q*float64(len(list))))-1, 0)]
}

func up(ctx context.Context, _ *workspace.Workspace) error {
	c := (&brokers.Cluster{Program: "bin/millrace", Dir: "data-cluster"}).Add(brokers.Founders)
	c.Settings = map[string]string{"min.insync.replicas": "2"}
	for i, n := range c.Nodes {
		at := func(port int) string { return fmt.Sprint("127.0.0.1:", port+i) }
		n.Addr, n.Peer, n.Admin = at(9092), at(9095), at(9644)
	}
	defer c.Close()
	if err := c.Start(ctx); err != nil {
		return err
	}
	fmt.Printf("Three brokers run, with data and logs in %s. Ctrl-C stops them. In another terminal:\n\n"+
		"  export MILLRACE_BROKERS=%s\n  bin/millrace cluster status\n"+
		"  bin/loadgen verify --create --replication 3 --duration 60s\n\n"+
		"Kill one meanwhile, and start it again:\n", c.Dir, strings.Join(c.Addrs(), ","))
	for _, n := range c.Nodes {
		fmt.Printf("\n  kill -9 %d\n  %s\n", n.Pid(), strings.Join(c.Command(n), " "))
	}
	<-ctx.Done()
	return c.Stop()
}

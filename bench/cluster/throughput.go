package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"millrace/bench/brokers"
	"millrace/bench/workspace"
	"millrace/loadgen/result"
)

// loads are of messages of 1 KB with acks=all, to partitions of three replicas. The paced one is for latency: at full
// speed that says no more than how much is in flight.
var loads = []struct{ name, what, args string }{
	{"small", "16 KB batches", "--batch 16 --in-flight 16 --max"},
	{"large", "512 KB batches", "--batch 512 --in-flight 4 --max"},
	{"paced", "16 KB batches at 16 MB/s", "--batch 16 --rate 16000"},
}

const (
	loadTopic      = "load"
	loadPartitions = 6
	retained       = 768 << 20 // bytes of each: two clusters in steady memory would else fill a small disk
	idlePartitions = 10_000
)

// figures of one run, in the order of figureNames.
type figures [4]float64

var figureNames = [4]string{"CPU-s per GB, all nodes", "MB/s", "p50 ms", "p99 ms"}

func throughput(ctx context.Context, w *workspace.Workspace) error {
	list, err := contestants(ctx, w, false)
	if err != nil {
		return err
	}
	for _, c := range list {
		defer c.Close()
		if err := warm(ctx, w, c); err != nil {
			return err
		}
	}
	fmt.Println("| load | figure | Millrace, durable | Kafka, page cache | ratio of the pairs |\n|---|---|---|---|---|")
	for _, l := range loads {
		runs := make([][]figures, len(list))
		for round := 0; round < *rounds*len(list) && wanted(l.name); round++ {
			workspace.Rest(ctx, 0, 20*time.Second)
			i := round % len(list)
			f, err := produce(ctx, w, list[i], l.args+" --duration "+duration.String())
			if err != nil {
				return err
			}
			runs[i] = append(runs[i], f)
		}
		report(l.what, runs)
	}
	if !wanted("idle") {
		return nil
	}
	return idle(ctx, list[0])
}

func warm(ctx context.Context, w *workspace.Workspace, c *brokers.Cluster) error {
	c.Settings = map[string]string{"log.retention.check.interval.ms": "2000"}
	if err := c.Start(ctx); err != nil {
		return err
	}
	var machine unix.Sysinfo_t
	err := errors.Join(c.Create(ctx, loadTopic, loadPartitions, "segment.bytes", fmt.Sprint(256<<20),
		"retention.bytes", fmt.Sprint(retained), "file.delete.delay.ms", "0"),
		unix.Sysinfo(&machine))
	steps := []string{loads[0].args + " --duration 3s"}
	if c.Kafka != nil { // for its compiler
		steps[0] = loads[0].args + " --duration " + warmth.String()
	}
	if *steady {
		steps = append(steps,
			fmt.Sprint(loads[1].args, " --duration 20m --max-bytes ", machine.Totalram/brokers.Founders))
	}
	time.Sleep(time.Second) // all of Kafka's brokers hear of the topic
	for i := 0; i < len(steps) && err == nil; i++ {
		_, err = produce(ctx, w, c, steps[i])
	}
	return err
}

func produce(ctx context.Context, w *workspace.Workspace, c *brokers.Cluster, args string) (figures, error) {
	cmd := exec.CommandContext(ctx, w.Loadgen(), strings.Fields("produce --json --quiet --warmup 0s --size 1024 "+
		"--acks all --connections 3 --topic "+loadTopic+" --brokers "+c.Nodes[0].Addr+" "+args)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	before := c.CPU()
	out, failed := cmd.Output()
	used := c.CPU() - before
	run, err := result.Read(bytes.NewReader(out), name(c))
	if err != nil || len(run.Errors) > 0 {
		return figures{}, fmt.Errorf("%s: %v, %v: %s", name(c), failed, err, said.String())
	}
	size, took := float64(run.AckedBytes), run.Latencies[result.Response]
	p50, _ := took.At(0.5)
	p99, enough := took.At(0.99)
	if !enough {
		p99 = math.NaN()
	}
	return figures{used.Seconds() / size * 1e9, size / run.Seconds / 1e6, p50 / 1000, p99 / 1000}, nil
}

// report prints medians with their ranges.
func report(what string, runs [][]figures) {
	for k := 0; k < len(figureNames) && runs[0] != nil; k++ {
		var columns [3][]float64
		for round, ours := range runs[0] {
			if columns[0] = append(columns[0], ours[k]); len(runs) > 1 {
				theirs := runs[1][round][k]
				columns[1], columns[2] = append(columns[1], theirs), append(columns[2], ours[k]/theirs)
			}
		}
		fmt.Printf("| %s | %s |", what, figureNames[k])
		for _, list := range columns {
			if list != nil && !slices.ContainsFunc(list, math.IsNaN) {
				fmt.Printf(" %.3g (%.3g … %.3g)", quantile(list, 0.5), slices.Min(list), slices.Max(list))
			}
			fmt.Print(" |")
		}
		fmt.Println()
	}
}

// idle measures a cluster at rest, without and with many partitions.
func idle(ctx context.Context, c *brokers.Cluster) error {
	const span = 20 * time.Second
	rest := func() float64 {
		workspace.Rest(ctx, 5*time.Second, 20*time.Second)
		before := c.CPU()
		time.Sleep(span)
		return 100 * (c.CPU() - before).Seconds() / span.Seconds() / brokers.Founders
	}
	few := rest()
	if err := errors.Join(c.Create(ctx, "idle", idlePartitions), c.Whole(ctx)); err != nil {
		return err
	}
	fmt.Printf("\nAt rest a broker takes %.2f %% of a processor, with %d partitions more %.2f %%.\n", few,
		idlePartitions,
		rest())
	return nil
}

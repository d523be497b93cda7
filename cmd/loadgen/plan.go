package main

import (
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/loadgen/plan"
	"millrace/loadgen/workload"
)

// parsed is a flag whose text a function reads.
type parsed struct {
	text, kind string
	set        func(text string) error
}

func (p *parsed) String() string { return p.text }
func (p *parsed) Type() string   { return p.kind }
func (p *parsed) Set(text string) error {
	p.text = text
	return bare(p.set(text), text)
}

// planOptions are the flags of plan.
type planOptions struct {
	demand            plan.Demand
	slo, batch, model string
	asJSON, check     bool
	headroom, free    float64 // percent
}

func planCommand() *cobra.Command {
	o := &planOptions{}
	cmd := &cobra.Command{
		Use: "plan", Args: noArguments,
		Short: "What a cluster for a given load needs, from a measured model",
		Long: "Answers hosts, cores, disks, network and partitions with error bars, from the model that " +
			"`loadgen sweep` has measured. It says what it assumes, and when it goes beyond what was measured.",
		Example: "  loadgen plan --rate 2M --size 200 --replication 3 --retention 7d --slo p99=10ms --model model.json",
		RunE:    func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	d := &o.demand
	d.Size, d.Retention = 100, 7*24*time.Hour
	f := cmd.Flags()
	add := func(name, kind, text, usage string, set func(text string) error) {
		f.Var(&parsed{text, kind, set}, name, usage)
	}
	f.StringVar(&o.model, "model", "model.json", "model that loadgen sweep has written")
	add("rate", "string", "", "messages per second at the peak, as 2M", rateOf(&d.Rate))
	add("mean-rate", "string", "", "messages per second over the retention; empty: the rate", rateOf(&d.MeanRate))
	add("size", "string", "100", "bytes of a message", bytesOf(&d.Size))
	f.StringVar(&o.batch, "batch", "", "messages in a batch (64), or bytes (16KiB); empty: as in the sweep")
	f.IntVar(&d.Replication, "replication", 3, "replication factor")
	add("retention", "string", "7d", "how long messages are kept: 7d, 12h", daysOf(&d.Retention))
	f.IntVar(&d.FanOut, "fan-out", 1, "consumer groups that read everything")
	f.StringVar(&o.slo, "slo", "", "objective, as p99=10ms; empty: that of the sweep")
	f.StringVar(&d.Acks, "acks", "", "1 or all; empty: all if it was measured")
	f.IntVar(&d.Connections, "connections", 0, "producers' connections to one host; 0: as in the sweep")
	f.IntVar(&d.Partitions, "partitions", 0, "partitions in all; 0: as many as it takes")
	f.StringToStringVar(&d.Labels, "label", nil, "which of the labels of the model: durability=fsync")
	f.IntVar(&d.Failures, "failures", 1, "hosts that may be down while the objective is kept")
	f.Float64Var(&o.headroom, "headroom", 30, "percent of each host's capacity that stays free, even with hosts down")
	f.Float64Var(&o.free, "disk-free", 25, "percent of the disks that stay free")
	f.Float64Var(&d.Compression, "compression", 1, "bytes before ÷ bytes after compression")
	add("host-disk", "bytes", "", "bytes of one host's disks, as 4TB", bytesOf(&d.HostDisk))
	add("host-write", "bytes", "", "bytes per second that one host's disks take, as 1GB", bytesOf(&d.HostWrite))
	add("host-network", "string", "", "bits per second of one host's network, as 25G", bitsOf(&d.HostNetwork))
	f.BoolVar(&o.check, "cross-validate", false,
		"predict each measured configuration from the others, as sweep --check")
	f.BoolVar(&o.asJSON, "json", false, "print JSON")
	return cmd
}

func (o *planOptions) run(cmd *cobra.Command) error {
	d := &o.demand
	d.Headroom, d.DiskFree = o.headroom/100, o.free/100
	if o.batch != "" {
		if err := d.SetBatch(o.batch); err != nil { // Size is known now
			return misused("loadgen: --batch %.40q: %w", o.batch, err)
		}
	}
	m, err := plan.ReadModel(o.model)
	if err != nil {
		return failed(err)
	}
	if d.Objectives = m.Objectives; o.slo != "" {
		if d.Objectives, err = plan.ParseObjectives(o.slo); err != nil {
			return misused("%w", err)
		}
	}
	if o.check {
		return failed(showCheck(cmd.OutOrStdout(), m, d.Objectives, o.asJSON))
	}
	if err := d.Check(); err != nil {
		return misused("%w", err)
	}
	a, err := m.Plan(*d)
	if err != nil {
		return failed(err)
	}
	if o.asJSON {
		return failed(json.NewEncoder(cmd.OutOrStdout()).Encode(a))
	}
	return failed(a.Text(cmd.OutOrStdout()))
}

func rateOf(to *float64) func(string) error {
	return func(text string) error {
		r, err := workload.ParseRate(text)
		if err == nil {
			*to = r.PerSecond
		}
		return err
	}
}

func bytesOf[T int | float64](to *T) func(string) error {
	return func(text string) error {
		n, err := workload.ParseBytes(text)
		*to = T(n)
		return err
	}
}

// daysOf reads a duration that may have days.
func daysOf(to *time.Duration) func(string) error {
	return func(text string) (err error) {
		if days, ok := strings.CutSuffix(text, "d"); ok {
			n, err := strconv.ParseFloat(days, 64)
			if err != nil || !(n >= 0) || n > 36500 {
				return errors.New("want days, as 7d")
			}
			*to = time.Duration(n * 24 * float64(time.Hour))
			return nil
		}
		if *to, err = time.ParseDuration(text); err != nil {
			return errors.New("want a time, as 7d or 12h")
		}
		return nil
	}
}

// bitsOf reads bits per second: 10G.
func bitsOf(to *float64) func(string) error {
	return func(text string) error {
		text, by := strings.TrimSuffix(strings.TrimSuffix(text, "bit/s"), "b"), 1.0
		for i, unit := range []string{"k", "M", "G", "T"} {
			if digits, ok := strings.CutSuffix(text, unit); ok {
				text, by = digits, math.Pow(1000, float64(i+1))
			}
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil || !(n >= 0) || math.IsInf(n, 0) {
			return errors.New("want bits per second, as 10G")
		}
		*to = n * by
		return nil
	}
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/bench/workspace"
	"millrace/test/diff/script"
)

// options are the command line.
type options struct {
	kafka, millrace, bin, run, known, dir string
	verbose                               bool
	random, seed                          uint64
}

func main() {
	var o options
	flag.StringVar(&o.kafka, "kafka", "", "record anew what this Apache Kafka answers: HOST:PORT, or start")
	flag.StringVar(&o.millrace, "millrace", "", "a Millrace that runs already: HOST:PORT; none: only Kafka is asked")
	flag.StringVar(&o.bin, "bin", "", "broker to test; built when empty")
	flag.StringVar(&o.run, "run", "", "only scenes whose file or name has this text")
	flag.StringVar(&o.known, "known", "", "note differences under this name of docs/COMPATIBILITY.md")
	flag.StringVar(&o.dir, "dir", "test/diff/testdata", "where the scenes are")
	flag.BoolVar(&o.verbose, "v", false, "show what is answered")
	flag.Uint64Var(&o.random, "random", 0, "ask both so many random scenes of each template instead; needs -kafka")
	flag.Uint64Var(&o.seed, "seed", 1, "of the first random scene")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	found, err := o.execute(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	if err != nil || found > 0 {
		os.Exit(1)
	}
}

// execute returns how many differences are not known.
func (o *options) execute(ctx context.Context) (int, error) {
	if o.random > 0 && (o.kafka == "" || o.millrace == "none") {
		return 0, errors.New("diff: -random needs both brokers: add -kafka start")
	}
	if o.kafka == "start" {
		w, err := workspace.New()
		if err != nil {
			return 0, err
		}
		defer w.Remove()
		jars, err := kafka.Fetch(ctx, filepath.Join(w.Cache, "compat"))
		if err != nil {
			return 0, err
		}
		b, err := jars.Start(ctx, kafka.Options{Dir: filepath.Join(w.Work, "diff"), Wipe: true})
		if err != nil {
			return 0, err
		}
		defer func() { _ = b.Stop() }()
		o.kafka = b.Addr
	}
	scratch, err := os.MkdirTemp("", "millrace-diff")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch)
	if o.millrace == "" {
		b, err := o.serve(ctx, scratch)
		if err != nil {
			return 0, err
		}
		defer b.Kill()
		o.millrace = b.Addr
	}
	if o.random > 0 {
		return o.explore(ctx)
	}
	return o.playWritten()
}

func (o *options) playWritten() (int, error) {
	files, err := script.Read(o.dir)
	if err != nil {
		return 0, err
	}
	all := rounds(files, o.run)
	if o.kafka != "" {
		if err := o.ask(all); err != nil {
			return 0, errors.Join(err, write(files))
		}
	}
	if o.millrace == "none" {
		return 0, write(files)
	}
	err = playAll(o.millrace, all, 8)
	o.show(all)
	found, past := compare(all, o.known)
	for _, f := range append(past, found...) {
		fmt.Println(f)
	}
	fmt.Printf("%d sequences of requests, %d differences that are not known\n", len(all), len(found))
	return len(found), errors.Join(err, write(files))
}

// ask has Kafka answer, and records it.
func (o *options) ask(all []*round) error {
	err := playAll(o.kafka, all, 1)
	o.show(all)
	changed := record(all)
	for _, c := range changed {
		fmt.Println(c)
	}
	fmt.Printf("Kafka: %d sequences of requests, %d answers are others than before\n", len(all), len(changed))
	return err
}

func (o *options) show(all []*round) {
	for _, r := range all {
		for i, answer := range r.answers {
			if o.verbose {
				fmt.Printf("%s\n\t%s\n", r.at(i), answer)
			}
		}
	}
}

// settings are those that Kafka's container image has, too.
var settings = []string{"--set", "group.initial.rebalance.delay.ms=0"}

func (o *options) serve(ctx context.Context, scratch string) (*process.Broker, error) {
	if o.bin == "" {
		bin, err := process.Build(ctx, scratch, "")
		if err != nil {
			return nil, err
		}
		o.bin = bin
	}
	return process.Serve(ctx, o.bin, filepath.Join(scratch, "data"), "", time.Minute, settings...)
}

func write(files []*script.File) error {
	var errs []error
	for _, f := range files {
		errs = append(errs, f.Write())
	}
	return errors.Join(errs...)
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"millrace/bench/workspace"
	"millrace/test/diff/script"
)

// options are the command line.
type options struct {
	kafka, millrace, bin, run, known, dir string
	verbose, cluster, restarts            bool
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
	flag.Uint64Var(&o.random, "random", 0, "ask so many random scenes of each template; needs -kafka or -restarts")
	flag.Uint64Var(&o.seed, "seed", 1, "of the first random scene")
	flag.BoolVar(&o.cluster, "cluster", false, "with -random: three brokers in place of one")
	flag.BoolVar(&o.restarts, "restarts", false,
		"with -random: Millrace is killed between steps, and compared with one that runs on; needs no Kafka")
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
	switch {
	case o.random == 0 && (o.cluster || o.restarts):
		return 0, errors.New("diff: -cluster and -restarts need -random")
	case o.restarts && o.kafka+o.millrace != "":
		return 0, errors.New("diff: -restarts starts its brokers itself: leave out -kafka and -millrace")
	case o.random > 0 && !o.restarts && (o.kafka == "" || o.millrace == "none"):
		return 0, errors.New("diff: -random needs both brokers: add -kafka start")
	}
	w, err := workspace.New()
	if err != nil {
		return 0, err
	}
	s := stage{Workspace: w, bin: o.bin}
	defer s.close()
	theirs, ours := side{addrs: o.kafka}, side{addrs: o.millrace}
	if o.restarts {
		theirs, err = s.millrace(ctx, false)
	} else if o.kafka == "start" {
		theirs, err = s.kafka(ctx, o.cluster)
	}
	if err == nil && o.millrace == "" {
		ours, err = s.millrace(ctx, o.cluster)
	}
	if err != nil {
		return 0, err
	}
	if o.kafka, o.millrace = theirs.addrs, ours.addrs; o.random > 0 {
		return o.explore(ctx, &ours)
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

func write(files []*script.File) error {
	var errs []error
	for _, f := range files {
		errs = append(errs, f.Write())
	}
	return errors.Join(errs...)
}

package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options are the command line.
type options struct {
	rounds      int
	io          string
	broker      string
	bin         string
	mutant      string
	dir         string
	reader      string
	seed        uint64
	uncommitted bool
	verbose     bool
}

func main() {
	var o options
	flag.IntVar(&o.rounds, "n", 20, "how often the broker is killed")
	flag.StringVar(&o.io, "io", "both", "uring, epoll, both in alternation")
	flag.StringVar(&o.broker, "broker", "millrace", "millrace, or kafka: a real Apache Kafka")
	flag.StringVar(&o.bin, "bin", "", "broker to test, with the build tag mutants; built when empty")
	flag.StringVar(&o.mutant, "mutant", "", "test this wrong variant of the broker, which must be caught")
	flag.StringVar(&o.reader, "reader", "committed", "uncommitted: wrong readers, which must be caught")
	flag.StringVar(&o.dir, "dir", "", "where to put scratch data; a temporary directory when empty")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano())%1e9, "decides what we decide")
	flag.BoolVar(&o.verbose, "v", false, "a line for every round")
	flag.Parse()
	o.uncommitted = o.reader == "uncommitted"
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	found, err := execute(ctx, o)
	stop()
	if err != nil {
		found = append(found, err.Error())
	}
	for _, f := range found {
		fmt.Fprintln(os.Stderr, "FOUND", f)
	}
	caught, wrong := len(found) > 0, o.mutant != "" || o.uncommitted
	if caught != wrong {
		fmt.Printf("seed %d\n0 passed, %d failed\n", o.seed, max(1, len(found)))
		os.Exit(1)
	}
	fmt.Printf("seed %d\n%d passed, 0 failed\n", o.seed, o.rounds)
}

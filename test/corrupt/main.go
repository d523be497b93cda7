package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"millrace/bench/process"
)

// options are the command line.
type options struct {
	rounds  int
	only    int
	live    int
	seed    uint64
	bin     string
	dir     string
	kind    string
	keep    bool
	verbose bool
}

func main() {
	var o options
	flag.IntVar(&o.rounds, "n", 100, "how many damages")
	flag.IntVar(&o.only, "only", -1, "only the round with this number")
	flag.IntVar(&o.live, "live", 4, "one round in so many damages a segment under a running broker; 0: none")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano())%1e9, "decides what is damaged")
	flag.StringVar(&o.bin, "bin", "", "program to test; built when empty")
	flag.StringVar(&o.dir, "dir", "", "where to put scratch data; memory, or a temporary directory, when empty")
	flag.StringVar(&o.kind, "kind", "", "damage only files whose kind begins so")
	flag.BoolVar(&o.keep, "keep", false, "keep what WRONG rounds leave")
	flag.BoolVar(&o.verbose, "v", false, "a line for every round")
	flag.Parse()
	if flag.NArg() > 0 || o.rounds < 1 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	wrong, err := execute(ctx, &o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "corrupt:", err)
		os.Exit(1)
	}
	if wrong > 0 {
		os.Exit(1)
	}
}

// execute makes the directories, damages copies of them, and prints what came of it.
func execute(ctx context.Context, o *options) (wrong int, err error) {
	scratch, err := o.scratch()
	if err != nil {
		return 0, err
	}
	defer func() {
		if !o.keep || wrong == 0 {
			_ = os.RemoveAll(scratch)
		} else {
			fmt.Println("kept:", scratch)
		}
	}()
	if o.bin == "" {
		if o.bin, err = process.Build(ctx, scratch, ""); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	states, err := makeStates(ctx, o, scratch)
	if err != nil {
		return 0, fmt.Errorf("making the data: %w", err)
	}
	fmt.Printf("data made in %.1f s, seed %d\n", time.Since(began).Seconds(), o.seed)
	began = time.Now()
	t, rounds := table{}, 0
	for i := range o.rounds {
		if o.only >= 0 && i != o.only {
			continue
		}
		if err := ctx.Err(); err != nil {
			return t.wrong(), err
		}
		r := round{
			o: o, number: i, rng: rand.New(rand.NewPCG(o.seed, uint64(i))),
			dir: filepath.Join(scratch, fmt.Sprintf("round-%d", i)), bin: o.bin,
			live: o.live > 0 && i%o.live == o.live-1 && (o.kind == "" || strings.HasPrefix(o.kind, ofSegments)),
		}
		from := time.Now()
		r.run(states)
		t.add(&r)
		rounds++
		if r.outcome == wrongOutcome || o.verbose {
			fmt.Printf("round %d (%s, %d ms): %s: %s: %s\n", i, r.state.name,
				time.Since(from).Milliseconds(), r.damage, r.outcome, r.words)
		}
		if !o.keep || r.outcome != wrongOutcome {
			_ = os.RemoveAll(r.dir)
		}
	}
	t.print(os.Stdout)
	line, _ := json.Marshal(map[string]any{
		"figure": map[string]any{
			"rounds": rounds, "wrong": t.wrong(), "outcomes": t[ofAll],
			"seconds": int(time.Since(began).Seconds()),
		},
		"seed": o.seed,
	})
	fmt.Printf("%s\n%d passed, %d failed\n", line, rounds-t.wrong(), t.wrong())
	return t.wrong(), nil
}

// scratch makes the directory of this run: in memory where that is, since nothing here is
// about the disk.
func (o *options) scratch() (string, error) {
	dir := o.dir
	if dir == "" {
		if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
			dir = "/dev/shm"
		}
	}
	return os.MkdirTemp(dir, "millrace-corrupt-")
}

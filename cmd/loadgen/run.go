package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"millrace/loadgen"
	"millrace/loadgen/result"
	"millrace/loadgen/view"
	"millrace/loadgen/workload"

	"github.com/spf13/cobra"
)

// scenarioRun is the command run.
type scenarioRun struct {
	output
	given     overrides
	only      []string
	keepGoing bool
	list      bool
	dir       string
}

func runCommand() *cobra.Command {
	s := &scenarioRun{given: overrides{}}
	cmd := &cobra.Command{
		Use: "run FILE", Short: "Run the loads of a scenario file", GroupID: "load",
		Long: `Runs the loads of a scenario file one after the other: one of bench/scenarios, one of your own, or a
workload of the OpenMessaging Benchmark as it is. Options on the command line win over those of the
file, in every load in which they have a meaning.`,
		Example: `  loadgen run bench/scenarios/06-end-to-end.yaml --only 20k-100b --duration 30s
  loadgen run bench/scenarios/01-small-messages.yaml --dir results --html report.html
  loadgen run workloads/1-topic-16-partitions-1kb.yaml --duration 2m --client franz`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return misused("loadgen run wants one file, got %d", len(args))
			}
			return nil
		},
		RunE: s.run,
	}
	s.given.add(cmd)
	s.output.add(cmd)
	f := cmd.Flags()
	_ = f.MarkHidden("output")
	_ = f.MarkHidden("hlog")
	f.StringSliceVar(&s.only, "only", nil, "run only the loads of these `names`")
	f.BoolVar(&s.keepGoing, "keep-going", false, "a load that fails does not end the scenario")
	f.BoolVar(&s.list, "list", false, "say what would be run, and run nothing")
	f.StringVar(&s.dir, "dir", "", "write each load's result and interval log into this `directory`")
	return cmd
}

func (s *scenarioRun) run(cmd *cobra.Command, args []string) error {
	if s.file != "" || s.hlog != "" {
		return misused("loadgen run may have several results: --dir writes them all")
	}
	file, err := workload.ReadScenario(args[0], s.given, s.only...)
	if err != nil {
		return &failure{exitUsage, err}
	}
	if err := s.choose(file); err != nil {
		return err
	}
	if s.list {
		for i := range file.Loads {
			describe(&file.Loads[i])
		}
		return nil
	}
	if err := s.places(file); err != nil {
		return err
	}
	if !s.quiet && len(file.Loads) > 1 {
		fmt.Fprintf(os.Stderr, "%d loads, about %v\n", len(file.Loads), takes(file).Round(time.Second))
	}
	if err := s.listen(); err != nil {
		return err
	}
	defer s.server.Close()
	return s.loads(cmd, file)
}

// takes is how long the loads of a scenario are under way.
func takes(file *workload.Scenario) (all time.Duration) {
	for _, w := range file.Loads {
		all += w.Warmup + w.Duration
	}
	return all
}

// places makes sure that every result will have its file.
func (s *scenarioRun) places(file *workload.Scenario) error {
	if err := s.check(); err != nil || s.dir == "" {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return misused("loadgen: --dir: %w", err)
	}
	names := map[string]string{}
	for i := range file.Loads {
		name := file.Loads[i].Name
		path := fileName(s.dir, name, ".json")
		if other, twice := names[path]; twice {
			return misused("loadgen: loads %q and %q would both be written to %s", other, name, path)
		}
		names[path] = name
		if err := writable(target{"dir", path}); err != nil {
			return err
		}
	}
	return nil
}

// choose leaves only the loads that were asked for.
func (s *scenarioRun) choose(file *workload.Scenario) error {
	if len(s.only) == 0 {
		return nil
	}
	var chosen []workload.Workload
	for _, name := range s.only {
		found := false
		for _, w := range file.Loads {
			if w.Name == name {
				chosen, found = append(chosen, w), true
			}
		}
		if !found {
			var names []string
			for _, w := range file.Loads {
				names = append(names, w.Name)
			}
			return misused("--only: no load is called %q; there are %s", name, strings.Join(names, ", "))
		}
	}
	file.Loads = chosen
	for i, w := range chosen {
		before := func(x workload.Workload) bool { return x.Name == w.Rate.Of }
		if !w.Rate.Resolved() && !slices.ContainsFunc(chosen[:i], before) {
			return misused("loadgen: the rate of load %q is %s, which must run before it: --only %q,%q, or --rate",
				w.Name, w.Rate, w.Rate.Of, w.Name)
		}
	}
	return nil
}

// severity orders exit codes: a scenario ends with the worst of its loads.
var severity = []int{exitVoid, exitThreshold, exitWrong, exitUsage, exitFailed}

func (s *scenarioRun) loads(cmd *cobra.Command, file *workload.Scenario) error {
	reached := map[string]float64{}
	var runs []*result.Run
	bad, code, left := 0, exitVoid, file.Loads
	var failed []workload.Workload // before they began
	defer func() { removeLeftovers(append(failed, left...), runs) }()
	for len(left) > 0 {
		w := &left[0]
		if !s.json {
			describe(w)
		}
		if err := w.Resolve(reached[w.Rate.Of]); err != nil {
			return &failure{exitUsage, fmt.Errorf("load %s: %w", w.Name, err)}
		}
		if !cmd.Flags().Changed("delete") {
			spareTopics(w, runs)
		}
		r, err := s.output.run(cmd.Context(), w)
		if left = left[1:]; r == nil {
			failed = append(failed, *w)
		} else {
			runs = append(runs, r)
			if r.Seconds > 0 && r.Partial == "" {
				reached[w.Name] = float64(r.Messages()) / r.Seconds
			}
			if writeErr := s.keep(file.Name, w.Name, r, runs); writeErr != nil {
				return writeErr
			}
		}
		if err == nil {
			continue
		}
		bad++
		fmt.Fprintf(os.Stderr, "load %s: %v\n", w.Name, err)
		var f *failure
		if !errors.As(err, &f) {
			return err
		}
		if slices.Index(severity, f.code) > slices.Index(severity, code) {
			code = f.code
		}
		if cmd.Context().Err() != nil || f.code != exitVoid && !s.keepGoing {
			break
		}
	}
	if bad == 0 {
		return nil
	}
	return &failure{code, fmt.Errorf("loadgen: %d of %d loads failed or are void", bad, len(file.Loads))}
}

// spareTopics keeps a file from deleting topics that none of its loads has made.
func spareTopics(w *workload.Workload, before []*result.Run) {
	made := madeBy(before)
	foreign := slices.ContainsFunc(w.TopicNames(), func(name string) bool { return !made[name] })
	if w.Delete && !w.Create && foreign {
		w.Delete = false
		fmt.Fprintf(os.Stderr, "load %s: its topics were there before, and stay: --delete removes them\n", w.Name)
	}
}

// removeLeftovers deletes the topics that a scenario has made, and that loads were to delete which it never came to.
func removeLeftovers(left []workload.Workload, runs []*result.Run) {
	made := madeBy(runs)
	for i := range left {
		w := &left[i]
		if !w.Delete || w.Create { // one that creates removes only its own
			continue
		}
		var names []string
		for _, name := range w.TopicNames() {
			if made[name] {
				names, made[name] = append(names, name), false
			}
		}
		if err := loadgen.Remove(w, names); err != nil {
			fmt.Fprintf(os.Stderr, "load %s: %v\n", w.Name, err)
		}
	}
}

// madeBy are the topics that runs have made.
func madeBy(runs []*result.Run) map[string]bool {
	made := map[string]bool{}
	for _, r := range runs {
		for _, name := range r.Made {
			made[name] = true
		}
	}
	return made
}

// keep writes what there is after each load, so that an end in between loses nothing.
func (s *scenarioRun) keep(title, name string, r *result.Run, all []*result.Run) error {
	if s.dir != "" {
		o := output{file: fileName(s.dir, name, ".json"), hlog: fileName(s.dir, name, ".hlog")}
		if err := o.write(r); err != nil {
			return err
		}
	}
	if s.html != "" {
		return failed(view.HTMLFile(s.html, all, title))
	}
	return nil
}

// describe says what a load is, before it begins.
func describe(w *workload.Workload) {
	fmt.Printf("== %s: %s by %s", w.Name, w.Mode, w.Client)
	if w.Produces() {
		rate := w.Rate.String() + " messages/s"
		if w.Rate.Max() {
			rate = "as many messages as go,"
		}
		fmt.Printf(", %s of %s bytes in batches of %s", rate, w.Size, w.Batch)
	}
	fmt.Printf(", %d × %d partitions, %v after %v\n", w.Topics, w.Partitions, w.Duration, w.Warmup)
	for _, n := range w.Notes {
		fmt.Printf("   note: %s\n", n)
	}
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"millrace/loadgen"
	"millrace/loadgen/ledger"
	"millrace/loadgen/limits"
	"millrace/loadgen/result"
	"millrace/loadgen/threshold"
	"millrace/loadgen/view"
	"millrace/loadgen/watch"
	"millrace/loadgen/workload"

	"github.com/spf13/cobra"
)

// output says where results go. Progress goes to stderr, so that stdout holds results only.
type output struct {
	json  bool
	quiet bool
	name  string
	file  string
	hlog  string
	html  string
	limit string
	watch string

	failIf   threshold.List
	measured *limits.Limits
	server   *watch.Server
}

func (o *output) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.json, "json", false, "print the result as JSON instead of text")
	f.BoolVar(&o.quiet, "quiet", false, "no progress")
	f.StringVar(&o.name, "name", "", "what reports call this run")
	f.StringVarP(&o.file, "output", "o", "", "write the result to this `file`, for report, merge and plan")
	f.StringVar(&o.hlog, "hlog", "", "write the interval log of all latencies to this `file`")
	f.StringVar(&o.limit, "limits", "", "say which share of the host's limits was reached: a `file` that "+
		"loadgen limits wrote, or quick to measure them first (10 s, in this directory)")
	f.StringVar(&o.html, "html", "", "write a report for a browser to this `file`")
	f.Var(&o.failIf, "fail-if", "exit with 5 if this is true of the result: 'p99>5ms', 'e2e-max>1s', 'rate<100k'; "+
		"repeatable")
	f.StringVar(&o.watch, "watch", "", "serve a live page, and /metrics for Prometheus, at this `host:port`")
}

// listen starts o.server, if it is asked for.
func (o *output) listen() (err error) {
	if o.watch == "" {
		return nil
	}
	if o.server, err = watch.Listen(o.watch); err != nil {
		return misused("loadgen: %w", err)
	}
	fmt.Fprintf(os.Stderr, "watch it at http://%s/\n", o.server.Addr)
	return nil
}

// check is of what would else fail when the load is over.
func (o *output) check() error {
	return writable(target{"output", o.file}, target{"hlog", o.hlog}, target{"html", o.html})
}

// single runs one load and puts its result where it shall go.
func (o *output) single(ctx context.Context, w *workload.Workload) error {
	if err := o.check(); err != nil {
		return err
	}
	if err := o.listen(); err != nil {
		return err
	}
	defer o.server.Close()
	r, err := o.run(ctx, w)
	if r == nil {
		return err
	}
	if writeErr := o.write(r); writeErr != nil {
		return writeErr
	}
	if o.html != "" {
		if htmlErr := failed(view.HTMLFile(o.html, []*result.Run{r}, "")); htmlErr != nil {
			return htmlErr
		}
	}
	return err
}

// run runs one load with its progress and prints its result. The error has its exit code; the
// result is nil when there is none at all.
func (o *output) run(ctx context.Context, w *workload.Workload) (*result.Run, error) {
	host, err := o.limits(ctx)
	if err != nil {
		return nil, err
	}
	var observers []result.Observer
	load := view.LiveOptions{Load: string(w.Mode), Client: w.Client,
		Target: strings.Join(w.Brokers, ","), Rate: w.Rate.PerSecond, Reads: !w.Produces(),
		Warmup: w.Warmup.Seconds(), Duration: w.Duration.Seconds()}
	if o.server != nil {
		o.server.Begin(cmp.Or(o.name, w.Name, load.Load), load)
		observers = append(observers, o.server)
	}
	var live *view.Live
	if !o.quiet {
		live = view.NewLive(os.Stderr, load)
		observers = append(observers, live)
	}
	r, err := loadgen.Run(ctx, w, observers...)
	if live != nil {
		live.Done()
	}
	if r == nil {
		return nil, failed(err)
	}
	r.Command = result.Redact(os.Args)
	if o.name != "" {
		r.Name = o.name
	}
	if host != nil {
		r.Limit = host.Share(r)
	}
	if o.json {
		if printErr := r.Write(os.Stdout); printErr != nil {
			return r, failed(printErr)
		}
	} else if printErr := view.Text(os.Stdout, r); printErr != nil {
		return r, failed(printErr)
	}
	if err := verdict(r, err); err != nil {
		return r, err
	}
	if err := o.failIf.Check(r); err != nil {
		return r, &failure{exitThreshold, err}
	}
	return r, nil
}

// limits are those of the host, if they are asked for. Measured ones are kept for the next load.
func (o *output) limits(ctx context.Context) (*limits.Limits, error) {
	if o.limit == "" || o.measured != nil {
		return o.measured, nil
	}
	var err error
	if o.limit == "quick" {
		o.measured, err = limits.Measure(ctx, limits.Quick("."))
		return o.measured, failed(err)
	}
	if o.measured, err = limits.ReadFile(o.limit); err != nil {
		return nil, &failure{exitUsage, err}
	}
	return o.measured, nil
}

// verdict is the error that a finished run ends the program with.
func verdict(r *result.Run, err error) error {
	switch {
	case r.Verified != nil && !r.Verified.Right():
		return &failure{exitWrong, ledger.ErrWrong}
	case err != nil:
		return failed(err)
	case r.Partial != "":
		return failed(errors.New("loadgen: the run ended early: " + r.Partial))
	case len(r.Errors) > 0:
		return failed(fmt.Errorf("loadgen: the run had errors, the first: %s", r.Errors[0].Name))
	case r.Void != "" && (r.Verified == nil || r.Verified.Nothing()): // what was verified is so at any pace
		return &failure{exitVoid, errors.New("loadgen: void: " + r.Void)}
	}
	return nil
}

func (o *output) write(r *result.Run) error {
	if o.file != "" {
		if err := r.WriteFile(o.file); err != nil {
			return failed(err)
		}
	}
	if o.hlog != "" {
		if err := r.WriteLogFile(o.hlog); err != nil {
			return failed(err)
		}
	}
	return nil
}

var notInFileNames = regexp.MustCompile(`[^a-zA-Z0-9._-]+`)

// fileName is the path of one load's file of a kind within a directory.
func fileName(dir, load, kind string) string {
	return filepath.Join(dir, strings.Trim(notInFileNames.ReplaceAllString(load, "-"), "-.")+kind)
}

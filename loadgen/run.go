package loadgen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"time"

	"millrace/loadgen/cluster"
	"millrace/loadgen/franz"
	"millrace/loadgen/raw"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"
)

// removeLimit bounds the removal of a run's topics.
const removeLimit = 60 * time.Second

// Noter is an observer that wants to know what is told of a load before it begins.
type Noter interface {
	Note(format string, args ...any)
}

// Run makes a load by the client that it names and returns what it has shown: topics are made
// before it and removed behind it, if it shall. Only topics that it made itself are removed where it
// was to make them. Why a load ended early is in its result's Partial. An error comes alone when the
// load could not begin; beside a result it is ledger.ErrWrong, or says that topics could not be
// removed.
func Run(ctx context.Context, asked *workload.Workload, observers ...result.Observer) (*result.Run, error) {
	if err := asked.Check(); err != nil {
		return nil, err
	}
	own := asked.Clone()
	w := &own
	if err := costIsTold(ctx, w); err != nil {
		return nil, err
	}
	p, err := cluster.Prepare(ctx, w)
	if err != nil {
		return nil, errors.Join(err, Remove(w, p.Made))
	}
	chooseClient(ctx, w)
	if w.Client == workload.Raw && w.ReadCommitted && w.Consumes() {
		w.Notes = append(w.Notes, "the raw client reads up to the last stable offset, but counts the messages of "+
			"aborted transactions, too: --client franz leaves them out")
	}
	if w.Backlog > 0 {
		w.Notes = append(w.Notes, "readers begin when the backlog is written: their rates are over all of the run, "+
			"also before; how long they took to catch up is told apart")
	}
	for _, o := range observers {
		if n, wants := o.(Noter); wants {
			for _, note := range w.Notes[len(asked.Notes):] {
				n.Note("note: %s", note)
			}
		}
	}
	run := raw.Run
	if w.Client == workload.Franz {
		run = franz.Run
	}
	r, err := run(ctx, w, observers...)
	switch {
	case w.Delete && !w.Create && r != nil:
		err = errors.Join(err, Remove(w, w.TopicNames()))
	case w.Delete, r == nil: // it never began: nothing of it shall stay
		err = errors.Join(err, Remove(w, p.Made))
	}
	if r == nil {
		return nil, err
	}
	r.Format, r.Load, r.Client = result.Format, string(w.Mode), w.Client
	r.Name, r.Version, r.Made = w.Name, version(), p.Made
	r.Options, r.Target, r.Host = result.RedactOptions(w.Map()), p.Target, result.ReadHost(".")
	r.Rate = 0
	if w.Produces() {
		r.Rate = w.Rate.PerSecond
	}
	if r.Void == "" && w.Client == workload.Raw {
		r.Void = saturated(r, w.Threads)
	}
	if v := r.Verified; v != nil && v.Nothing() && r.Partial == "" {
		r.Void = "there was nothing to verify"
		if v.Unstamped > 0 {
			r.Void = fmt.Sprintf("none of %d messages has a stamp, so that nothing can be verified: loadgen verify, "+
				"or produce --stamp, writes some that do", v.Unstamped)
		}
	}
	return r, err
}

// saturated says that messages waited for the generator's processors and not for the broker. Lateness does not show
// that: threads that cannot keep up fill every window, and what a full window delays counts as the broker's doing.
func saturated(r *result.Run, threads int) string {
	delay, service := r.Latencies[result.Delay], r.Latencies[result.Service]
	if r.Rate == 0 || r.Generator == nil || r.Generator.CPUSeconds < 0.9*float64(threads)*r.Generator.Seconds ||
		delay.Mean <= 10*service.Mean {
		return ""
	}
	return "the generator's threads were busy all the time, and behind the schedule: give it fewer messages or more " +
		"threads"
}

// chooseClient takes franz where logins end before the load does: the raw client does not renew them.
func chooseClient(ctx context.Context, w *workload.Workload) {
	if w.Client != workload.Raw {
		return
	}
	const drain = 15 * time.Second // for preparing, and for the last answers
	lifetime := cluster.SessionLifetime(ctx, w)
	if lifetime <= 0 || lifetime > w.Warmup+w.Duration+drain {
		return
	}
	outcome := "the client is franz, which does"
	if w.Client = workload.Franz; w.Check() != nil {
		w.Client, outcome = workload.Raw, "connections that the broker closes then count as errors"
	}
	w.Notes = append(w.Notes, fmt.Sprintf("a login holds for %v here, and the raw client does not renew it: %s",
		lifetime, outcome))
}

// costIsTold reads the broker's cost once, so that a wrong process or address is told before topics
// are made.
func costIsTold(ctx context.Context, w *workload.Workload) error {
	cost, err := cluster.CostSource(w)
	if err == nil && cost != nil {
		_, err = cost.Read(ctx)
	}
	if err != nil {
		return fmt.Errorf("loadgen: the broker's cost cannot be measured: %w", err)
	}
	if host, _, _ := net.SplitHostPort(w.Brokers[0]); w.BrokerPid != 0 && !result.Here(host) {
		w.Notes = append(w.Notes, fmt.Sprintf("the cost is that of process %d of this machine, and %s seems to be "+
			"another one: --admin asks a broker from afar", w.BrokerPid, host))
	}
	return nil
}

// Remove deletes topics, even those of a run that was stopped.
func Remove(w *workload.Workload, names []string) error {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), removeLimit)
	defer cancel()
	if err := cluster.Remove(ctx, w, names); err != nil {
		return fmt.Errorf("%w (the topics are left)", err)
	}
	return nil
}

// version is the commit that this program was built from, as far as the build tells.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	revision, changed := "", ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case "vcs.modified":
			if s.Value == "true" {
				changed = "+changes"
			}
		}
	}
	if revision == "" {
		return info.Main.Version
	}
	return revision + changed
}

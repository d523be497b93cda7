package record

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/workspace"
)

// Sets of loads, from few to all.
const (
	Quick = "quick"
	Core  = "core"
	Whole = "whole"
)

// Variant is a broker under measurement. Its node's name is that in commands and files.
type Variant struct {
	*procctl.Node
	Of      string // the contestant that it stands for in tables
	Note    string // what that is
	Tag     string // what rows of ours say behind the load, "durable"
	Durable bool   // an acknowledgement is behind a flush
}

// Asked is one figure of a load, with the ratios that it shall have to a contestant.
type Asked struct {
	Figure string
	Goals  map[string]float64 // by contestant: ours ÷ theirs
	// Scale makes the goals depend on the contestant's median; nil: they do not.
	Scale func(goal, theirs float64) float64
	Most  float64 // that ours may be; 0: as it comes
	Least float64 // that it must be
}

// Load is one shape of load.
type Load struct {
	Row      int    // of the list of quantities (performance's table); 0: of none
	Name     string // "small/maximum"
	Title    string // in tables
	Set      string // the smallest set that has it
	Variants []string
	Figures  []Asked
	Command  string // as it can be typed, without addresses
	Remark   string
	Needs    string // name of the load whose figures give it its rate; "": none

	Alone       bool          // it starts its own brokers: the variants' do not run meanwhile
	Interleaved bool          // its variants are measured in the same seconds: interleave.go
	MaxRounds   int           // 0: as the plan says
	Length      time.Duration // in the whole set, where it is not the plan's

	// Before is called once per start of a variant before its first run; may be nil.
	Before func(ctx context.Context, c *Experiment, variant *Variant) error
	// Measure makes one run. An error is the campaign's end; a run that failed is a Sample that
	// says so.
	Measure func(ctx context.Context, c *Experiment, l *Load, variant *Variant, round int) (*Sample, error)
}

// Plan says how much is measured.
type Plan struct {
	*workspace.Workspace
	Name        string // "kafka": of files
	Title, Lead string
	Set         string
	Rounds      int           // pairs
	MaxRepeats  int           // rounds beyond, for pairs that do not count
	Length      time.Duration // of each run
	Warmup      time.Duration // of each run
	WarmJVM     time.Duration
	Settle      time.Duration // between runs, before the disks are looked at
	Patience    time.Duration // with disks that do not come to rest; 0: a round does not wait for them
	Budget      time.Duration // 0: as long as it takes
	Rows        []int         // only these; all when empty
	Only        []string      // only loads of these names; all when empty
	Short       bool          // for whoever changes the code: no part of a document
	Fresh       bool
	Keep        bool   // disturbed pairs count, JVMs are cold: for developing, never for a record
	Results     string // directory of what is published
	Document    string // file with the generated part; "": none
	Warm        func(ctx context.Context, c *Experiment, variant *Variant) error
	Out         io.Writer

	awake *os.File // holds keepAwake's request; nil: idle processors may halt
}

// NewPlan reads the environment: QUICK=1, PAIRS=n, DURATION=5s, WARM=1m (of a JVM), MINUTES=n, FRESH=1,
// RESULTS=directory, DISTURBED=keep, AWAKE=1. A side by side of record also knows CORE=1, ROWS=n,n and PUBLISH=1;
// everything else is a short plan, for whoever changes the code: ONLY=name,name, and it begins anew but with
// FRESH=0.
func NewPlan(name string, short bool) (*Plan, error) {
	p := &Plan{Name: name, Set: Whole, Rounds: 8, MaxRepeats: 4, Length: time.Minute,
		Warmup: 5 * time.Second, WarmJVM: time.Minute, Settle: 2 * time.Second,
		Patience: time.Minute, Out: os.Stdout}
	quick := os.Getenv("QUICK") != ""
	switch {
	case short && quick:
		p.Set, p.Rounds, p.MaxRepeats, p.WarmJVM = Quick, 2, 0, 6*time.Second
		p.Length, p.Warmup, p.Settle, p.Patience = 3*time.Second, time.Second, time.Second, 5*time.Second
	case short:
		p.Rounds, p.MaxRepeats, p.Length, p.Warmup = 6, 2, 10*time.Second, time.Second
	case quick:
		p.Set, p.Rounds, p.MaxRepeats = Quick, 2, 2
		p.Length, p.Warmup, p.Budget = 4*time.Second, time.Second, 9*time.Minute+20*time.Second
		p.Settle, p.Patience = 1200*time.Millisecond, 5*time.Second
	case os.Getenv("CORE") != "":
		p.Set, p.Rounds, p.MaxRepeats = Core, 4, 4
		p.Length, p.Warmup, p.Budget = 15*time.Second, 2*time.Second, 57*time.Minute
		p.Settle, p.Patience = 1500*time.Millisecond, 20*time.Second
	}
	p.Short = short
	var err error
	if p.Workspace, err = workspace.New(); err != nil {
		return nil, err
	}
	if err := p.environment(); err != nil {
		p.Remove()
		return nil, err
	}
	return p, nil
}

// Remove also lets idle processors halt again.
func (p *Plan) Remove() {
	if p.awake != nil {
		_ = p.awake.Close()
	}
	p.Workspace.Remove()
}

func (p *Plan) environment() (err error) {
	for name, set := range map[string]func(n int){
		"PAIRS":   func(n int) { p.Rounds = n },
		"ROUNDS":  func(n int) { p.Rounds = n },
		"MINUTES": func(n int) { p.Budget = time.Duration(n) * time.Minute },
	} {
		text := os.Getenv(name)
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > 100_000 {
			return fmt.Errorf("record: %s=%s: want a number above zero", name, text)
		}
		set(n)
	}
	for _, text := range list("ROWS") {
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("record: ROWS: %s is no number", text)
		}
		p.Rows = append(p.Rows, n)
	}
	p.Only = list("ONLY")
	fresh := os.Getenv("FRESH")
	p.Fresh, p.Keep = fresh != "0" && (p.Short || fresh != ""), os.Getenv("DISTURBED") == "keep"
	if p.Keep {
		p.WarmJVM = 8 * time.Second
	}
	for name, to := range map[string]*time.Duration{"DURATION": &p.Length, "WARM": &p.WarmJVM} {
		if text := os.Getenv(name); text != "" {
			d, err := time.ParseDuration(text)
			if err != nil || d < time.Second || d > time.Hour {
				return fmt.Errorf("record: %s=%s: want 1s to 1h", name, text)
			}
			*to = d
		}
	}
	if os.Getenv("AWAKE") != "" {
		p.awake, err = keepAwake(idleDriver, wakeLatency)
	}
	p.publish()
	return err
}

func list(variable string) []string {
	return strings.FieldsFunc(os.Getenv(variable), func(r rune) bool { return r == ',' })
}

// publish says where results go: what was not measured whole, with default settings, is not for the
// repository unless somebody wants it there.
func (p *Plan) publish() {
	asked := slices.ContainsFunc([]string{"ONLY", "BEFORE", "KAFKA", "MILLRACE_ARGS", "PAIRS", "ROUNDS", "DURATION",
		"GB", "WITHOUT"}, func(name string) bool { return p.Short && os.Getenv(name) != "" })
	switch dir := os.Getenv("RESULTS"); {
	case dir != "":
		p.Results = dir
	case p.Keep, (p.Set == Quick || asked || p.awake != nil) && os.Getenv("PUBLISH") == "":
		p.Draft()
	default:
		p.Results = p.Workspace.Results()
		if !p.Short {
			p.Document = filepath.Join(p.Repo, "docs/BENCHMARKS.md")
		}
	}
}

// Draft keeps results out of the repository.
func (p *Plan) Draft() { p.Results, p.Document = filepath.Join(p.Cache, "record", p.id()), "" }

func (p *Plan) id() string { return p.Name + "-" + p.Set }

// Has says whether a load is part of the plan.
func (p *Plan) Has(l *Load) bool {
	order := []string{Quick, Core, Whole}
	if len(p.Rows) > 0 && !slices.Contains(p.Rows, l.Row) || len(p.Only) > 0 && !slices.Contains(p.Only, l.Name) {
		return false
	}
	// Loads that were asked for by row or name are measured in every set, short plans always whole.
	return p.Short || len(p.Rows)+len(p.Only) > 0 || slices.Index(order, l.Set) <= slices.Index(order, p.Set)
}

// takes says whether a load is part of the plan, or needed by one that is.
func (p *Plan) takes(l *Load, all []*Load) bool {
	return p.Has(l) || slices.ContainsFunc(all, func(x *Load) bool { return x.Needs == l.Name && p.Has(x) })
}

// For is how long a load is measured.
func (p *Plan) For(l *Load) time.Duration {
	if p.Set == Whole && l.Length > 0 && os.Getenv("DURATION") == "" {
		return l.Length
	}
	return p.Length
}

// comparable is what runs must have in common to be put into one table (C2).
func (p *Plan) comparable(programs []string) string {
	return fmt.Sprintf("%s: %v after %v, JVM warm after %v, %s%s", p.id(), p.Length, p.Warmup, p.WarmJVM,
		strings.Join(programs, ", "), p.idling())
}

// idling ends a list of what a figure depends on.
func (p *Plan) idling() string {
	if p.awake == nil {
		return ""
	}
	return ", idle processors kept awake"
}

package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/profile"
)

// Embedded runs commands inside a program, for the console. They read no environment and no profile, and take no
// signal. Several may run at a time.
type Embedded struct {
	Client []kgo.Opt                   // seeds and a dialer
	Admin  http.Handler                // stands for the admin server
	More   func(*App) []*cobra.Command // beside those of this package
	In     io.Reader
	Out    io.Writer                   // what is no table
	Show   func(v any, tables []Shown) // v is what --json prints
}

// Shown is a table that a command would have printed.
type Shown struct {
	Heads, Notes []string
	Rows         [][]string
}

// Run runs one command.
func (e *Embedded) Run(ctx context.Context, args []string) error {
	// Without Flags: cobra keeps the completions of flags for ever.
	a := &App{embedded: e, timeout: defaultTimeout, silent: true, http: &http.Client{Transport: e},
		profile: new(profile.Profile)}
	a.profile.Brokers, a.profile.Admin = []string{"embedded"}, "embedded:0"
	root := Noun("millrace", "", append(e.More(a),
		topicCommand(a), groupCommand(a), txnCommand(a), configCommand(a), clusterCommand(a))...)
	root.SilenceErrors, root.SilenceUsage, root.CompletionOptions.DisableDefaultCmd = true, true, true
	root.SetArgs(args)
	root.SetIn(e.In)
	root.SetOut(e.Out)
	root.SetErr(e.Out)
	root.SetFlagErrorFunc(FlagProblem)
	explainArguments(root)
	return root.ExecuteContext(ctx)
}

func (e *Embedded) show(v any, tables []*Table) {
	var shown []Shown
	for _, t := range tables {
		shown = append(shown, Shown{t.heads, t.notes, t.rows})
	}
	e.Show(v, shown)
}

// RoundTrip has Admin answer.
func (e *Embedded) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &recorded{status: http.StatusOK}
	e.Admin.ServeHTTP(w, r)
	return &http.Response{StatusCode: w.status, Body: io.NopCloser(w)}, nil
}

type recorded struct {
	bytes.Buffer
	status int
}

func (*recorded) Header() http.Header      { return http.Header{} }
func (w *recorded) WriteHeader(status int) { w.status = status }

// Span is the offsets of a partition that are to be read.
type Span struct {
	Partition, Leader int32 // −1: it has no leader that answers
	From, End         int64
}

// Spans are those of a topic's partitions, or of one that is not negative, from an --offset of topic consume on.
func Spans(ctx context.Context, cl *kgo.Client, topic string, partition int, offset string) ([]Span, error) {
	a := &App{cl: cl, timeout: defaultTimeout}
	from, bad := parseOffset(offset, time.Now())
	topics, err := a.topics(ctx, []string{topic})
	if err = cmp.Or(bad, err); err != nil || len(topics) == 0 {
		return nil, err
	}
	parts, places := topics[0].Partitions, make(map[string][]int32)
	if partition >= len(parts) || len(parts) == 0 {
		return nil, cmp.Or(topicRefused(&topics[0]), Failed("topic %s has no partition %d", topic, partition))
	} else if partition >= 0 {
		parts = parts[partition : partition+1]
	}
	for _, p := range parts {
		if p.Leader >= 0 {
			places[topic] = append(places[topic], p.Partition)
		}
	}
	var byTime map[place]found
	start, end, err := a.extents(ctx, places)
	if err == nil && from.kind == 't' {
		byTime, err = a.offsets(ctx, places, from.n)
	}
	var spans []Span
	for _, p := range parts {
		at := place{topic, p.Partition}
		if cmp.Or(end[at].code, byTime[at].code) != 0 {
			p.Leader = -1
		}
		first, last := start[at].offset, end[at].offset
		spans = append(spans,
			Span{p.Partition, p.Leader, max(first, from.position(first, last, byTime[at].offset)), last})
	}
	return spans, err
}

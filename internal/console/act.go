package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"millrace/internal/admin/access"
	"millrace/internal/cli"
)

// action is a command that changes something, and the form for it.
type action struct {
	Title, Help string
	words       string // of the command; behind " -- " its first arguments, where $ is the page's subject
	Fields      []field
	Dry         string // the flag of a dry run; "--execute": the one without which it is
	Danger      bool
	Then        string // the page to go to afterwards
}

// field is an input of a form. Of an action's, the name says what becomes of it: "--flag" is that flag, "--flag..."
// the same for each line, "stdin" the command's input, "confirm" must repeat the subject, and others are arguments.
type field struct {
	Name, Label, Type, Hint, Value string
	Choices                        []string
	Required                       bool
	prefix                         string
}

type form struct {
	action
	ID, To string
}

// offer adds the forms of actions on a subject, for who may use them.
func (v *visit) offer(subject string, ids ...string) {
	for _, id := range ids {
		if v.Caller.Role == access.Admin {
			v.Forms = append(v.Forms, form{actions[id], id, named("/do/"+id, subject)})
		}
	}
}

// command makes the arguments (I3).
func (a *action) command(subject string, values map[string]string) ([]string, error) {
	words, first, _ := strings.Cut(a.words, " -- ")
	args, rest := strings.Fields(words), strings.Fields(first)
	if at := slices.Index(rest, "$"); at >= 0 {
		rest[at] = subject
	}
	for _, f := range a.Fields {
		switch value := values[f.Name]; {
		case value == "" && f.Required:
			return nil, fmt.Errorf("%s is missing", f.Label)
		case f.Name == "confirm" && value != subject:
			return nil, errors.New("that is not its name: nothing was deleted")
		case value == "" || f.Name == "stdin" || f.Name == "confirm":
		case f.Choices != nil && !slices.Contains(f.Choices, value):
			return nil, fmt.Errorf("%s: no such choice", f.Label)
		case strings.HasSuffix(f.Name, "..."):
			for line := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == '\n' || r == '\r' }) {
				args = append(args, strings.TrimSuffix(f.Name, "...")+"="+line)
			}
		case strings.HasPrefix(f.Name, "--"):
			args = append(args, f.Name+"="+value)
		default:
			rest = append(rest, f.prefix+value)
		}
	}
	switch dry := values["dry"] != ""; {
	case dry && a.Dry == "":
		return nil, errors.New("this has no dry run")
	case dry != (a.Dry == "--execute"):
		args = append(args, a.Dry)
	}
	return append(append(args, "--"), rest...), nil
}

const formMax = 2 << 20

// progress passes on what a command prints, from any goroutine, until its end.
type progress struct {
	mu sync.Mutex
	w  http.ResponseWriter
}

func (p *progress) tell(e event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.w != nil && send(p.w, e) != nil || e.End != "" {
		p.w = nil
	}
}

func (p *progress) Write(b []byte) (int, error) {
	p.tell(event{Text: visible(string(b))})
	return len(b), nil
}

// act runs an action, and streams what it says.
func (c *Console) act(w http.ResponseWriter, r *http.Request) {
	if no := c.Gate.Check(w, r, access.Admin); no != nil {
		http.Error(w, no.Why, no.Status)
		return
	}
	var values map[string]string
	a, known := actions[r.PathValue("action")]
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, formMax)).Decode(&values) != nil || !known {
		http.Error(w, "want an action and its fields, at most 2 MiB", http.StatusBadRequest)
		return
	}
	v := c.visit(r)
	args, err := a.command(v.query.Get("name"), values)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out, input := &progress{w: w}, values["stdin"]
	if strings.Contains(a.words, sizedValue) {
		input = fmt.Sprint(len(input), ":", input)
	}
	ctx, cancel := context.WithTimeout(v.ctx, 2*pageTimeout)
	defer cancel()
	fmt.Fprintln(out, "$", clip(shell(args), 2000))
	e := v.cli(input, out, func(_ any, tables []cli.Shown) {
		v.Blocks = nil
		v.tables("", "Nothing to do.", tables)
		out.tell(event{HTML: string(render("blocks", v.Blocks))})
	})
	who := c.Gate.Who(r)
	busy := c.actions.with(ctx, func() {
		if a.Dry == "--execute" && values["dry"] == "" { // moves outlast their page, so that their throttle is lifted
			ctx = context.WithoutCancel(ctx)
		}
		err = e.Run(ctx, args)
	})
	end, failed := event{End: "ok"}, error(nil)
	if err = errors.Join(err, busy); err != nil { // its words may quote what was typed, so they are not audited
		end, failed = event{End: "failed", Text: visible(err.Error())}, errors.New("failed")
		end.MovesCancelled = errors.Is(err, cli.ErrMovesCancelled)
	}
	if values["dry"] == "" {
		c.Observer.Expire()
		c.Gate.Record(who, r, v.query.Get("name"), failed)
	}
	out.tell(end)
}

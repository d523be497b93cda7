package console

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/admin/status"
	"millrace/internal/cli"
	"millrace/internal/cli/access"
)

// page is what the templates show.
type page struct {
	Title, Lead string
	Route       route
	Routes      []route
	Live        bool
	Tabs        []link
	Filter      []field
	Forms       []form
	Blocks      []*block
	Commands    []string // that do the same
}

type link struct {
	Text, To string
	Current  bool
}

// block is a part of a page.
type block struct {
	Title, Error string
	Half, Bare   bool // of the width; without a frame
	Text, Notes  []string
	Links        []link

	Alarms   []status.Alarm
	Tiles    []tile
	Chart    *chart
	Bars     []bar
	Messages []message
	Heads    []cell
	Rows     [][]cell
}

type cell struct{ Text, To, Note, Class string }

type tile struct{ Label, Value, Note, Class string }

// bar covers Width percent of its track, behind From.
type bar struct {
	Label, Value string
	From, Width  float64
}

func text(v any) cell   { return cell{Text: fmt.Sprint(v)} }
func figure(v any) cell { return cell{Text: fmt.Sprint(v), Class: "num"} }

func named(path, name string) string { return path + "?name=" + url.QueryEscape(name) }

func (v *visit) add(b *block) *block {
	v.Blocks = append(v.Blocks, b)
	return b
}

// failed shows an error, if it is one.
func (v *visit) failed(err error) bool {
	if err != nil {
		v.add(&block{Error: err.Error()})
	}
	return err != nil
}

// with is this page's address with one parameter changed.
func (v *visit) with(name string, value any) string {
	q := maps.Clone(v.query)
	q.Set(name, fmt.Sprint(value))
	return "?" + q.Encode()
}

// nodeTabs lets a page about one broker be about another.
func (v *visit) nodeTabs() {
	if nodes := v.c.Broker.Nodes(); len(nodes) > 1 {
		for _, n := range nodes {
			v.Tabs = append(v.Tabs, link{fmt.Sprint("Broker ", n), v.with("node", n), n == v.Node})
		}
	}
}

// search gives the page a form with a search box and these fields.
func (v *visit) search(label string, more ...field) {
	v.Filter = append([]field{{Name: "q", Label: label, Type: "search"}}, more...)
	for _, kept := range []string{"name", "node"} {
		if v.query.Has(kept) {
			v.Filter = append(v.Filter, field{Name: kept, Type: "hidden"})
		}
	}
	for i := range v.Filter {
		v.Filter[i].Value = v.query.Get(v.Filter[i].Name)
	}
}

const pageRows = 100

// table adds those rows that the search finds, a page of them.
func (v *visit) table(title, none string, rows [][]cell, heads ...string) *block {
	b := v.add(&block{Title: title})
	if q := strings.ToLower(v.query.Get("q")); q != "" {
		none = "Nothing matches."
		rows = slices.DeleteFunc(rows, func(row []cell) bool {
			return !slices.ContainsFunc(row, func(c cell) bool {
				return strings.Contains(strings.ToLower(c.Text+" "+c.Note), q)
			})
		})
	}
	if len(rows) == 0 {
		b.Notes = []string{none}
		return b
	}
	for i, h := range heads {
		if b.Heads = append(b.Heads, text(h)); rows[0][i].Class == "num" {
			b.Heads[i].Class = "num"
		}
	}
	at, _ := strconv.Atoi(v.query.Get("page"))
	last := (len(rows) - 1) / pageRows
	at = min(max(at, 0), last)
	if b.Rows = rows[at*pageRows : min((at+1)*pageRows, len(rows))]; last > 0 {
		b.Notes = []string{fmt.Sprintf("%d to %d of %d", at*pageRows+1, at*pageRows+len(b.Rows), len(rows))}
	}
	if at > 0 {
		b.Links = append(b.Links, link{Text: "Previous", To: v.with("page", at-1)})
	}
	if at < last && v.Route.Path != "" { // the result of an action has no address
		b.Links = append(b.Links, link{Text: "Next", To: v.with("page", at+1)})
	}
	return b
}

// command runs one for the page.
func (v *visit) command(args []string, show func(any, []cli.Shown)) bool {
	v.Commands = append(v.Commands, shell(args))
	return !v.failed(v.cli("", io.Discard, show).Run(v.ctx, args))
}

func (v *visit) cli(input string, out io.Writer, show func(any, []cli.Shown)) *cli.Embedded {
	return &cli.Embedded{Client: v.kafka(""), Admin: v.c.API, More: access.Of, In: strings.NewReader(input), Out: out,
		Show: show}
}

// load runs a command, and decodes what it would print with --json.
func (v *visit) load(into any, args ...string) bool {
	return v.command(args, func(value any, _ []cli.Shown) { // also of one that fails in part
		b, _ := json.Marshal(value)
		v.failed(json.Unmarshal(b, into))
	})
}

// show runs a command, and adds its tables.
func (v *visit) show(title, none string, args ...string) {
	v.command(args, func(_ any, tables []cli.Shown) { v.tables(title, none, tables) })
}

func (v *visit) tables(title, none string, tables []cli.Shown) {
	for _, t := range tables {
		rows, heads := make([][]cell, len(t.Rows)), make([]string, len(t.Heads))
		for col, head := range t.Heads {
			heads[col] = heading(head)
			words := slices.ContainsFunc(t.Rows, func(r []string) bool {
				return strings.Trim(r[col], "-.0123456789") != ""
			})
			for i, r := range t.Rows {
				c := text(r[col])
				if head == "TOPIC" && v.Route.Path != "" {
					c.To = named("/topic", c.Text)
				} else if !words {
					c.Class = "num"
				}
				rows[i] = append(rows[i], c)
			}
		}
		b := v.table(title, none, rows, heads...)
		b.Notes = append(b.Notes, t.Notes...)
	}
}

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Table is rows under upper-case headings. Columns whose every value is a number
// are aligned to the right.
type Table struct {
	title string
	heads []string
	rows  [][]string
	notes []string // sentences below it
}

// NewTable has no rows yet; the title may be empty.
func NewTable(title string, heads ...string) *Table { return &Table{title: title, heads: heads} }

// Row adds one, with a value for each heading.
func (t *Table) Row(values ...any) {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = Printable(fmt.Sprint(v))
	}
	t.rows = append(t.rows, cells)
}

// Printable keeps a broker's or another client's words from steering the terminal.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, s)
}

func (t *Table) write(w io.Writer) {
	if t.title != "" {
		fmt.Fprintln(w, t.title)
		fmt.Fprintln(w, strings.Repeat("=", len(t.title)))
	}
	width := make([]int, len(t.heads))
	right := make([]bool, len(t.heads))
	for c, h := range t.heads {
		width[c] = utf8.RuneCountInString(h)
		right[c] = len(t.rows) > 0
		for _, r := range t.rows {
			width[c] = max(width[c], utf8.RuneCountInString(r[c]))
			right[c] = right[c] && number(r[c])
		}
	}
	line := func(cells []string) {
		var b strings.Builder
		for c, cell := range cells {
			pad := strings.Repeat(" ", width[c]-utf8.RuneCountInString(cell))
			if right[c] {
				b.WriteString(pad + cell)
			} else {
				b.WriteString(cell + pad)
			}
			b.WriteString("  ")
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
	line(t.heads)
	for _, r := range t.rows {
		line(r)
	}
	if len(t.notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(t.notes, "\n"))
	}
}

func number(s string) bool {
	digits := strings.TrimLeft(s, "-")
	return s == "-" || digits != "" && strings.Trim(digits, "0123456789.") == ""
}

// Show writes v as JSON when asked, the tables otherwise, a blank line between.
func (a *App) Show(v any, tables ...*Table) error {
	if a.embedded != nil {
		a.embedded.show(v, tables)
		return nil
	}
	if a.json {
		enc := json.NewEncoder(a.out)
		enc.SetIndent("", "  ")
		enc.SetEscapeHTML(false)
		return enc.Encode(v)
	}
	for i, t := range tables {
		if i > 0 {
			fmt.Fprintln(a.out)
		}
		t.write(a.out)
	}
	return nil
}

// Status is one row of a command that does the same to several things.
type Status struct {
	Name    string `json:"name"`
	Status  string `json:"status"`
	Message string `json:"message,omitempty"`
}

const ok = "OK"

// words are what went wrong, then Kafka's name for it.
func (s *Status) words() string {
	if s.Message == "" {
		return s.Status
	}
	return Printable(strings.TrimSuffix(s.Message, ".")) + " (" + s.Status + ")"
}

// Statuses shows what went well under a heading (in JSON everything), and fails with the rest.
func (a *App) Statuses(head string, rows []Status) error {
	t := NewTable("", head, "STATUS")
	var failed []error
	for _, r := range rows {
		if r.Status == ok {
			t.Row(r.Name, ok)
			continue
		}
		failed = append(failed, fmt.Errorf("%s %s: %s", strings.ToLower(head), Printable(r.Name), r.words()))
	}
	if rows == nil {
		rows = []Status{}
	}
	var tables []*Table
	if len(t.rows) > 0 {
		tables = append(tables, t)
	}
	if err := a.Show(rows, tables...); err != nil {
		return err
	}
	return partly(failed, len(rows))
}

// partly is the end of a command that did something to several things: what failed is told on
// standard error, after what succeeded was shown.
func partly(failed []error, of int) error {
	switch {
	case len(failed) == 0:
		return nil
	case of == 1:
		return Failed("%w", failed[0])
	}
	return Failed("%d of %d failed\n%w", len(failed), of, errors.Join(failed...))
}

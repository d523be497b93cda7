package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// ManCommand is the hidden command for packagers that writes a program's help as manual pages.
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Short: "Write a manual page for each command", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return Failed("%w", err)
			}
			return writeManual(args[0], cmd.Root())
		},
	}
}

func writeManual(dir string, cmd *cobra.Command) error {
	for _, t := range commandTables(cmd) {
		for _, sub := range t.Commands {
			if err := writeManual(dir, sub); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(manPage(cmd)), 0o644)
}

func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// indented are the tables and commands within a description, whose lines must not be filled.
var indented = regexp.MustCompile(`(?m)(^[ \t].*\n)+`)

// manPage is in the macros of man(7). It has no date, so that builds are reproducible.
func manPage(cmd *cobra.Command) string {
	var b strings.Builder
	put := func(format string, texts ...any) {
		for i, text := range texts {
			texts[i] = roff(fmt.Sprint(text))
		}
		fmt.Fprintf(&b, format+"\n", texts...)
	}
	cmd.InitDefaultHelpFlag()
	synopsis := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		synopsis = cmd.CommandPath() + " COMMAND"
	}
	put(`.TH %s 1 "" "Millrace %s"`, strings.ToUpper(manName(cmd)), Release)
	put(".nh\n.ad l\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n%s\n.SH DESCRIPTION", manName(cmd), cmd.Short, synopsis)
	b.WriteString(indented.ReplaceAllString(roff(cmp.Or(cmd.Long, cmd.Short))+"\n", ".nf\n$0.fi\n"))
	for _, t := range commandTables(cmd) {
		put(".SH %s", strings.ToUpper(strings.TrimSuffix(t.Title, ":")))
		for _, sub := range t.Commands {
			put(".TP\n.BR %s (1)\n%s", manName(sub), sub.Short)
		}
	}
	put(".SH OPTIONS")
	for _, l := range flagLines(cmd) {
		put(".TP\n\\fB%s\\fR\n%s", strings.TrimSpace(l.flag), l.usage)
	}
	if cmd.HasExample() {
		put(".SH EXAMPLES\n.nf\n%s\n.fi", cmd.Example)
	}
	if cmd.HasParent() {
		put(".SH SEE ALSO\n.BR %s (1)", manName(cmd.Parent()))
	}
	return b.String()
}

// roff escapes text so that it is no request, and can be copied from the page into a shell.
func roff(text string) string {
	escapes := map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '~': `\(ti`, '^': `\(ha`}
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '.' && (i == 0 || text[i-1] == '\n'):
			b.WriteString(`\&.`)
		case r > '~':
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteString(cmp.Or(escapes[r], string(r)))
		}
	}
	return b.String()
}

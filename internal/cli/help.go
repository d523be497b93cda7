package cli

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// usageTemplate is cobra's, with one table of commands and one of flags.
const usageTemplate = `Usage:
  {{if .HasAvailableSubCommands}}{{.CommandPath}} COMMAND{{else}}{{.UseLine}}{{end}}{{if .HasExample}}

Examples:
{{.Example}}{{end}}{{range commandTables .}}

{{.Title}}{{range .Commands}}
  {{rpad .Name .NamePadding}}  {{.Short}}{{end}}{{end}}

Flags:
{{flagTable .}}{{if .HasAvailableSubCommands}}

'{{.CommandPath}} COMMAND --help' says more about a command.{{end}}
`

// AlignHelp gives a program's commands this help: columns that are columns, and no types of Go.
func AlignHelp(root *cobra.Command) {
	cobra.AddTemplateFunc("flagTable", flagTable)
	cobra.AddTemplateFunc("commandTables", commandTables)
	root.SetUsageTemplate(usageTemplate)
}

type commandTable struct {
	Title    string
	Commands []*cobra.Command
}

// commandTables are the commands below cmd under their headings, those without one last.
func commandTables(cmd *cobra.Command) (tables []commandTable) {
	groups := cmd.Groups()
	rest := "Commands:"
	if len(groups) > 0 {
		rest = "Others:"
	}
	for _, g := range append(groups[:len(groups):len(groups)], &cobra.Group{Title: rest}) {
		t := commandTable{Title: g.Title}
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() && c.GroupID == g.ID {
				t.Commands = append(t.Commands, c)
			}
		}
		if len(t.Commands) > 0 {
			tables = append(tables, t)
		}
	}
	return tables
}

type flagLine struct{ flag, usage string }

// flagLines describes all flags of a command, its parents' last.
func flagLines(cmd *cobra.Command) (lines []flagLine) {
	add := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, usage := placeholder(f)
		l := flagLine{flag: "    --" + f.Name, usage: usage}
		if f.Shorthand != "" {
			l.flag = "-" + f.Shorthand + ", --" + f.Name
		}
		if kind != "" {
			l.flag += " " + kind
		}
		if d := strings.Trim(f.DefValue, "[]"); d != "" && d != "0" && d != "0s" && d != "-1" && d != "false" {
			l.usage += fmt.Sprintf(" (default %s)", d)
		}
		lines = append(lines, l)
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return lines
}

func flagTable(cmd *cobra.Command) string {
	lines, width := flagLines(cmd), 0
	for _, l := range lines {
		width = max(width, utf8.RuneCountInString(l.flag))
	}
	var b strings.Builder
	for _, l := range lines {
		usage := strings.ReplaceAll(l.usage, "\n", "\n"+strings.Repeat(" ", width+4))
		fmt.Fprintf(&b, "  %-*s  %s\n", width, l.flag, usage)
	}
	return strings.TrimRight(b.String(), "\n")
}

// placeholder is the word for a flag's value, and the usage without its quotes around it.
func placeholder(f *pflag.Flag) (word, usage string) {
	word, usage = pflag.UnquoteUsage(f)
	switch {
	case word == "ints", strings.HasSuffix(word, "Slice"):
		word = "N,..."
	case strings.HasPrefix(word, "int"), strings.HasPrefix(word, "uint"), word == "count":
		word = "N"
	case word == "duration":
		word = "TIME"
	case word == "string", word == "strings", word == "stringArray":
		word = "TEXT"
	}
	return word, usage
}

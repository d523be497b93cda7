package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/internal/typo"
)

// explainArguments gives every command of a tree a check of its arguments with words of ours,
// made from its Use line: "set TYPE NAME CONFIG=VALUE..." takes three or more.
func explainArguments(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		explainArguments(sub)
	}
	if cmd.HasSubCommands() || cmd.Hidden || !cmd.Runnable() {
		return
	}
	need, most := argumentsOf(cmd.Use)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := counted(cmd, need, most, args); err != nil {
			return err
		}
		return flagsAgree(cmd)
	}
}

// argumentsOf reads a Use line: the names that must be there, and how many there may be (−1:
// any number).
func argumentsOf(use string) (need []string, most int) {
	for _, word := range strings.Fields(use)[1:] {
		if word == "[flags]" {
			continue
		}
		most++
		if !strings.HasPrefix(word, "[") {
			need = append(need, strings.TrimSuffix(word, "..."))
		}
		if strings.HasSuffix(strings.TrimSuffix(word, "]"), "...") {
			return need, -1
		}
	}
	return need, most
}

func counted(cmd *cobra.Command, need []string, most int, args []string) error {
	path, use, _ := strings.Cut(cmd.UseLine(), cmd.CommandPath())
	use = strings.TrimSuffix(path+cmd.CommandPath()+use, " [flags]")
	switch {
	case len(args) < len(need):
		return Usage("%s missing: %s", enumerate(need[len(args):]), use)
	case slices.Contains(args, ""):
		return Usage("an argument is empty: %s", use)
	case most == 0 && len(args) > 0:
		return Usage("%q is too much: %s takes flags only", args[0], cmd.CommandPath())
	case most > 0 && len(args) > most:
		return Usage("%q is too much: %s", args[most], use)
	}
	return nil
}

// enumerate is "A is", "A and B are", "A, B and C are".
func enumerate(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0] + " is"
	}
	return strings.Join(names[:last], ", ") + " and " + names[last] + " are"
}

// The names under which cobra notes what belongs together.
const (
	oneNeeded = "cobra_annotation_one_required"
	oneOnly   = "cobra_annotation_mutually_exclusive"
)

// flagsAgree says which flags are missing or exclude each other, before cobra does.
func flagsAgree(cmd *cobra.Command) error {
	var missing []string
	var groups error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains(f.Annotations[cobra.BashCompOneRequiredFlag], "true") && !f.Changed {
			missing = append(missing, "--"+f.Name+" ("+firstLine(f.Usage)+")")
		}
		for _, kind := range []string{oneNeeded, oneOnly} {
			for _, group := range f.Annotations[kind] {
				if err := groupAgrees(cmd, kind, strings.Fields(group)); err != nil {
					groups = err
				}
			}
		}
	})
	if len(missing) > 0 {
		return Usage("missing: %s", strings.Join(missing, ", "))
	}
	return groups
}

func groupAgrees(cmd *cobra.Command, kind string, names []string) error {
	set := 0
	for i, name := range names {
		if cmd.Flags().Changed(name) {
			set++
		}
		names[i] = "--" + name
	}
	switch {
	case kind == oneNeeded && set == 0:
		return Usage("one of %s is needed", strings.Join(names, " and "))
	case kind == oneOnly && set > 1:
		return Usage("%s exclude each other: give one of them", strings.Join(names, " and "))
	}
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

// FlagProblem says in plain words what is wrong with a flag. A value of our own says why it refuses a text by Usage.
func FlagProblem(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var bare *pflag.ValueRequiredError
	var value *pflag.InvalidValueError
	text := err.Error()
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() == "":
		text = "unknown flag: --" + unknown.GetSpecifiedName()
		if near := nearest(cmd, unknown.GetSpecifiedName()); near != "" {
			text += ": did you mean --" + near + "?"
		}
	case errors.As(err, &unknown):
		text = "unknown flag: -" + unknown.GetSpecifiedName()
	case errors.As(err, &bare):
		text = fmt.Sprintf("--%s needs a value: %s", bare.GetFlag().Name, firstLine(bare.GetFlag().Usage))
	case errors.As(err, &value):
		text = fmt.Sprintf("--%s %q: %s", value.GetFlag().Name, value.GetValue(), refusal(value))
	}
	return Usage("%s", text)
}

// refusal says why a flag does not take a value.
func refusal(e *pflag.InvalidValueError) string {
	if own, is := errors.AsType[*Error](e); is {
		return own.Error()
	}
	kind := e.GetFlag().Value.Type()
	// pflag's error does not say whether it was a number.
	n, whole := new(big.Int).SetString(e.GetValue(), 0)
	_, asFloat := strconv.ParseFloat(e.GetValue(), 64)
	switch {
	case errors.Is(e, strconv.ErrRange), kind == "float64" && errors.Is(asFloat, strconv.ErrRange),
		whole && (strings.HasPrefix(kind, "int") || strings.HasPrefix(kind, "uint") && n.Sign() > 0):
		return "want a number that is not that large"
	case kind == "duration":
		return "want a time with its unit, such as 500ms, 30s or 2m"
	case kind == "bool":
		return "want true or false"
	case kind == "float64":
		return "want a number"
	case kind == "stringToString":
		return "want name=value"
	case strings.HasSuffix(kind, "Slice"):
		return "want whole numbers with commas between"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		return "want a whole number"
	}
	return e.Unwrap().Error()
}

// nearest is the flag that was probably meant: the shortest that begins so, or one that is spelt nearly so.
func nearest(cmd *cobra.Command, name string) (begun string) {
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		known = append(known, f.Name)
		if len(name) > 2 && strings.HasPrefix(f.Name, name) && (begun == "" || len(f.Name) < len(begun)) {
			begun = f.Name
		}
	})
	return cmp.Or(begun, typo.Meant(name, known))
}

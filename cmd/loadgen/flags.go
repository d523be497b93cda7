package main

import (
	"errors"
	"strconv"
	"strings"

	"millrace/internal/cli"
	"millrace/internal/profile"
	"millrace/loadgen/workload"

	"github.com/spf13/cobra"
)

// optionValue is one option of the workload's table as a flag.
type optionValue struct {
	o workload.Option
	w *workload.Workload
}

func (v optionValue) Set(text string) error {
	return bare(v.o.Set(v.w, text), text)
}

// bare is why a value was refused: its flag and its text are said by who calls.
func bare(err error, text string) error {
	if p, ok := errors.AsType[*workload.Problem](err); ok {
		return cli.Usage("%s", strings.TrimPrefix(p.Why, strconv.Quote(text)+": "))
	}
	if err != nil {
		return cli.Usage("%s", strings.TrimPrefix(err.Error(), "loadgen: "))
	}
	return nil
}

func (v optionValue) String() string {
	if v.w == nil {
		return ""
	}
	return v.o.Text(v.w)
}

func (v optionValue) Type() string { return v.o.Kind }

// addOption makes a flag of one, whose value goes where v puts it.
func addOption(cmd *cobra.Command, o workload.Option, v interface {
	Set(text string) error
	String() string
	Type() string
}) {
	short := ""
	if o.Name == profile.Property {
		short = "X"
	}
	flag := cmd.Flags().VarPF(v, o.Name, short, o.Usage)
	if o.Bool() {
		flag.NoOptDefVal = "true"
	}
}

// addOptions makes flags of every option that has a meaning in the workload's mode.
func addOptions(cmd *cobra.Command, w *workload.Workload) {
	f := cmd.Flags()
	f.SortFlags = false
	for _, o := range workload.Options() {
		if !o.For(w.Mode) {
			continue
		}
		addOption(cmd, o, optionValue{o, w})
	}
	if o, _ := workload.Find("rate"); o.For(w.Mode) {
		f.BoolFunc("max", "as many messages as go: the same as --rate max", func(text string) error {
			if text == "true" {
				w.Rate = workload.Rate{}
			}
			return nil
		})
	}
}

// overrides are the options of all modes, as texts that were given.
type overrides map[string]string

// overrideValue is one of them as a flag; what it may be is checked against every load.
type overrideValue struct {
	o  workload.Option
	to overrides
}

func (v overrideValue) Set(text string) error {
	w := workload.New(workload.EndToEnd)
	if before := v.to[v.o.Name]; before != "" && v.o.Name == profile.Property {
		text = before + v.o.Separator() + text
	}
	v.to[v.o.Name] = text
	return bare(v.o.Set(&w, text), text)
}

func (v overrideValue) String() string { return v.to[v.o.Name] }
func (v overrideValue) Type() string   { return v.o.Kind }

func (to overrides) add(cmd *cobra.Command) {
	cmd.Flags().SortFlags = false
	for _, o := range workload.Options() {
		addOption(cmd, o, overrideValue{o, to})
	}
}

// someFiles wants one at least.
func someFiles(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return misused("loadgen %s wants at least one file", cmd.Name())
	}
	return nil
}

// wrongFile is an error of a file that a command works on.
func wrongFile(err error) error {
	if err == nil {
		return nil
	}
	return &failure{exitUsage, err}
}

// noArguments refuses them by name.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return misused("loadgen %s takes options only, not %q", cmd.Name(), args[0])
	}
	return nil
}

package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/workload"

	"github.com/spf13/cobra"
)

// target is an option that names a file to be written.
type target struct{ option, path string }

// writable refuses, before anything is done, what could not be written when it is over.
func writable(list ...target) error {
	seen := map[string]string{}
	for _, t := range list {
		if t.path == "" {
			continue
		}
		if err := result.Writable(t.path); err != nil {
			return misused("loadgen: --%s: %w", t.option, err)
		}
		if other, twice := seen[t.path]; twice {
			return misused("loadgen: --%s and --%s are the same file, %s", other, t.option, t.path)
		}
		seen[t.path] = t.option
	}
	return nil
}

var ofFlag = regexp.MustCompile(`for "[^"]*--([a-z0-9-]+)" flag: `)

// flagProblem says what is wrong with a flag in words of its own: what Go's parsers say is for
// programmers.
func flagProblem(cmd *cobra.Command, err error) error {
	if name, unknown := strings.CutPrefix(err.Error(), "unknown flag: --"); unknown {
		var names []string
		for word := range strings.FieldsSeq(cmd.Flags().FlagUsages()) {
			if option, is := strings.CutPrefix(word, "--"); is {
				names = append(names, option)
			}
		}
		return fmt.Errorf("%w%s", err, workload.Nearest(name, names))
	}
	var wrong interface {
		GetValue() string
		Unwrap() error
	}
	name := ofFlag.FindStringSubmatch(err.Error())
	if !errors.As(err, &wrong) || name == nil {
		return err
	}
	var number *strconv.NumError
	flag := cmd.Flag(name[1]).Value
	err = causeOf(flag, wrong.GetValue(), wrong.Unwrap())
	why, kind := err.Error(), flag.Type()
	switch {
	case errors.Is(err, strconv.ErrRange):
		why = "that is too large"
	case errors.As(err, &number) && kind == "bool":
		why = "want true or false"
	case errors.As(err, &number) && kind == "float64":
		why = "want a number"
	case errors.As(err, &number) && kind == "intSlice":
		why = "want numbers with commas between them"
	case errors.As(err, &number):
		why = "want a whole number"
	case strings.HasPrefix(why, "time: "):
		why = "want a time with its unit, as 500ms, 30s or 15m"
	case kind == "stringToString":
		why = "want name=value"
	}
	return misused("loadgen: --%s %q: %s", name[1], wrong.GetValue(), strings.TrimPrefix(why, "loadgen: "))
}

// causeOf is why a flag did not take a value. The flags of pflag keep that to themselves, so it is read again.
func causeOf(flag interface{ Type() string }, value string, said error) (cause error) {
	switch flag.(type) {
	case optionValue, overrideValue, *parsed:
		return said
	}
	switch flag.Type() {
	case "int":
		_, cause = strconv.ParseInt(value, 0, 0)
	case "float64":
		_, cause = strconv.ParseFloat(value, 64)
	case "bool":
		_, cause = strconv.ParseBool(value)
	case "duration":
		_, cause = time.ParseDuration(value)
	}
	return cmp.Or(cause, said)
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Exit codes of every command; serve adds ExitDisk.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 3
	ExitDisk        = 74 // EX_IOERR: a disk failure latched, acknowledged data is safe
)

// Error is an error that chose its exit code.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Usage is wrong use of a command: exit code 2.
func Usage(format string, args ...any) error {
	return &Error{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}

// Failed is an operation that did not succeed: exit code 1.
func Failed(format string, args ...any) error {
	return &Error{Code: ExitFailed, Err: fmt.Errorf(format, args...)}
}

// Run executes a command tree and gives the process's exit code.
func Run(ctx context.Context, root *cobra.Command, args []string, in io.Reader, out, errs io.Writer) int {
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(FlagProblem)
	AlignHelp(root)
	root.SetHelpCommand(helpCommand(root))
	root.InitDefaultCompletionCmd(args...)
	if c, _, err := root.Find([]string{"completion"}); err == nil && c != root {
		c.Args, c.RunE = cobra.ArbitraryArgs, verbWanted
	}
	explainArguments(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	code := exitCode(err)
	if text := spoken(err); text != "" {
		fmt.Fprintf(errs, "millrace: %s\n", text)
	}
	if code == ExitUsage && cmd != nil && !strings.Contains(err.Error(), "--help") {
		fmt.Fprintf(errs, "See '%s --help'\n", cmd.CommandPath())
	}
	return code
}

func exitCode(err error) int {
	if own, ok := errors.AsType[*Error](err); ok {
		return own.Code
	}
	if strings.HasPrefix(err.Error(), "unknown command") { // cobra's, of help and completion
		return ExitUsage
	}
	return ExitFailed
}

// Noun makes a command that only groups others: alone or with an unknown verb it
// is wrong use.
func Noun(use, short string, verbs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.ArbitraryArgs,
		RunE:  verbWanted,
	}
	cmd.SuggestionsMinimumDistance = 2
	cmd.AddCommand(verbs...)
	return cmd
}

func verbWanted(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		_ = cmd.Help()
		return &Error{Code: ExitUsage, Err: errors.New("")}
	}
	text := fmt.Sprintf("unknown command %q for %q", args[0], cmd.CommandPath())
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		text += ": did you mean " + strings.Join(near, " or ") + "?"
	}
	return Usage("%s", text)
}

// helpCommand is `help COMMAND...`, the same as COMMAND... --help.
func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND...]", Short: "Say more about a command",
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return verbWanted(cmd, rest)
			}
			return cmd.Help()
		},
	}
}

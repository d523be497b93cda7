package cli

import (
	"errors"
	"strings"

	"millrace/internal/profile"

	"github.com/spf13/cobra"
)

// Flags gives a command, and those below it, the flags and completions of all that ask brokers.
func (a *App) Flags(cmd *cobra.Command) {
	a.ConnectionFlags(cmd)
	a.JSONFlag(cmd)
	cmd.PersistentFlags().DurationVar(&a.timeout, "timeout", defaultTimeout, "how long to wait for brokers")
	a.complete(cmd)
}

// JSONFlag lets Show print JSON.
func (a *App) JSONFlag(cmd *cobra.Command) {
	cmd.PersistentFlags().BoolVar(&a.json, "json", false, "print JSON instead of tables")
}

// ConnectionFlags say how brokers are reached.
func (a *App) ConnectionFlags(cmd *cobra.Command) {
	a.profileFlags(cmd, false)
	_ = cmd.RegisterFlagCompletionFunc("profile", CompleteProfiles)
}

// AdminFlags say how the admin server is reached, beyond ConnectionFlags.
func (a *App) AdminFlags(cmd *cobra.Command) { a.profileFlags(cmd, true) }

func (a *App) profileFlags(cmd *cobra.Command, admin bool) {
	for _, o := range profile.Options() {
		if strings.HasPrefix(o.Name, "admin") != admin {
			continue
		}
		short := ""
		if o.Name == profile.Property {
			short = "X"
		}
		flag := cmd.PersistentFlags().VarPF(profileValue{&a.Connection, o}, o.Name, short, o.Usage)
		if o.Kind == "bool" {
			flag.NoOptDefVal = "true"
		}
	}
}

// CompleteProfiles offers the names of the stored profiles to a shell.
func CompleteProfiles(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return profile.List(), cobra.ShellCompDirectiveNoFileComp
}

type profileValue struct {
	flags  *profile.Flags
	option profile.Option
}

func (v profileValue) String() string { return v.flags.Text(v.option.Name) }

func (v profileValue) Type() string {
	if v.option.Kind == "bool" {
		return "bool"
	}
	return strings.ToUpper(v.option.Kind)
}

func (v profileValue) Set(text string) error {
	if p, wrong := errors.AsType[*profile.Problem](v.flags.Set(v.option.Name, text)); wrong {
		return Usage("%s", p.Why) // FlagProblem says the rest
	}
	return nil
}

// openProfile reads the settings of the connection, once.
func (a *App) openProfile() error {
	if a.profile != nil {
		return nil
	}
	s, err := a.Connection.Ambient()
	if err == nil {
		a.profile, err = s.Open()
	}
	if err != nil {
		return Usage("%w", err)
	}
	a.http = a.profile.HTTP()
	return nil
}

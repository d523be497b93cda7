package profiles

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"millrace/internal/cli"
	"millrace/internal/profile"

	"github.com/spf13/cobra"
)

// Command is `millrace profile`.
func Command() *cobra.Command {
	a := new(cli.App)
	cmd := cli.Noun("profile", "Keep addresses and credentials of clusters under names",
		create(a), set(a), use(a), list(a), describe(a), remove(a), settings(a))
	cmd.Long = cmd.Short + ".\n\n" +
		"A command takes the profile of --profile or MILLRACE_PROFILE. Without one, and without an address or\n" +
		"--command-config, it takes the current one; loadgen never does. Over the profile go --command-config,\n" +
		"the environment, -X and flags, in this order. Profiles are files in ~/.config/millrace/profiles."
	cmd.Example = "  millrace profile create prod --brokers kafka1:9093 --tls --sasl scram-sha-512 --user alice\n" +
		"  millrace profile set prod -X password-file=alice.password\n" +
		"  millrace profile use prod\n  millrace profile delete prod"
	a.JSONFlag(cmd)
	return cmd
}

func done(a *cli.App, name string, err error) error {
	if err != nil {
		return err
	}
	return a.Statuses("PROFILE", []cli.Status{cli.Coded(name, 0, nil)})
}

// storing makes a command that stores its flags over what base returns.
func storing(a *cli.App, cmd *cobra.Command, base func(name string) (profile.Settings, error)) *cobra.Command {
	a.ConnectionFlags(cmd)
	a.AdminFlags(cmd)
	cmd.Flag("profile").Usage = "copy the settings of this profile"
	return a.Open(cmd, func(_ context.Context, args []string) error {
		s, err := base(args[0])
		if err != nil {
			return err
		}
		if s, err = a.Connection.Over(s); err != nil {
			return cli.Usage("%w", err)
		}
		return done(a, args[0], profile.Save(args[0], s))
	})
}

func create(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "create PROFILE", Short: "Store these flags as a new profile"}
	cmd.Long = cmd.Short + ". Nothing is taken from the environment. A password is stored\n" +
		"as it is, in a file that only you can read; -X password-file=FILE keeps it out."
	return storing(a, cmd, func(name string) (profile.Settings, error) {
		if _, err := profile.Load(name); !errors.Is(err, profile.ErrNoProfile) {
			return nil, cmp.Or(err, cli.Failed("profile %s exists: 'millrace profile set' changes it", name))
		}
		return nil, nil
	})
}

func set(a *cli.App) *cobra.Command {
	return storing(a, &cobra.Command{
		Use: "set PROFILE", Short: "Change settings of a profile; an empty value removes one",
		ValidArgsFunction: cli.CompleteProfiles,
	}, profile.Load)
}

func use(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "use [PROFILE]", Short: "Make a profile the current one", ValidArgsFunction: cli.CompleteProfiles,
	}
	none := cmd.Flags().Bool("none", false, "have no current profile")
	return a.Open(cmd, func(_ context.Context, args []string) error {
		switch {
		case *none == (len(args) == 1):
			return cli.Usage("want either PROFILE or --none")
		case *none:
			return done(a, "-", profile.Use(""))
		}
		return done(a, args[0], profile.Use(args[0]))
	})
}

func remove(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "delete PROFILE", Short: "Delete a profile", ValidArgsFunction: cli.CompleteProfiles}
	return a.Open(cmd, func(_ context.Context, args []string) error {
		return done(a, args[0], profile.Delete(args[0]))
	})
}

func list(a *cli.App) *cobra.Command {
	type row struct {
		Name     string           `json:"name"`
		Current  bool             `json:"current"`
		Settings profile.Settings `json:"settings"`
	}
	return a.Open(&cobra.Command{Use: "list", Short: "List the profiles"}, func(context.Context, []string) error {
		rows, t := []row{}, cli.NewTable("", "CURRENT", "PROFILE", "BROKERS", "TLS", "SASL", "USER")
		var unread error
		for _, name := range profile.List() {
			s, err := profile.Load(name)
			if err != nil {
				unread = errors.Join(unread, err)
				continue
			}
			mark := ""
			if name == profile.Current() {
				mark = "*"
			}
			rows = append(rows, row{name, mark != "", s.Shown()})
			t.Row(mark, name, s["brokers"], s.Encrypted(), cmp.Or(s["sasl"], "none"), s["user"])
		}
		return errors.Join(a.Show(rows, t), unread)
	})
}

func describe(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "describe [PROFILE]", Short: "Show a profile, or what commands connect with now; secrets are hidden",
		ValidArgsFunction: cli.CompleteProfiles,
	}
	return a.Open(cmd, func(_ context.Context, args []string) error {
		s, err := a.Connection.Ambient()
		if len(args) == 1 {
			s, err = profile.Load(args[0])
		}
		if err != nil {
			return err
		}
		shown, t := s.Shown(), cli.NewTable("", "NAME", "VALUE")
		for _, name := range slices.Sorted(maps.Keys(shown)) {
			t.Row(name, shown[name])
		}
		return a.Show(shown, t)
	})
}

func settings(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "settings", Short: "List the names that -X, --command-config and the environment take"}
	cmd.Long = cmd.Short + ".\nsecurity.protocol, sasl.jaas.config and enable.ssl.certificate.verification are " +
		"translated into them."
	return a.Open(cmd, func(context.Context, []string) error {
		t := cli.NewTable("", "NAME", "VARIABLE", "OTHER-NAMES")
		for _, n := range profile.Names() {
			t.Row(n.Name, n.Variable, strings.Join(n.Aliases, " "))
		}
		return a.Show(profile.Names(), t)
	})
}

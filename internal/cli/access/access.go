package access

import (
	"millrace/internal/cli"

	"github.com/spf13/cobra"
)

// Commands are acl, user and quota.
func Commands() []*cobra.Command {
	a := new(cli.App)
	cmds := Of(a)
	for _, c := range cmds {
		a.Flags(c)
	}
	return cmds
}

// Of are the commands without the flags of a connection: cli.Embedded.More.
func Of(a *cli.App) []*cobra.Command {
	return []*cobra.Command{aclCommand(a), userCommand(a), quotaCommand(a)}
}

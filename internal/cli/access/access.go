package access

import (
	"millrace/internal/cli"

	"github.com/spf13/cobra"
)

// Commands are acl, user and quota.
func Commands() []*cobra.Command {
	a := new(cli.App)
	cmds := []*cobra.Command{aclCommand(a), userCommand(a), quotaCommand(a)}
	for _, c := range cmds {
		a.Flags(c)
	}
	return cmds
}

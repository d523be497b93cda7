package access

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func aclCommand(a *cli.App) *cobra.Command {
	return cli.Noun("acl", "Allow and deny access to topics, groups and the cluster",
		aclCreate(a), aclList(a), aclDelete(a))
}

// aclAction does something by bindings, and returns the ACLs that it was done to, also beside an error.
type aclAction func(context.Context, *cli.App, []binding) ([]binding, error)

func (o *aclFlags) run(ctx context.Context, a *cli.App, act aclAction) error {
	list, err := o.bindings()
	if err != nil {
		return err
	}
	if list, err = act(ctx, a, list); err != nil && len(list) == 0 {
		return err
	}
	list = sorted(list)
	t := cli.NewTable("", "PRINCIPAL", "HOST", "RESOURCE", "NAME", "PATTERN", "OPERATION", "PERMISSION")
	for _, b := range list {
		t.Row(b.Principal, b.Host, b.Type, b.Name, b.Pattern, b.Operation, b.Permission)
	}
	return cmp.Or(a.Show(list, t), err)
}

func aclCreate(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create", Short: "Create an ACL for each combination of principal, resource and operation",
		Example: "  millrace acl create --allow-principal alice --producer --topic orders\n" +
			"  millrace acl create --allow-principal bob --consumer --topic orders --group billing\n" +
			"  millrace acl create --deny-principal bob --operation all --topic hr. --resource-pattern-type prefixed",
	}
	o := newACLFlags(cmd, false)
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		for _, p := range slices.Concat(o.allow, o.deny) {
			if kind, _, typed := strings.Cut(p, ":"); typed && kind != "User" {
				cmd.PrintErrf("warning: a principal of type %q; a user of that name is User:%s\n", kind, p)
			}
		}
		return o.run(ctx, a, createACLs)
	})
}

func aclList(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List ACLs: all, or those that match the flags",
		Example: "  millrace acl list --principal alice\n" +
			"  millrace acl list --topic hr.salaries --resource-pattern-type match",
	}
	o := newACLFlags(cmd, true)
	return a.Verb(cmd, func(ctx context.Context, _ []string) error { return o.run(ctx, a, describeACLs) })
}

func aclDelete(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete", Short: "Delete the ACLs that match the flags, and show them",
		Example: "  millrace acl delete --principal bob --dry-run\n" +
			"  millrace acl delete --allow-principal alice --topic orders --operation create",
	}
	o := newACLFlags(cmd, true)
	dryRun := cmd.Flags().Bool("dry-run", false, "show them, delete nothing")
	all := cmd.Flags().Bool("all", false, "needed where neither a principal nor a resource is named")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		switch {
		case *dryRun:
			return o.run(ctx, a, describeACLs)
		case len(o.names()) == 0 && !o.cluster && !*all: // A2
			return cli.Usage("this would delete ACLs of every principal on every resource: name one, or give --all")
		}
		return o.run(ctx, a, deleteACLs)
	})
}

func createACLs(ctx context.Context, a *cli.App, list []binding) (made []binding, err error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, b := range list {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			Principal: b.Principal, Host: b.Host, ResourceType: b.Type, ResourceName: b.Name,
			ResourcePatternType: b.Pattern, Operation: b.Operation, PermissionType: b.Permission,
		})
	}
	resp, err := cli.Ask[*kmsg.CreateACLsResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(list) {
		return nil, cli.Failed("the broker answers for %d of %d ACLs", len(resp.Results), len(list))
	}
	for i, r := range resp.Results {
		if r.ErrorCode == 0 {
			made = append(made, list[i])
		}
		err = cmp.Or(err, cli.Refused("the first: "+list[i].String(), r.ErrorCode, r.ErrorMessage))
	}
	if err != nil {
		return made, cli.Failed("%d of %d ACLs were not created; %w", len(list)-len(made), len(list), err)
	}
	return made, nil
}

// orAny is a text of a filter on the wire.
func orAny(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func describeACLs(ctx context.Context, a *cli.App, filters []binding) (found []binding, err error) {
	for _, f := range filters {
		resp, err := cli.Ask[*kmsg.DescribeACLsResponse](ctx, a, &kmsg.DescribeACLsRequest{
			Principal: orAny(f.Principal), Host: orAny(f.Host), ResourceType: f.Type, ResourceName: orAny(f.Name),
			ResourcePatternType: f.Pattern, Operation: f.Operation, PermissionType: f.Permission,
		})
		if err == nil {
			err = cli.Refused("ACLs", resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, e := range r.ACLs {
				found = append(found, binding{e.Principal, e.Host, r.ResourceType, r.ResourceName,
					r.ResourcePatternType, e.Operation, e.PermissionType})
			}
		}
	}
	return found, nil
}

func deleteACLs(ctx context.Context, a *cli.App, filters []binding) (gone []binding, err error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, f := range filters {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			Principal: orAny(f.Principal), Host: orAny(f.Host), ResourceType: f.Type, ResourceName: orAny(f.Name),
			ResourcePatternType: f.Pattern, Operation: f.Operation, PermissionType: f.Permission,
		})
	}
	resp, err := cli.Ask[*kmsg.DeleteACLsResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, cli.Refused("ACLs", r.ErrorCode, r.ErrorMessage))
		for _, m := range r.MatchingACLs {
			err = cmp.Or(err, cli.Refused("ACLs", m.ErrorCode, m.ErrorMessage))
			if m.ErrorCode == 0 {
				gone = append(gone, binding{m.Principal, m.Host, m.ResourceType, m.ResourceName,
					m.ResourcePatternType, m.Operation, m.PermissionType})
			}
		}
	}
	if err == nil && len(gone) == 0 { // a misspelt name must not look like a revocation
		err = cli.Failed("no ACL matches: nothing was deleted")
	}
	return gone, err
}

package cli

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// completionTime is how long a shell waits for names; without a broker there are none.
const completionTime = time.Second

// completer finds the names that may stand in some place of a command line.
type completer func(ctx context.Context, a *App, cmd *cobra.Command, args []string) []string

// byArgument has the completers by the words in Use lines, byFlag those of flags.
var (
	byArgument = map[string]completer{
		"NAME": completeNames, "GROUP": completeGroups, "ID": completeTxns, "TYPE": completeTypes,
		"CONFIG": completeConfigs, "CONFIG=VALUE": completeConfigs,
	}
	byFlag = map[string]completer{
		"topic": completeTopics, "topics": completeTopics, "group": completeGroups,
		"config": completeConfigs, "set": completeConfigs, "delete": completeConfigs,
		"compression": words("none", "gzip", "snappy", "lz4", "zstd"), "acks": words("-1", "0", "1"),
		"states": completeStates,
		"offset": words("start", "end"), "to": words("earliest", "latest"),
	}
)

func words(list ...string) completer {
	return func(context.Context, *App, *cobra.Command, []string) []string { return list }
}

// complete gives the commands of a tree their completions.
func (a *App) complete(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		a.complete(sub)
	}
	if cmd.HasSubCommands() {
		return
	}
	places := strings.Fields(cmd.Use)[1:]
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		at := min(len(args), len(places)-1)
		if at < 0 || at < len(args) && !strings.Contains(places[at], "...") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		place := strings.Trim(places[at], "[].")
		list, d := a.names(byArgument[place], cmd, args, typed, strings.HasSuffix(place, "=VALUE"))
		return slices.DeleteFunc(list, func(n string) bool { return slices.Contains(args, n) }), d
	}
	for name, find := range byFlag {
		if cmd.Flags().Lookup(name) == nil {
			continue
		}
		_ = cmd.RegisterFlagCompletionFunc(name,
			func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
				return a.names(find, cmd, args, typed, name == "config" || name == "set")
			})
	}
}

// names are those that begin as typed.
func (a *App) names(find completer, cmd *cobra.Command, args []string, typed string, valued bool) (
	out []string, d cobra.ShellCompDirective) {
	if find == nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	a.timeout, a.silent = completionTime, true
	defer a.close()
	d = cobra.ShellCompDirectiveNoFileComp
	if valued {
		d |= cobra.ShellCompDirectiveNoSpace
	}
	for _, n := range find(ctx, a, cmd, args) {
		if !strings.HasPrefix(n, typed) {
			continue
		}
		if valued {
			n += "="
		}
		out = append(out, n)
	}
	return out, d
}

func completeStates(_ context.Context, _ *App, cmd *cobra.Command, _ []string) []string {
	if cmd.Parent().Name() == "txn" {
		return txnStates
	}
	return groupStates
}

func completeTopics(ctx context.Context, a *App, _ *cobra.Command, _ []string) (list []string) {
	topics, _ := a.topics(ctx, nil)
	for i := range topics {
		list = append(list, deref(topics[i].Topic))
	}
	return list
}

func completeGroups(ctx context.Context, a *App, _ *cobra.Command, _ []string) (list []string) {
	shards, _ := a.sharded(ctx, kmsg.NewPtrListGroupsRequest())
	for _, s := range shards {
		if resp, is := s.Resp.(*kmsg.ListGroupsResponse); is && s.Err == nil {
			for _, g := range resp.Groups {
				list = append(list, g.Group)
			}
		}
	}
	slices.Sort(list)
	return list
}

func completeTxns(ctx context.Context, a *App, _ *cobra.Command, _ []string) (list []string) {
	rows, _ := a.transactions(ctx, nil, nil)
	for i := range rows {
		list = append(list, rows[i].ID)
	}
	slices.Sort(list)
	return list
}

func completeTypes(context.Context, *App, *cobra.Command, []string) (list []string) {
	for _, k := range configKinds {
		list = append(list, k.name)
	}
	return list
}

// completeNames is for NAME: a new topic has none yet, a config's depends on the type.
func completeNames(ctx context.Context, a *App, cmd *cobra.Command, args []string) (list []string) {
	if cmd.Name() == "create" {
		return nil
	}
	if cmd.Parent().Name() != "config" {
		return completeTopics(ctx, a, cmd, args)
	}
	kind, _, _ := resource(args[0], "1")
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return completeTopics(ctx, a, cmd, args)
	case kmsg.ConfigResourceTypeGroupConfig:
		return completeGroups(ctx, a, cmd, args)
	case kmsg.ConfigResourceTypeBroker:
		list = []string{"default"}
	case kmsg.ConfigResourceTypeBrokerLogger:
	default:
		return nil
	}
	if m, err := a.metadata(ctx, nil, false); err == nil {
		for _, b := range m.Brokers {
			list = append(list, strconv.Itoa(int(b.NodeID)))
		}
	}
	return list
}

// completeConfigs are the names that the resource has; any topic has those of a new one.
func completeConfigs(ctx context.Context, a *App, cmd *cobra.Command, args []string) (list []string) {
	kind, name := kmsg.ConfigResourceTypeTopic, ""
	switch {
	case cmd.Parent().Name() == "config" && len(args) > 1:
		var err error
		if kind, name, err = resource(args[0], args[1]); err != nil {
			return nil
		}
	case cmd.Name() != "create" && len(args) > 0:
		name = args[0]
	default:
		if topics := completeTopics(ctx, a, cmd, args); len(topics) > 0 {
			name = topics[0]
		}
	}
	rows, _ := a.describeConfigs(ctx, kind, name, nil)
	for _, r := range rows {
		if !r.ReadOnly || cmd.Name() == "describe" {
			list = append(list, r.Name)
		}
	}
	return list
}

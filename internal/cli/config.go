package cli

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func configCommand(a *App) *cobra.Command {
	cmd := Noun("config", "Show and change the configs of topics and brokers",
		configDescribe(a), configSet(a), configDelete(a))
	cmd.Long = "Show and change the configs of topics and brokers.\n\n" +
		"TYPE is topic, broker, group, client-metrics or broker-logger; NAME is the topic's, group's or\n" +
		"subscription's, or the broker's node id. For brokers the name 'default' means the cluster-wide\n" +
		"defaults. A broker-logger has the level of the broker's log, until its next start."
	return cmd
}

type configRow struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	Source    string `json:"source"`
	ReadOnly  bool   `json:"read_only"`
	Sensitive bool   `json:"sensitive"`
}

// resource reads TYPE NAME.
func resource(kind, name string) (kmsg.ConfigResourceType, string, error) {
	for _, k := range configKinds {
		if strings.TrimSuffix(strings.ToLower(kind), "s") != strings.TrimSuffix(k.name, "s") {
			continue
		}
		if k.kind == kmsg.ConfigResourceTypeBroker && name == "default" {
			return k.kind, "", nil
		}
		_, err := strconv.ParseInt(name, 10, 32)
		switch {
		case err != nil && k.kind == kmsg.ConfigResourceTypeBroker:
			return 0, "", Usage("broker %q: want a node id or 'default'", name)
		case err != nil && k.kind == kmsg.ConfigResourceTypeBrokerLogger:
			return 0, "", Usage("broker-logger %q: want a node id", name)
		}
		return k.kind, name, nil
	}
	return 0, "", Usage("%q: want topic, broker, group, client-metrics or broker-logger", kind)
}

// configKinds are the types of resources with configs, by their names on the command line.
var configKinds = []struct {
	name string
	kind kmsg.ConfigResourceType
}{
	{"topic", kmsg.ConfigResourceTypeTopic}, {"broker", kmsg.ConfigResourceTypeBroker},
	{"group", kmsg.ConfigResourceTypeGroupConfig}, {"client-metrics", kmsg.ConfigResourceTypeClientMetrics},
	{"broker-logger", kmsg.ConfigResourceTypeBrokerLogger},
}

func configDescribe(a *App) *cobra.Command {
	var changed bool
	cmd := &cobra.Command{
		Use:     "describe TYPE NAME [CONFIG...]",
		Short:   "Show configs, where each value comes from included",
		Example: "  millrace config describe topic orders retention.ms\n  millrace config describe broker 1",
	}
	cmd.Flags().BoolVar(&changed, "changed", false, "only values that are not defaults")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		kind, name, err := resource(args[0], args[1])
		if err != nil {
			return err
		}
		rows, err := a.describeConfigs(ctx, kind, name, args[2:])
		if err != nil {
			return err
		}
		var unknown []error
		for _, n := range args[2:] {
			if !slices.ContainsFunc(rows, func(r configRow) bool { return r.Name == n }) {
				unknown = append(unknown, fmt.Errorf("%s %s has no config %s", args[0], args[1], n))
			}
		}
		shown := []configRow{}
		for _, r := range rows {
			if !changed || r.Source != kmsg.ConfigSourceDefaultConfig.String() {
				shown = append(shown, r)
			}
		}
		if err := a.Show(shown, configTable("", shown)); err != nil {
			return err
		}
		return partly(unknown, len(args)-2)
	})
}

func configTable(title string, rows []configRow) *Table {
	t := NewTable(title, "NAME", "VALUE", "SOURCE")
	for _, r := range rows {
		t.Row(r.Name, r.Value, r.Source)
	}
	return t
}

// describeConfigs asks for names, for all when there are none; sorted.
func (a *App) describeConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, names []string,
) ([]configRow, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	res := kmsg.NewDescribeConfigsRequestResource()
	res.ResourceType, res.ResourceName = kind, name
	if len(names) > 0 {
		res.ConfigNames = names
	}
	req.Resources = append(req.Resources, res)
	resp, err := Ask[*kmsg.DescribeConfigsResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	var rows []configRow
	for _, r := range resp.Resources {
		if err := Refused("configs of "+name, r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for _, c := range r.Configs {
			row := configRow{
				Name: c.Name, Value: deref(c.Value), Source: c.Source.String(),
				ReadOnly: c.ReadOnly, Sensitive: c.IsSensitive,
			}
			if c.IsSensitive {
				row.Value = "(hidden)"
			}
			rows = append(rows, row)
		}
	}
	sort.Slice(rows, func(i, j int) bool { return rows[i].Name < rows[j].Name })
	return rows, nil
}

// change is one step of an incremental alteration.
type change struct {
	op    kmsg.IncrementalAlterConfigOp
	name  string
	value *string
}

func (a *App) alterConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, names []string, changes []change, dryRun bool,
) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = dryRun
	for _, name := range names {
		res := kmsg.NewIncrementalAlterConfigsRequestResource()
		res.ResourceType, res.ResourceName = kind, name
		for _, ch := range changes {
			c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			c.Op, c.Name, c.Value = ch.op, ch.name, ch.value
			res.Configs = append(res.Configs, c)
		}
		req.Resources = append(req.Resources, res)
	}
	resp, err := Ask[*kmsg.IncrementalAlterConfigsResponse](ctx, a, req)
	if err != nil {
		return err
	}
	var rows []Status
	for _, r := range resp.Resources {
		if kind == kmsg.ConfigResourceTypeBroker && r.ResourceName == "" {
			r.ResourceName = "default"
		}
		rows = append(rows, Coded(r.ResourceName, r.ErrorCode, r.ErrorMessage))
	}
	return a.Statuses(strings.ToUpper(kindName(kind)), rows)
}

func kindName(kind kmsg.ConfigResourceType) string {
	for _, k := range configKinds {
		if k.kind == kind {
			return k.name
		}
	}
	return "resource"
}

func setting(args []string) ([]change, error) {
	kv, err := Pairs(args)
	var out []change
	for _, p := range kv {
		out = append(out, change{kmsg.IncrementalAlterConfigOpSet, p[0], new(p[1])})
	}
	return out, err
}

// deleting refuses what cannot be one name: a broker deletes any without a word.
func deleting(names []string) ([]change, error) {
	var out []change
	for _, n := range names {
		if strings.ContainsAny(n, ",= ") {
			return nil, Usage("%q: want the name of one config", n)
		}
		out = append(out, change{op: kmsg.IncrementalAlterConfigOpDelete, name: n})
	}
	return out, nil
}

func configSet(a *App) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "set TYPE NAME CONFIG=VALUE...",
		Short: "Set configs",
		Example: "  millrace config set topic orders retention.ms=3600000\n" +
			"  millrace config set broker-logger 1 root=DEBUG",
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "let the broker check, change nothing")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		kind, name, err := resource(args[0], args[1])
		if err != nil {
			return err
		}
		changes, err := setting(args[2:])
		if err != nil {
			return err
		}
		return a.alterConfigs(ctx, kind, []string{name}, changes, dryRun)
	})
}

func configDelete(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete TYPE NAME CONFIG...",
		Short: "Delete configs, so that the default holds again",
	}
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		kind, name, err := resource(args[0], args[1])
		if err != nil {
			return err
		}
		changes, err := deleting(args[2:])
		if err != nil {
			return err
		}
		return a.alterConfigs(ctx, kind, []string{name}, changes, false)
	})
}

func topicAlterConfig(a *App) *cobra.Command {
	var set, remove []string
	cmd := &cobra.Command{
		Use:     "alter-config NAME...",
		Short:   "Set and delete configs of topics",
		Example: "  millrace topic alter-config orders --set retention.ms=3600000 --delete segment.bytes",
	}
	cmd.Flags().StringArrayVarP(&set, "set", "s", nil, "name=value to set (repeatable)")
	cmd.Flags().StringArrayVarP(&remove, "delete", "d", nil, "name to delete (repeatable)")
	cmd.MarkFlagsOneRequired("set", "delete")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		changes, err := setting(set)
		if err != nil {
			return err
		}
		deleted, err := deleting(remove)
		if err != nil {
			return err
		}
		return a.alterConfigs(ctx, kmsg.ConfigResourceTypeTopic, args, append(changes, deleted...), false)
	})
}

package access

import (
	"cmp"
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func quotaCommand(a *cli.App) *cobra.Command {
	cmd := cli.Noun("quota", "Limit what users, clients and addresses may use",
		quotaAlter(a, "set QUOTA=VALUE...", "Set quotas", settingQuota),
		quotaAlter(a, "delete QUOTA...", "Delete quotas", deletingQuota), quotaList(a))
	cmd.Long = cmd.Short + ".\n\n" + quotaHelp
	cmd.Example = "  millrace quota set --name user=alice producer_byte_rate=10MiB consumer_byte_rate=20MiB\n" +
		"  millrace quota set --name user=bob --default client-id request_percentage=50\n" +
		"  millrace quota list\n  millrace quota delete --name user=alice producer_byte_rate"
	return cmd
}

const quotaHelp = "Quotas hold on each broker. A user, a client-id or a pair of them has producer_byte_rate and\n" +
	"consumer_byte_rate (per second; KB, MB, GB, KiB, MiB or GiB may follow), request_percentage (of one\n" +
	"core) and controller_mutation_rate (partitions per second); an ip has connection_creation_rate."

var entityTypes = []string{"user", "client-id", "ip"}

// entity is who a quota is for: names by their types, nil for a type's default (KIP-546).
type entity map[string]*string

func (e entity) String() string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(e))) { // the user first
		parts = append(parts, kind+"="+*cmp.Or(e[kind], new("<default>")))
	}
	return strings.Join(parts, ",")
}

// listed is in a name that was copied from a list of entities. Other commas are those of certificates.
var listed = regexp.MustCompile(`^<default>$|,(user|client-id|ip)=`)

// entityFlags adds --name and --default, and returns what reads them.
func entityFlags(cmd *cobra.Command) func() (entity, error) {
	names := cmd.Flags().StringArray("name", nil, "user=NAME, client-id=NAME or ip=ADDRESS (repeatable)")
	defaults := cmd.Flags().StringSlice("default", nil, "user, client-id or ip: each that has no quota of its own")
	return func() (entity, error) {
		pairs, err := cli.Pairs(*names)
		if err != nil {
			return nil, err
		}
		e := entity{}
		for _, p := range pairs {
			e[p[0]] = &p[1]
		}
		for _, kind := range *defaults {
			e[kind] = nil
		}
		for kind := range e {
			if !slices.Contains(entityTypes, kind) {
				return nil, cli.Usage("%q: want user, client-id or ip", kind)
			}
		}
		if len(e) < len(pairs)+len(*defaults) {
			return nil, cli.Usage("user, client-id and ip may each be given once")
		}
		return e, nil
	}
}

type quotaOp = kmsg.AlterClientQuotasRequestEntryOp

var units = map[string]float64{"": 1, "KB": 1e3, "MB": 1e6, "GB": 1e9, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}

func settingQuota(arg string) (quotaOp, error) {
	key, text, _ := strings.Cut(arg, "=")
	digits := strings.TrimRight(text, "KMGiB")
	n, err := strconv.ParseFloat(digits, 64)
	if n *= units[text[len(digits):]]; digits != text {
		n = math.Round(n)
	}
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return quotaOp{}, cli.Usage("%q: want QUOTA=VALUE with a number above 0, as producer_byte_rate=10MiB", arg)
	}
	return quotaOp{Key: key, Value: n}, nil
}

// deletingQuota knows the names: a broker removes any without a word.
func deletingQuota(key string) (quotaOp, error) {
	known := []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
		"connection_creation_rate"}
	if !slices.Contains(known, key) {
		return quotaOp{}, cli.Usage("%q: want one of %s", key, strings.Join(known, ", "))
	}
	return quotaOp{Key: key, Remove: true}, nil
}

func quotaAlter(a *cli.App, use, short string, parse func(string) (quotaOp, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Long: short + ".\n\n" + quotaHelp}
	who := entityFlags(cmd)
	cmd.MarkFlagsOneRequired("name", "default")
	dryRun := cmd.Flags().Bool("dry-run", false, "let the broker check, change nothing")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		e, err := who()
		if err != nil {
			return err
		}
		entry := kmsg.AlterClientQuotasRequestEntry{Ops: make([]quotaOp, len(args))}
		for kind, name := range e {
			if name != nil && listed.MatchString(*name) && cmd.Name() == "set" { // one that is there can be deleted
				return cli.Usage("--name %s=%s: give each part a --name of its own, or a --default", kind, *name)
			}
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: name})
		}
		for i, arg := range args {
			if entry.Ops[i], err = parse(arg); err != nil {
				return err
			}
		}
		resp, err := cli.Ask[*kmsg.AlterClientQuotasResponse](ctx, a, &kmsg.AlterClientQuotasRequest{
			Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: *dryRun,
		})
		if err != nil {
			return err
		}
		var rows []cli.Status
		for _, r := range resp.Entries {
			rows = append(rows, cli.Coded(e.String(), r.ErrorCode, r.ErrorMessage))
		}
		return a.Statuses("ENTITY", rows)
	})
}

type quota struct {
	Entity entity  `json:"entity"`
	Name   string  `json:"quota"`
	Value  float64 `json:"value"`
}

func quotaList(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List quotas: all, or those that match the flags"}
	who := entityFlags(cmd)
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		e, err := who()
		if err != nil {
			return err
		}
		list, err := describeQuotas(ctx, a, e)
		if err != nil {
			return err
		}
		t := cli.NewTable("", "ENTITY", "QUOTA", "VALUE")
		for _, q := range list {
			t.Row(q.Entity, q.Name, strconv.FormatFloat(q.Value, 'f', -1, 64))
		}
		return a.Show(list, t)
	})
}

func describeQuotas(ctx context.Context, a *cli.App, filter entity) ([]quota, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	for kind, name := range filter {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, Match: name}
		if name == nil {
			c.MatchType = kmsg.QuotasMatchTypeDefault
		}
		req.Components = append(req.Components, c)
	}
	resp, err := cli.Ask[*kmsg.DescribeClientQuotasResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	list := []quota{}
	for _, r := range resp.Entries {
		e := entity{}
		for _, part := range r.Entity {
			e[part.Type] = part.Name
		}
		for _, v := range r.Values {
			list = append(list, quota{e, v.Key, v.Value})
		}
	}
	slices.SortFunc(list, func(x, y quota) int {
		return cmp.Or(cmp.Compare(x.Entity.String(), y.Entity.String()), cmp.Compare(x.Name, y.Name))
	})
	return list, cli.Refused("quotas", resp.ErrorCode, resp.ErrorMessage)
}

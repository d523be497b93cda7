package access

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// binding is an ACL, or a filter, in which an empty text matches any.
type binding struct {
	Principal  string                      `json:"principal"`
	Host       string                      `json:"host"`
	Type       kmsg.ACLResourceType        `json:"resource_type"`
	Name       string                      `json:"resource_name"`
	Pattern    kmsg.ACLResourcePatternType `json:"pattern_type"`
	Operation  kmsg.ACLOperation           `json:"operation"`
	Permission kmsg.ACLPermissionType      `json:"permission"`
}

func (b binding) String() string {
	return strings.Join([]string{b.Principal, b.Host, b.Type.String(), b.Name, b.Pattern.String(),
		b.Operation.String(), b.Permission.String()}, " ")
}

// sorted has each binding once, and is not nil.
func sorted(list []binding) []binding {
	list = append([]binding{}, list...)
	slices.SortFunc(list, func(a, b binding) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(list)
}

// aclFlags are those of kafka-acls. They stand for every combination of their values.
type aclFlags struct {
	filter                      bool
	allow, deny, either, hosts  []string
	topics, groups, txns        []string
	cluster, producer, consumer bool
	operations                  []string
	pattern                     string
}

const operationNames = "read, write, create, delete, alter, describe, describe-configs, alter-configs,\n" +
	"idempotent-write, cluster-action or all"

func newACLFlags(cmd *cobra.Command, filter bool) *aclFlags {
	o, f := &aclFlags{filter: filter}, cmd.Flags()
	f.StringArrayVar(&o.allow, "allow-principal", nil, "who may: User:NAME, NAME, or * for everybody (repeatable)")
	f.StringArrayVar(&o.deny, "deny-principal", nil, "who may not, whatever else allows it (repeatable)")
	f.StringArrayVar(&o.hosts, "host", nil, "only from this IP address (repeatable)")
	f.StringArrayVar(&o.topics, "topic", nil, "topic, or * (repeatable)")
	f.StringArrayVar(&o.groups, "group", nil, "group, or * (repeatable)")
	f.StringArrayVar(&o.txns, "transactional-id", nil, "transactional id, or * (repeatable)")
	f.BoolVar(&o.cluster, "cluster", false, "the cluster itself")
	f.StringSliceVar(&o.operations, "operation", nil, operationNames+"; several with commas")
	f.BoolVar(&o.producer, "producer", false, "the operations of a producer on --topic and --transactional-id")
	f.BoolVar(&o.consumer, "consumer", false, "the operations of a consumer on --topic and --group")
	if filter {
		f.StringArrayVar(&o.either, "principal", nil, "who is allowed or denied (repeatable)")
		f.StringVar(&o.pattern, "resource-pattern-type", "any",
			"literal, prefixed, any of the two, or match: all that apply to the name")
		return o
	}
	f.StringVar(&o.pattern, "resource-pattern-type", "literal", "literal, or prefixed: all names that begin so")
	cmd.MarkFlagsOneRequired("allow-principal", "deny-principal")
	cmd.MarkFlagsOneRequired("topic", "group", "transactional-id", "cluster")
	cmd.MarkFlagsOneRequired("operation", "producer", "consumer")
	return o
}

func (o *aclFlags) names() []string {
	return slices.Concat(o.allow, o.deny, o.either, o.topics, o.groups, o.txns)
}

func (o *aclFlags) bindings() (list []binding, err error) {
	pattern, err := kmsg.ParseACLResourcePatternType(o.pattern)
	concrete := pattern == kmsg.ACLResourcePatternTypeLiteral || pattern == kmsg.ACLResourcePatternTypePrefixed
	switch {
	case err != nil || !concrete && !o.filter:
		return nil, cli.Usage("--resource-pattern-type %q: want literal or prefixed; to find ACLs also any or match",
			o.pattern)
	case slices.Contains(append(o.names(), o.hosts...), ""): // an unset variable of a script would match all
		return nil, cli.Usage("a name is empty")
	case o.operations != nil && len(o.operations) == 0:
		return nil, cli.Usage("--operation is empty")
	case (o.producer || o.consumer) && len(o.topics) == 0:
		return nil, cli.Usage("--producer and --consumer need --topic")
	case o.consumer && len(o.groups) == 0:
		return nil, cli.Usage("--consumer needs --group")
	}
	if !o.filter { // those that were stored so can still be found
		if err := o.canMatch(pattern); err != nil {
			return nil, err
		}
	}
	for _, b := range o.resources(pattern) {
		operations, err := o.operationsOn(b.Type)
		if err != nil {
			return nil, err
		}
		for _, b.Operation = range operations {
			list = append(list, o.forEverybody(b)...)
		}
	}
	return sorted(list), nil
}

var (
	topicName   = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)
	javaAddress = regexp.MustCompile(`^((0|[1-9a-f][0-9a-f]*)(:|$)){8}$`) // of IPv6
)

// canMatch refuses what a broker would store, and never apply: a denial like that leaves the access open.
func (o *aclFlags) canMatch(pattern kmsg.ACLResourcePatternType) error {
	for _, host := range o.hosts {
		switch addr, err := netip.ParseAddr(host); {
		case host == "*":
		case err != nil:
			return cli.Usage("--host %q: want one IP address, or *", host)
		case host != addr.Unmap().String() && !javaAddress.MatchString(host): // they are compared as text
			return cli.Usage("--host %q: write it as %s", host, addr.Unmap())
		}
	}
	for _, topic := range o.topics {
		if !topicName.MatchString(topic) && (topic != "*" || pattern != kmsg.ACLResourcePatternTypeLiteral) {
			return cli.Usage("--topic %q: no topic is called so. Repeat --topic for several; for all that begin "+
				"alike give that beginning, and --resource-pattern-type prefixed", topic)
		}
	}
	return nil
}

func (o *aclFlags) resources(pattern kmsg.ACLResourcePatternType) (list []binding) {
	add := func(t kmsg.ACLResourceType, names ...string) {
		for _, name := range names {
			list = append(list, binding{Type: t, Name: name, Pattern: pattern})
		}
	}
	add(kmsg.ACLResourceTypeTopic, o.topics...)
	add(kmsg.ACLResourceTypeGroup, o.groups...)
	add(kmsg.ACLResourceTypeTransactionalId, o.txns...)
	if o.cluster {
		add(kmsg.ACLResourceTypeCluster, "kafka-cluster")
	}
	if len(list) == 0 {
		add(kmsg.ACLResourceTypeAny, "")
	}
	return list
}

// uses are the operations that mean something for a type of resource, and those of the two roles.
var uses = map[kmsg.ACLResourceType]struct{ all, producer, consumer string }{
	kmsg.ACLResourceTypeTopic: {"read write create delete alter describe describe-configs alter-configs all",
		"write describe create", "read describe"},
	kmsg.ACLResourceTypeGroup:           {"read delete describe describe-configs alter-configs all", "", "read"},
	kmsg.ACLResourceTypeTransactionalId: {"write describe all", "write describe", ""},
	kmsg.ACLResourceTypeCluster: {
		all: "create alter describe describe-configs alter-configs idempotent-write cluster-action all"},
}

func operationsOf(names string) (list []kmsg.ACLOperation) {
	for name := range strings.FieldsSeq(names) {
		op, _ := kmsg.ParseACLOperation(name)
		list = append(list, op)
	}
	return list
}

func (o *aclFlags) operationsOn(t kmsg.ACLResourceType) (list []kmsg.ACLOperation, err error) {
	for _, name := range o.operations {
		op, err := kmsg.ParseACLOperation(name)
		if err != nil {
			return nil, cli.Usage("--operation %q: want %s", name, operationNames)
		}
		if !o.filter && !slices.Contains(operationsOf(uses[t].all), op) {
			return nil, cli.Usage("--operation %s means nothing for a %s, which has: %s", name, t, uses[t].all)
		}
		list = append(list, op)
	}
	if o.producer {
		list = append(list, operationsOf(uses[t].producer)...)
	}
	if o.consumer {
		list = append(list, operationsOf(uses[t].consumer)...)
	}
	switch {
	case len(list) > 0:
		return list, nil
	case o.producer || o.consumer || !o.filter:
		return nil, cli.Usage("no operation is given for the %s: name one with --operation", t)
	}
	return []kmsg.ACLOperation{kmsg.ACLOperationAny}, nil
}

// forEverybody is b for each principal and host.
func (o *aclFlags) forEverybody(b binding) (list []binding) {
	hosts := o.hosts
	if len(hosts) == 0 && o.filter {
		hosts = []string{""}
	} else if len(hosts) == 0 {
		hosts = []string{"*"}
	}
	add := func(permission kmsg.ACLPermissionType, principals ...string) {
		b.Permission = permission
		for _, b.Principal = range principals {
			if b.Principal != "" && !strings.Contains(b.Principal, ":") {
				b.Principal = "User:" + b.Principal
			}
			for _, b.Host = range hosts {
				list = append(list, b)
			}
		}
	}
	add(kmsg.ACLPermissionTypeAllow, o.allow...)
	add(kmsg.ACLPermissionTypeDeny, o.deny...)
	add(kmsg.ACLPermissionTypeAny, o.either...)
	if len(list) == 0 {
		add(kmsg.ACLPermissionTypeAny, "")
	}
	return list
}

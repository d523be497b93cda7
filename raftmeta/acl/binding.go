package acl

import (
	"cmp"
	"slices"
	"strings"
)

// ResourceType is what kind of thing an ACL is about. All numbers of this package are those of the wire, where 0 is
// unknown.
type ResourceType int8

// Resource types.
const (
	AnyResource ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// ClusterName is the only name of a resource of type Cluster.
const ClusterName = "kafka-cluster"

// Wildcard is every resource as a literal name, and every host; Everyone is every principal.
const (
	Wildcard = "*"
	Everyone = "User:*"
)

// PatternType says how the name of a pattern is read.
type PatternType int8

// Pattern types. The first two are for filters: Match finds the ACLs that apply to a resource.
const (
	AnyPattern PatternType = iota + 1
	Match
	Literal
	Prefixed
)

// Operation is what is done to a resource.
type Operation int8

// Operations.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// Permission says whether an ACL gives or takes.
type Permission int8

// Permissions.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

// Pattern names resources.
type Pattern struct {
	Type ResourceType
	Name string
	Kind PatternType
}

// Entry says who may, or may not, do what from where.
type Entry struct {
	Principal  string // TYPE:NAME
	Host       string // an IP address, or Wildcard
	Operation  Operation
	Permission Permission
}

// Binding is one ACL.
type Binding struct {
	Pattern
	Entry
}

// Known says whether every number of b has a meaning, if only in a filter.
func (b Binding) Known() bool {
	return b.Type >= AnyResource && b.Type <= User && b.Kind >= AnyPattern && b.Kind <= Prefixed &&
		b.Operation >= AnyOperation && b.Operation <= TwoPhaseCommit &&
		b.Permission >= AnyPermission && b.Permission <= Allow
}

// Concrete says whether b can be in a Set: none of its numbers is unknown, or for filters only.
func (b Binding) Concrete() bool {
	return b.Known() && b.Type != AnyResource && b.Kind >= Literal && b.Operation != AnyOperation &&
		b.Permission != AnyPermission
}

// Filter selects ACLs: those equal to Binding in all that is not left open.
type Filter struct {
	Binding
	AnyName, AnyPrincipal, AnyHost bool
}

// Everything selects all ACLs.
func Everything() Filter {
	return Filter{Binding{Pattern{Type: AnyResource, Kind: AnyPattern},
		Entry{Operation: AnyOperation, Permission: AnyPermission}}, true, true, true}
}

func (f *Filter) takesPattern(p Pattern) bool {
	switch {
	case f.Kind >= Literal && f.Kind != p.Kind:
		return false
	case f.AnyName || f.Name == p.Name:
		return true
	case p.Kind == Prefixed:
		return f.Kind == Match && strings.HasPrefix(f.Name, p.Name)
	}
	return f.Kind == Match && p.Name == Wildcard
}

func (f *Filter) takesEntry(e Entry) bool {
	return (f.AnyPrincipal || f.Principal == e.Principal) && (f.AnyHost || f.Host == e.Host) &&
		(f.Operation == AnyOperation || f.Operation == e.Operation) &&
		(f.Permission == AnyPermission || f.Permission == e.Permission)
}

func byEntry(a, b Entry) int {
	return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

func byBinding(a, b Binding) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), strings.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind),
		byEntry(a.Entry, b.Entry))
}

// ofPrincipal is the part of sorted entries that names a principal.
func ofPrincipal(sorted []Entry, who string) []Entry {
	from, _ := slices.BinarySearchFunc(sorted, who,
		func(e Entry, who string) int { return strings.Compare(e.Principal, who) })
	to := from
	for to < len(sorted) && sorted[to].Principal == who {
		to++
	}
	return sorted[from:to]
}

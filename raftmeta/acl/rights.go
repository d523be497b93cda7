package acl

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"millrace/internal/mutant"
)

// Operations has bit n for Operation n, as the authorized-operations fields of answers do (KIP-430).
type Operations uint16

const everything = ^Operations(0)

// Has says whether op is among them.
func (o Operations) Has(op Operation) bool { return o&(1<<op) != 0 }

// implied is o, and what comes with the permission for it.
func (o Operations) implied() Operations {
	if o&(1<<Read|1<<Write|1<<Delete|1<<Alter) != 0 {
		o |= 1 << Describe
	}
	if o.Has(AlterConfigs) {
		o |= 1 << DescribeConfigs
	}
	return o
}

// Rights is what a Set lets a principal do from a host. It never changes, so any thread may ask it; no question
// allocates. Nil may do everything.
type Rights struct {
	set            *Set
	principal      string
	host, javaHost string
	open           bool
}

// RightsOf are those of a principal at an IP address. open is allow.everyone.if.no.acl.found.
func (s *Set) RightsOf(principal, host string, open bool) *Rights {
	r := &Rights{s, principal, host, host, open}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return r
	}
	ip = ip.Unmap().WithZone("")
	if r.host = ip.String(); ip.Is6() {
		// ACLs that come from Kafka have ::1 as Java prints it: 0:0:0:0:0:0:0:1.
		groups, b := make([]string, 8), ip.As16()
		for i := range groups {
			groups[i] = fmt.Sprintf("%x", int(b[2*i])<<8|int(b[2*i+1]))
		}
		r.javaHost = strings.Join(groups, ":")
	}
	return r
}

// verdict is what some entries say to the holder of rights.
type verdict struct {
	allow, deny Operations
	found       bool // there are entries, for whomever
}

func (r *Rights) read(v verdict, entries []Entry) verdict {
	if len(entries) == 0 {
		return v
	}
	v.found = true
	for _, who := range [...]string{r.principal, Everyone} {
		for _, e := range ofPrincipal(entries, who) {
			ops := everything
			if e.Operation != All {
				ops = 1 << e.Operation
			}
			switch {
			case e.Host != Wildcard && e.Host != r.host && e.Host != r.javaHost:
			case e.Permission == Allow:
				v.allow |= ops
			default:
				v.deny |= ops
			}
		}
	}
	return v
}

// On is what may be done to a resource, whether that exists or not.
func (r *Rights) On(t ResourceType, name string) Operations {
	if r == nil {
		return everything
	}
	v := r.read(verdict{}, r.set.trees[t].wildcard())
	for n := r.set.trees[t]; n.begins(name); n = n.toward(name) {
		if len(n.name) == len(name) {
			v = r.read(v, n.literal)
		} else if mutant.PrefixAsLiteral {
			continue
		}
		v = r.read(v, n.prefixed)
	}
	switch {
	case r.open && (!v.found || mutant.DefaultPerPrincipal && v.allow|v.deny == 0): // I3
		return everything
	case mutant.DenyLast:
		v.deny = 0
	case mutant.DenyImplies:
		v.deny = v.deny.implied()
	}
	return v.allow.implied() &^ v.deny // I2
}

// Allow says whether op may be done to a resource.
func (r *Rights) Allow(op Operation, t ResourceType, name string) bool { return r.On(t, name).Has(op) }

// Describes says whether a topic may be known of.
func (r *Rights) Describes(topic string) bool { return r.Allow(Describe, Topic, topic) }

// Creates says whether a topic may be created.
func (r *Rights) Creates(topic string) bool {
	return r.Allow(Create, Cluster, ClusterName) || r.Allow(Create, Topic, topic)
}

// AllowSome says whether op may be done to any resource of a type: Kafka's authorizeByResourceType (KIP-679), which
// tries one name for the sake of the default, and beyond it knows no implied operations. It may read all ACLs of
// the type.
func (r *Rights) AllowSome(op Operation, t ResourceType) bool {
	if r.Allow(op, t, "hardcode") {
		return true
	}
	v := r.read(verdict{}, r.set.trees[t].wildcard())
	return !v.deny.Has(op) && (v.allow.Has(op) || r.allowBelow(op, r.set.trees[t]))
}

func (r *Rights) allowBelow(op Operation, n *node) bool {
	if n == nil {
		return false
	}
	prefixed, literal := r.read(verdict{}, n.prefixed), r.read(verdict{}, n.literal)
	return !prefixed.deny.Has(op) && ((prefixed.allow | literal.allow&^literal.deny).Has(op) ||
		slices.ContainsFunc(n.children, func(c *node) bool { return r.allowBelow(op, c) }))
}

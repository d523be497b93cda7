package main

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/raftmeta/acl"
)

// grant is the ACLs under which alice sends the requests. Their names have the @ of scripts.
type grant struct {
	name string
	acls []acl.Binding
}

var operations = [...][]acl.Operation{
	acl.Topic: {acl.Read, acl.Write, acl.Create, acl.Delete, acl.Alter, acl.Describe, acl.DescribeConfigs,
		acl.AlterConfigs},
	acl.Group: {acl.Read, acl.Delete, acl.Describe, acl.DescribeConfigs, acl.AlterConfigs},
	acl.Cluster: {acl.Create, acl.Delete, acl.Alter, acl.Describe, acl.ClusterAction, acl.DescribeConfigs,
		acl.AlterConfigs, acl.IdempotentWrite},
	acl.TransactionalID: {acl.Write, acl.Describe},
}

// Whom an ACL is for: these mean alice, and those do not.
var (
	hers   = [][2]string{{"User:alice", "*"}, {acl.Everyone, "*"}, {"User:alice", "127.0.0.1"}}
	others = [][2]string{{"User:bob", "*"}, {"User:alice", "10.0.0.1"}, {"Group:alice", "*"}}
)

// inside are the names that grants are about: of every type those that begin with @a.
var inside = slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(`@a[a-z-]*`).FindAllString(requests, -1))))

// on are ACLs for all that is inside, in one of the three forms.
func on(t acl.ResourceType, form string, who [2]string, p acl.Permission, op acl.Operation) (list []acl.Binding) {
	names, kind := inside, acl.Literal
	if t == acl.Cluster {
		names = []string{acl.ClusterName}
	} else if form == "wildcard" {
		names = []string{acl.Wildcard}
	}
	if form == "prefixed" {
		names, kind = names[:1], acl.Prefixed
	}
	for _, name := range names {
		list = append(list, acl.Binding{Pattern: acl.Pattern{Type: t, Name: name, Kind: kind},
			Entry: acl.Entry{Principal: who[0], Host: who[1], Operation: op, Permission: p}})
	}
	return list
}

// grants has, in each form, every operation once as the only one of its type, and once as the only one denied.
func grants() []grant {
	all := []grant{{name: "nothing"}}
	for f, form := range []string{"literal", "prefixed", "wildcard"} {
		var strangers, everything []acl.Binding
		for t := acl.Topic; t <= acl.TransactionalID; t++ {
			var beside []acl.Binding // so that a request gets as far as its check of t
			for _, o := range []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID} {
				if o != t && t != acl.Cluster {
					beside = append(beside, on(o, "prefixed", hers[0], acl.Allow, acl.All)...)
				}
			}
			for i, op := range operations[t] {
				who := hers[(f+i)%len(hers)]
				name := fmt.Sprint(kmsg.ACLOperation(op), " ", kmsg.ACLResourceType(t), " ", form, " ", who)
				all = append(all, grant{"only " + name, slices.Concat(beside, on(t, form, who, acl.Allow, op))},
					grant{"all but " + name, slices.Concat(beside, on(t, "wildcard", hers[0], acl.Allow, acl.All),
						on(t, form, who, acl.Deny, op))})
			}
			strangers = append(strangers, on(t, form, others[f], acl.Allow, acl.All)...)
			everything = slices.Concat(everything, on(t, form, hers[f], acl.Allow, acl.All),
				on(t, form, others[f], acl.Deny, acl.All))
		}
		all = append(all, grant{fmt.Sprint("allowed to others ", form, " ", others[f]), strangers},
			grant{fmt.Sprint("denied to others ", form, " ", others[f]), everything})
	}
	return all
}

package raftmeta

import (
	"fmt"
	"slices"

	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// CreateACLs adds ACLs, which must be Concrete. One that exists is no error.
type CreateACLs struct{ Bindings []acl.Binding }

// DeleteACLs removes what its filters select, which must be Known. All of them see the ACLs as they were before;
// Outcome.Removed has what each has selected. More than MaxACLChanges are INVALID_REQUEST, and nothing is removed.
type DeleteACLs struct{ Filters []acl.Filter }

// MaxACLChanges is how many ACLs one request may create or delete: Kafka's bound.
const MaxACLChanges = 10_000

var noACLs = &acl.Set{}

// ACLs is never nil, and the same pointer until they change.
func (m *Image) ACLs() *acl.Set { return m.acls }

func (c CreateACLs) apply(b *builder) Outcome {
	b.m.acls = b.m.acls.With(c.Bindings)
	return Outcome{Items: make([]Item, len(c.Bindings))}
}

func (c DeleteACLs) apply(b *builder) Outcome {
	out := Outcome{Items: make([]Item, len(c.Filters))}
	selected, ok := b.m.acls.SelectEach(c.Filters, MaxACLChanges)
	if !ok {
		why := fmt.Sprintf("Cannot remove more than %d acls in a single delete operation.", MaxACLChanges)
		for i := range out.Items {
			out.Items[i] = Item{Code: protocol.InvalidRequest, Message: why}
		}
		return out
	}
	out.Removed, b.m.acls = selected, b.m.acls.Without(slices.Concat(selected...))
	return out
}

func (c CreateACLs) appendBody(b []byte) []byte { return putMany(b, c.Bindings, putBinding) }

func (c DeleteACLs) appendBody(b []byte) []byte {
	return putMany(b, c.Filters, func(b []byte, f acl.Filter) []byte {
		return putBool(putBool(putBool(putBinding(b, f.Binding), f.AnyName), f.AnyPrincipal), f.AnyHost)
	})
}

func putBinding(b []byte, a acl.Binding) []byte {
	b = append(putStr(append(b, byte(a.Type)), a.Name), byte(a.Kind))
	return append(putStr(putStr(b, a.Principal), a.Host), byte(a.Operation), byte(a.Permission))
}

func readBinding(r *reader, valid func(acl.Binding) bool) acl.Binding {
	var a acl.Binding
	a.Type, a.Name, a.Kind = acl.ResourceType(r.u8()), r.str(), acl.PatternType(r.u8())
	a.Principal, a.Host, a.Operation, a.Permission = r.str(), r.str(), acl.Operation(r.u8()), acl.Permission(r.u8())
	if !valid(a) {
		r.fail("element of an ACL unknown")
	}
	return a
}

func readBindings(r *reader) []acl.Binding {
	return many(r, 7, func(r *reader) acl.Binding { return readBinding(r, acl.Binding.Concrete) })
}

func readFilter(r *reader) acl.Filter {
	return acl.Filter{Binding: readBinding(r, acl.Binding.Known),
		AnyName: r.boolean(), AnyPrincipal: r.boolean(), AnyHost: r.boolean()}
}

package admin

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// DescribeACLs lists the ACLs that a filter selects (KIP-140).
func (k *Cluster) DescribeACLs(rq *request.Request, req *kmsg.DescribeACLsRequest) {
	resp := kmsg.NewPtrDescribeACLsResponse()
	f, it := k.aclFilter(&kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	if it == noAuthorizer {
		it.Message = "No Authorizer is configured on the broker"
	}
	if resp.ErrorCode, resp.ErrorMessage = int16(it.Code), &it.Message; it.Code != protocol.None {
		rq.Answer(resp)
		return
	}
	set := k.core.Image().ACLs()
	rq.AnswerFrom(set.Len(), func() kmsg.Response {
		var last acl.Pattern
		for _, b := range set.Select(f) {
			if b.Pattern != last {
				resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
					ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
					ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
				})
			}
			r := &resp.Resources[len(resp.Resources)-1]
			r.ACLs = append(r.ACLs, kmsg.DescribeACLsResponseResourceACL{Principal: b.Principal, Host: b.Host,
				Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission)})
			last = b.Pattern
		}
		return resp
	})
}

// CreateACLs adds ACLs. Those of one request take effect together.
func (k *Cluster) CreateACLs(rq *request.Request, req *kmsg.CreateACLsRequest) {
	resp := kmsg.NewPtrCreateACLsResponse()
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	settle := func(i int, it raftmeta.Item) {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(it.Code), &it.Message
	}
	var cmd raftmeta.CreateACLs
	var at []int // places of cmd's ACLs in the answer
	for i, c := range req.Creations {
		var b acl.Binding
		b.Type, b.Kind = acl.ResourceType(c.ResourceType), acl.PatternType(c.ResourcePatternType)
		b.Name, b.Principal, b.Host = c.ResourceName, c.Principal, c.Host
		b.Operation, b.Permission = acl.Operation(c.Operation), acl.Permission(c.PermissionType)
		switch why := invalidACL(b); {
		case !k.Authorizes:
			settle(i, noAuthorizer)
		case len(req.Creations) > raftmeta.MaxACLChanges:
			settle(i, tooManyACLs)
		case why != "":
			settle(i, raftmeta.Item{Code: protocol.InvalidRequest, Message: why})
		case strings.Contains(b.Host, "/"):
			settle(i, noSubnets)
		default:
			cmd.Bindings, at = append(cmd.Bindings, b), append(at, i)
		}
	}
	k.decide(cmd, len(at), false, func(_ *raftmeta.Image, i int, it raftmeta.Item) { settle(at[i], it) },
		func() { rq.Answer(resp) })
}

var (
	noAuthorizer = raftmeta.Item{Code: protocol.SecurityDisabled, Message: "No Authorizer is configured."}
	tooManyACLs  = raftmeta.Item{Code: protocol.PolicyViolation,
		Message: "Unable to perform excessively large batch operation."}
	// It would match nobody, and a denial would only seem to hold. Kafka 4.4 answers so until KIP-1276 is turned on.
	noSubnets = raftmeta.Item{Code: protocol.UnsupportedVersion,
		Message: "The host of an ACL is one IP address, or *. Subnets are not supported."}
)

func invalidACL(b acl.Binding) (why string) {
	switch {
	case !b.Concrete():
		return "No element of an ACL may be UNKNOWN, ANY or MATCH."
	case b.Type == acl.Cluster && b.Name != acl.ClusterName:
		return "The only valid name for the CLUSTER resource is " + acl.ClusterName
	case b.Name == "":
		return "Invalid empty resource name"
	case !strings.Contains(b.Principal, ":"):
		return fmt.Sprintf("Could not parse principal from `%s` (no colon is present separating the principal type "+
			"from the principal name)", request.Short(b.Principal))
	}
	return ""
}

// DeleteACLs removes what filters select when the quorum agrees on them, and lists it.
func (k *Cluster) DeleteACLs(rq *request.Request, req *kmsg.DeleteACLsRequest) {
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	var cmd raftmeta.DeleteACLs
	var results []*kmsg.DeleteACLsResponseResult // of cmd's filters
	for i := range req.Filters {
		f, it := k.aclFilter(&req.Filters[i])
		if len(req.Filters) > raftmeta.MaxACLChanges {
			it = tooManyACLs
		}
		r := &resp.Results[i]
		if r.ErrorCode, r.ErrorMessage = errorOf(it); it.Code == protocol.None {
			cmd.Filters, results = append(cmd.Filters, f), append(results, r)
		}
	}
	if len(results) == 0 {
		rq.Answer(resp)
		return
	}
	k.core.Propose(cmd, func(o raftmeta.Outcome, err error) {
		for i, r := range results {
			if err != nil {
				r.ErrorCode, r.ErrorMessage = errorOf(undecided(err))
			} else if r.ErrorCode, r.ErrorMessage = errorOf(o.Items[i]); r.ErrorCode == 0 {
				r.MatchingACLs = removedACLs(o.Removed[i])
			}
		}
		rq.Answer(resp)
	})
}

func removedACLs(list []acl.Binding) (rows []kmsg.DeleteACLsResponseResultMatchingACL) {
	for _, b := range list {
		rows = append(rows, kmsg.DeleteACLsResponseResultMatchingACL{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind), Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return rows
}

func (k *Cluster) aclFilter(w *kmsg.DeleteACLsRequestFilter) (f acl.Filter, it raftmeta.Item) {
	text := func(s *string) (value string, open bool) {
		if s == nil {
			return "", true
		}
		return *s, false
	}
	f.Type, f.Kind = acl.ResourceType(w.ResourceType), acl.PatternType(w.ResourcePatternType)
	f.Operation, f.Permission = acl.Operation(w.Operation), acl.Permission(w.PermissionType)
	f.Name, f.AnyName = text(w.ResourceName)
	f.Principal, f.AnyPrincipal = text(w.Principal)
	f.Host, f.AnyHost = text(w.Host)
	switch {
	case !k.Authorizes:
		it = noAuthorizer
	case !f.Known():
		it = raftmeta.Item{Code: protocol.InvalidRequest, Message: "No element of a filter may be UNKNOWN."}
	}
	return f, it
}

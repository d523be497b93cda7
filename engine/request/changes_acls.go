package request

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func aboutACL(a kmsg.CreateACLsRequestCreation) []any {
	return []any{strings.ToLower(a.ResourceType.String()), Short(a.ResourceName),
		"pattern", a.ResourcePatternType.String(), "permission", a.PermissionType.String(),
		"operation", a.Operation.String(), "for", Short(a.Principal), "from", Short(a.Host)}
}

func (rq *Request) tellACLsCreated(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i, r := range resp.Results {
		rq.tell(outcome{"ACL created", "ACL not created", r.ErrorCode, r.ErrorMessage, aboutACL(req.Creations[i])})
	}
}

func (rq *Request) tellACLsDeleted(resp *kmsg.DeleteACLsResponse) {
	for _, r := range resp.Results {
		if r.ErrorCode != 0 {
			rq.tell(outcome{refused: "ACLs not deleted", code: r.ErrorCode, message: r.ErrorMessage})
		}
		for _, a := range r.MatchingACLs {
			rq.tell(outcome{done: "ACL deleted", about: aboutACL(kmsg.CreateACLsRequestCreation{
				ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.ResourcePatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
			})})
		}
	}
}

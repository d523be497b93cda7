package admin

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/protocol"
)

// DelegationTokens answers the four APIs of KIP-48 as Kafka does without delegation.token.secret.key.
func (*Cluster) DelegationTokens(rq *request.Request, req kmsg.Request) {
	code, time := int16(protocol.DelegationTokenAuthDisabled), int64(0)
	anonymous := rq.Principal == conn.Anonymous
	if anonymous {
		code, time = int16(protocol.DelegationTokenRequestNotAllowed), -1
	}
	switch req := req.(type) {
	case *kmsg.CreateDelegationTokenRequest:
		for _, r := range req.Renewers {
			if r.PrincipalType != "User" && !anonymous {
				code, time = int16(protocol.InvalidPrincipalType), -1
			}
		}
		kind, name, _ := strings.Cut(rq.Principal, ":")
		resp := &kmsg.CreateDelegationTokenResponse{ErrorCode: code, PrincipalType: kind, PrincipalName: name,
			TokenRequesterPrincipalType: kind, TokenRequesterPrincipalName: name,
			IssueTimestamp: time, ExpiryTimestamp: time, MaxTimestamp: time}
		if req.OwnerPrincipalType != nil && req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
			resp.PrincipalType, resp.PrincipalName = *req.OwnerPrincipalType, *req.OwnerPrincipalName
		}
		rq.Answer(resp)
	case *kmsg.RenewDelegationTokenRequest:
		rq.Answer(&kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: time})
	case *kmsg.ExpireDelegationTokenRequest:
		rq.Answer(&kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: time})
	default:
		rq.Answer(&kmsg.DescribeDelegationTokenResponse{ErrorCode: code})
	}
}

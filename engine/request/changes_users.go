package request

import "github.com/twmb/franz-go/pkg/kmsg"

func (rq *Request) tellUsers(resp *kmsg.AlterUserSCRAMCredentialsResponse) {
	req := rq.Message.(*kmsg.AlterUserSCRAMCredentialsRequest)
	type change struct{ verb, mechanism string }
	changes, names := make(map[string]change), map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}
	for _, d := range req.Deletions {
		changes[d.Name] = change{"deleted", names[d.Mechanism]}
	}
	for _, u := range req.Upsertions {
		changes[u.Name] = change{"set", names[u.Mechanism]}
	}
	for _, r := range resp.Results {
		c := changes[r.User]
		rq.tell(outcome{"credential " + c.verb, "credential not " + c.verb, r.ErrorCode, r.ErrorMessage,
			[]any{"user", Short(r.User), "mechanism", c.mechanism}})
	}
}

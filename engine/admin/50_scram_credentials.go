package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/engine/sasl/scram"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
)

// DescribeUsers tells the mechanisms and iterations of users' credentials; no names means all (KIP-554).
func (k *Cluster) DescribeUsers(rq *request.Request, req *kmsg.DescribeUserSCRAMCredentialsRequest) {
	type user = kmsg.DescribeUserSCRAMCredentialsRequestUser
	all, asked := k.core.Image().Credentials(), req.Users
	rq.AnswerFrom(max(len(asked), all.Len()), func() kmsg.Response {
		if len(asked) == 0 {
			for _, c := range all.List() {
				asked = append(asked, user{Name: c.Name})
			}
		}
		resp := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorMessage: new("")}
		for u, again := range once(asked, func(u *user) string { return u.Name }) {
			resp.Results = append(resp.Results, describeUser(all, u.Name, again && len(req.Users) > 0))
		}
		return resp
	})
}

func describeUser(all *raftmeta.Credentials, name string, twice bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	r := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name, ErrorMessage: new("")}
	if twice {
		r.ErrorCode, r.ErrorMessage = int16(protocol.DuplicateResource),
			new("Cannot describe SCRAM credentials for the same user twice in a single request: "+name)
		return r
	}
	for _, m := range scram.Mechanisms {
		if c, has := all.Get(name, m); has {
			r.CredentialInfos = append(r.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
				Mechanism: int8(m), Iterations: c.Iterations})
		}
	}
	if r.CredentialInfos == nil {
		r.ErrorCode, r.ErrorMessage = int16(protocol.ResourceNotFound),
			new("Attempt to describe a user credential that does not exist: "+name)
	}
	return r
}

// AlterUsers deletes and sets credentials, one for each user at most. Only keys that were derived from a salted
// password are proposed: who reads the metadata log cannot log in by that alone.
func (k *Cluster) AlterUsers(rq *request.Request, req *kmsg.AlterUserSCRAMCredentialsRequest) {
	all, resp := k.core.Image().Credentials(), new(kmsg.AlterUserSCRAMCredentialsResponse)
	result := func(user string, it raftmeta.Item) {
		code, message := errorOf(it)
		resp.Results = append(resp.Results,
			kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: message})
	}
	k.core.Work(func() any { return planUsers(all, req, result) }, func(v any) {
		cmd := v.(raftmeta.AlterScram)
		_, _ = k.Chance.Read(cmd.Decoy[:]) // never fails
		k.decide(cmd, len(cmd.Drop)+len(cmd.Put), false, func(_ *raftmeta.Image, i int, it raftmeta.Item) {
			if i < len(cmd.Drop) {
				result(cmd.Drop[i].Name, it)
			} else {
				result(cmd.Put[i-len(cmd.Drop)].Name, it)
			}
		}, func() { rq.Answer(resp) })
	})
}

// userChange is a deletion, or with put an upsertion.
type userChange struct {
	raftmeta.ScramUser
	put *kmsg.AlterUserSCRAMCredentialsRequestUpsertion
}

func planUsers(all *raftmeta.Credentials, req *kmsg.AlterUserSCRAMCredentialsRequest,
	refuse func(user string, it raftmeta.Item)) (cmd raftmeta.AlterScram) {
	var changes []userChange
	add := func(name string, mechanism int8, put *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
		u := raftmeta.ScramUser{Name: name, Mechanism: raftmeta.ScramMechanism(mechanism)}
		changes = append(changes, userChange{u, put})
	}
	for _, d := range req.Deletions {
		add(d.Name, d.Mechanism, nil)
	}
	for i, u := range req.Upsertions {
		add(u.Name, u.Mechanism, &req.Upsertions[i])
	}
	for c, again := range once(changes, func(c *userChange) string { return c.Name }) {
		_, has := all.Get(c.Name, c.Mechanism)
		switch it := c.fault(); {
		case it.Code != protocol.None:
			refuse(c.Name, it)
		case again && c.put == nil && !has: // Kafka tells the first fault
			refuse(c.Name, raftmeta.Item{Code: protocol.ResourceNotFound,
				Message: "Attempt to delete a user credential that does not exist"})
		case again:
			refuse(c.Name, raftmeta.Item{Code: protocol.DuplicateResource,
				Message: "A user credential cannot be altered twice in the same request"})
		case c.put == nil:
			cmd.Drop = append(cmd.Drop, c.ScramUser)
		default:
			cmd.Put = append(cmd.Put,
				scram.FromSalted(c.ScramUser, string(c.put.SaltedPassword), string(c.put.Salt), c.put.Iterations))
		}
	}
	return cmd
}

func (c *userChange) fault() raftmeta.Item {
	unacceptable := func(why string) raftmeta.Item {
		return raftmeta.Item{Code: protocol.UnacceptableCredential, Message: why}
	}
	switch {
	case c.Name == "":
		return unacceptable("Username must not be empty")
	case !slices.Contains(scram.Mechanisms, c.Mechanism):
		return raftmeta.Item{Code: protocol.UnsupportedSaslMechanism, Message: "Unknown SCRAM mechanism"}
	case c.put == nil:
	case c.put.Iterations < scram.MinIterations:
		return unacceptable("Too few iterations")
	case c.put.Iterations > scram.MaxIterations && !mutant.AnyIterations:
		return unacceptable("Too many iterations")
	case len(c.put.Salt) > scram.MaxSalt:
		return unacceptable("The salt is too long")
	case len(c.put.SaltedPassword) == 0:
		return unacceptable("Password must not be empty")
	}
	return raftmeta.Item{}
}

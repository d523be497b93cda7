package authz

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/audit"
	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// Options are the settings of authorization.
type Options struct {
	On           bool     // else everybody may do everything
	SuperUsers   []string // super.users: principals to whom no ACL applies
	AllowIfNoACL bool     // allow.everyone.if.no.acl.found
}

// Authorizer is that of one core.
type Authorizer struct {
	Options
	AutoCreate bool // auto.create.topics.enable
	Image      func() *raftmeta.Image
	Net        *conn.Set
	Audit      *audit.Log
}

// View is the rights of one connection under one set of ACLs, with the answers that it has given lately. It is the
// same pointer until they change. Without authorization it is nil.
type View struct {
	rights  *acl.Rights
	set     *acl.Set
	session *conn.Session
	audit   *audit.Log

	written *raftmeta.Topic // the last that LacksWrite has allowed
	topics  [16]topicMemo   // by a byte of the id
	txn     memo
	writes  *bool // to any topic
}

// memo is what may be done to the resource of a name.
type memo struct {
	name string
	ops  acl.Operations
}

// topicMemo is memo for a topic: an id has one name for ever, and is quicker to compare.
type topicMemo struct {
	id  protocol.TopicID
	ops acl.Operations
}

// ViewOf is View for a request that has just come, under the image of the turn.
//
//hot:noalloc
func (a *Authorizer) ViewOf(f *conn.Frame, image *raftmeta.Image) *View {
	if !a.On {
		return nil
	}
	if v, _ := f.Conn.View.(*View); v != nil && v.session == f.Session && v.set == image.ACLs() {
		return v
	}
	return a.view(f.Conn, f.Session)
}

// View is that of a session now, kept with the connection of a request while that is there.
//
//hot:noalloc
func (a *Authorizer) View(to conn.Ref, s *conn.Session) *View {
	if !a.On {
		return nil
	}
	return a.view(a.Net.Find(to), s)
}

func (a *Authorizer) view(cn *conn.Conn, s *conn.Session) *View {
	set := a.Image().ACLs()
	if cn != nil {
		v, _ := cn.View.(*View)
		if v != nil && (v.set == set || mutant.StaleView) && v.session.Principal == s.Principal {
			return v
		}
	}
	v := &View{set: set, session: s, audit: a.Audit}
	if !s.Internal && !slices.Contains(a.SuperUsers, s.Principal) {
		v.rights = set.RightsOf(s.Principal, s.Host, a.AllowIfNoACL)
	}
	if cn != nil {
		cn.View = v
	}
	return v
}

// Admit applies the rule of a request's API. False: that was the end of the request.
func (a *Authorizer) Admit(rq *request.Request) bool {
	if !a.On {
		return true
	}
	cn, rule := rq.Conn(), rules[rq.Key].apply
	if rule == nil { // I1
		if cn != nil {
			a.Net.HangUp(cn)
		}
		return false
	}
	v := a.view(cn, rq.Session)
	if rq.Rights = v.rights; v.rights == nil {
		return true
	}
	resp := rule(check{v, rq, a.Image(), a.AutoCreate})
	if resp != nil {
		rq.Deny(resp)
	}
	return resp == nil
}

// Share says why a member of a share group may not read a topic at this moment, or None.
func (a *Authorizer) Share(rq *request.Request, group string, id protocol.TopicID) protocol.Code {
	if !a.On {
		return protocol.None
	}
	switch v, t := a.view(rq.Conn(), rq.Session), a.Image().TopicByID(id); {
	case v.Lacks(rq.Key, acl.Read, acl.Group, group):
		return protocol.GroupAuthorizationFailed
	case t == nil:
		return protocol.UnknownTopicId
	case v.LacksTopic(rq.Key, acl.Read, t):
		return protocol.TopicAuthorizationFailed
	}
	return protocol.None
}

// Lacks says whether a right is missing, and then audits that.
func (v *View) Lacks(api protocol.Key, op acl.Operation, t acl.ResourceType, name string) bool {
	if v.rights.Allow(op, t, name) {
		return false
	}
	v.Denied(api, op, t, name)
	return true
}

// LacksTopic is Lacks for a topic that exists.
//
//hot:noalloc
func (v *View) LacksTopic(api protocol.Key, op acl.Operation, t *raftmeta.Topic) bool {
	m := &v.topics[int(t.ID[len(t.ID)-1])%len(v.topics)]
	if m.id != t.ID {
		*m = topicMemo{t.ID, v.rights.On(acl.Topic, t.Name)}
	}
	return !m.ops.Has(op) && v.Lacks(api, op, acl.Topic, t.Name)
}

// LacksWrite is LacksTopic for a Produce.
//
//hot:noalloc
func (v *View) LacksWrite(t *raftmeta.Topic) bool {
	if v.LacksTopic(protocol.Produce, acl.Write, t) {
		return true
	}
	v.written = t
	return false
}

// Wrote says, without a call, that LacksWrite has just allowed this topic: most producers stay with one.
func (v *View) Wrote(t *raftmeta.Topic) bool { return v.written == t }

// LacksTransaction is Lacks for the transactional id of a Produce. It allocates when that is another than the last.
func (v *View) LacksTransaction(id []byte) bool {
	if v.txn.name != string(id) {
		v.txn.name = string(id)
		v.txn.ops = v.rights.On(acl.TransactionalID, v.txn.name)
	}
	return !v.txn.ops.Has(acl.Write) && v.Lacks(protocol.Produce, acl.Write, acl.TransactionalID, v.txn.name)
}

// Denied audits a refusal.
func (v *View) Denied(api protocol.Key, op acl.Operation, t acl.ResourceType, name string) {
	v.audit.Add(v.session, Denial(api, op, t, name))
}

// Denial is the event of a refusal.
func Denial(api protocol.Key, op acl.Operation, t acl.ResourceType, name string) audit.Event {
	return audit.Event{Kind: audit.Authorization, API: api.String(), Operation: kmsg.ACLOperation(op).String(),
		Resource: kmsg.ACLResourceType(t).String(), Name: name, Why: protocol.Code(codeOf(t)).String()}
}

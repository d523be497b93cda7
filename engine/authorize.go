package engine

import (
	"cmp"

	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/engine/session"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/raftmeta/acl"
)

// The checks of requests that move records. All others are the rules of engine/authz.

// mayNotWrite is about a topic of a Produce; top is nil if there is none. An unknown id has no name to ask about.
func mayNotWrite(v *authz.View, top *topic, name []byte) bool {
	if top != nil {
		return v.LacksWrite(top.meta)
	}
	return len(name) > 0 && v.Lacks(protocol.Produce, acl.Write, acl.Topic, string(name))
}

// fetchClient is who has sent a Fetch.
type fetchClient struct {
	client   *conn.Session
	view     *authz.View // by which its partitions were checked; nil: there is no authorization
	impostor bool        // it has a replica id, and replicas do not come by a client's listener
}

func (c *Core) fetchClientOf(f *conn.Frame, rq *hot.FetchRequest) fetchClient {
	by := fetchClient{client: f.Session, view: c.authz.ViewOf(f, c.topics.image)}
	if by.view != nil && rq.ReplicaID >= 0 {
		by.impostor, rq.ReplicaID = true, -1 // its session must not evict those of others
		by.view.Denied(protocol.Fetch, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	return by
}

// mayNotRead is about a partition of the session; top is its topic, if that is at hand.
func (f *fetchClient) mayNotRead(top *topic, p *session.Partition) bool {
	switch {
	case f.impostor:
		return !mutant.ReplicaFetch
	case top != nil:
		return f.view.LacksTopic(protocol.Fetch, acl.Read, top.meta)
	}
	name := cmp.Or(p.Topic, p.Resolved)
	return name != "" && f.view.Lacks(protocol.Fetch, acl.Read, acl.Topic, name)
}

// revoked refuses the partitions to which the client has lost the right while it waited, and says whether there are
// any. What was read of them goes back with the rest.
func (t *fetchTask) revoked(c *Core) (some bool) {
	now := c.authz.View(t.to, t.by.client)
	if now == t.by.view || mutant.ParkedFetchDelivers {
		return false
	}
	t.by.view = now
	for i := range t.items {
		if it := &t.items[i]; it.read >= 0 && t.by.mayNotRead(nil, it.part) {
			it.read, it.code, some = -1, protocol.TopicAuthorizationFailed, true
		}
	}
	return some
}

// denied refuses a partition that the member may not read at this moment, with whatever was read of it: the locks of
// those records run out.
func (t *shareFetch) denied(c *Core, tp protocol.TopicPartition) bool {
	code := c.authz.Share(t.rq, t.session.Group, tp.Topic)
	if code == protocol.None {
		return false
	}
	if code == protocol.GroupAuthorizationFailed {
		t.code, t.found = code, true
	}
	row := t.rows.row(tp)
	row.ErrorCode, row.ErrorMessage, row.AcquiredRecords = int16(code), errorText(code), nil
	row.letGo(c)
	return true
}

package authz

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// The codes of refusals, as answers have them.
const (
	topicDenied   = int16(protocol.TopicAuthorizationFailed)
	groupDenied   = int16(protocol.GroupAuthorizationFailed)
	clusterDenied = int16(protocol.ClusterAuthorizationFailed)
	txnDenied     = int16(protocol.TransactionalIdAuthorizationFailed)
)

func codeOf(t acl.ResourceType) int16 {
	switch t {
	case acl.Topic:
		return topicDenied
	case acl.Group:
		return groupDenied
	case acl.TransactionalID:
		return txnDenied
	}
	return clusterDenied
}

// words are Kafka's for a code.
func words(code int16) *string { return new(protocol.Code(code).Message()) }

// check is one request before its rule.
type check struct {
	*View
	rq         *request.Request
	img        *raftmeta.Image
	autoCreate bool
}

func (c check) lacks(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.Lacks(c.rq.Key, op, t, name)
}

func (c check) lacksCluster(op acl.Operation) bool { return c.lacks(op, acl.Cluster, acl.ClusterName) }

// hasCluster is for a right that only spares others: its absence is no refusal.
func (c check) hasCluster(op acl.Operation) bool {
	return c.rights.Allow(op, acl.Cluster, acl.ClusterName)
}

// hides says whether one of some topics may not be described.
func (c check) hides(topics ...string) bool {
	return slices.ContainsFunc(topics, func(t string) bool { return c.lacks(acl.Describe, acl.Topic, t) })
}

// lacksNamed is for a topic that newer versions name by id. An unknown id goes no further either: the core of the
// coordinator may know it already.
func (c check) lacksNamed(op acl.Operation, name string, id protocol.TopicID) bool {
	if id.IsZero() {
		return c.lacks(op, acl.Topic, name)
	}
	t := c.img.TopicByID(id)
	return t == nil || c.LacksTopic(c.rq.Key, op, t)
}

// codeOfNamed is why lacksNamed has said yes.
func (c check) codeOfNamed(id protocol.TopicID) int16 {
	if !id.IsZero() && c.img.TopicByID(id) == nil {
		return int16(protocol.UnknownTopicId)
	}
	return topicDenied
}

// narrow leaves of an authorized-operations field what the client may do. A negative one was not asked for.
func (c check) narrow(field *int32, t acl.ResourceType, name string) {
	switch ops := c.rights.On(t, name); {
	case *field < 0:
	case t == acl.Cluster && !ops.Has(acl.Describe):
		*field = 0
	default:
		*field &= int32(ops)
	}
}

// need refuses the request as a whole without a right; with it, it is nil.
func (c check) need(op acl.Operation, t acl.ResourceType, name string) kmsg.Response {
	if c.lacks(op, t, name) {
		return c.refusal(codeOf(t))
	}
	return nil
}

// refusal is an answer that has nothing but its code.
func (c check) refusal(code int16) kmsg.Response {
	resp := c.rq.Message.ResponseKind()
	reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").SetInt(int64(code))
	return resp
}

// worded adds the words for its code to a refusal, if there is one.
func worded(resp kmsg.Response) kmsg.Response {
	if resp != nil {
		v := reflect.ValueOf(resp).Elem()
		v.FieldByName("ErrorMessage").Set(reflect.ValueOf(words(int16(v.FieldByName("ErrorCode").Int()))))
	}
	return resp
}

// rest has the handler see to the n items that are left of a request. Without any it is not asked: to some an
// empty list means all, and others would create a group for it.
func (c check) rest(n int) kmsg.Response {
	if n > 0 {
		return nil
	}
	return c.rq.Message.ResponseKind()
}

// amend has the answer changed before it leaves, and lets the request go on. Where the handler uses AnswerFrom, that
// may happen off the core: change must not audit then.
func amend[R kmsg.Response](c check, change func(resp R)) kmsg.Response {
	c.rq.Amend = func(resp kmsg.Response) { change(resp.(R)) }
	return nil
}

// strike takes the denied items out of a list and returns them. A list that was not null does not become so.
func strike[T any](list *[]T, denied func(i int) bool) (struck []T) {
	all, kept := *list, 0
	for i := range all {
		if denied(i) {
			struck = append(struck, all[i])
		} else {
			all[kept] = all[i]
			kept++
		}
	}
	clear(all[kept:]) // the memory of commits is used again, and no two items may share theirs
	*list = all[:kept]
	return struck
}

func add[T any, P request.Item[T]](list *[]T) P { return request.Add[T, P](list) }

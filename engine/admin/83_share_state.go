package admin

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
)

// RefuseShareState answers what Kafka's brokers send to share coordinators, APIs 83 to 87, as Kafka answers whoever
// is no broker. Ours call each other over the peer port, so nobody on a listener is one.
func (*Cluster) RefuseShareState(rq *request.Request, req kmsg.Request) {
	resp := req.ResponseKind()
	code, message := errorOf(itemOf(protocol.ClusterAuthorizationFailed))
	// All five have lists of the same shape, and of types of their own.
	mirror := func(asked, told reflect.Value, list, key string, each func(asked, told reflect.Value)) {
		asked, told = asked.FieldByName(list), told.FieldByName(list)
		told.Set(reflect.MakeSlice(told.Type(), asked.Len(), asked.Len()))
		for i := range asked.Len() {
			told.Index(i).FieldByName(key).Set(asked.Index(i).FieldByName(key))
			each(asked.Index(i), told.Index(i))
		}
	}
	rq.AnswerFrom(request.Many, func() kmsg.Response {
		asked, told := reflect.ValueOf(req).Elem(), reflect.ValueOf(resp).Elem()
		mirror(asked, told, "Topics", "TopicID", func(a, t reflect.Value) {
			mirror(a, t, "Partitions", "Partition", func(_, row reflect.Value) {
				row.FieldByName("ErrorCode").SetInt(int64(code))
				row.FieldByName("ErrorMessage").Set(reflect.ValueOf(message))
			})
		})
		return resp
	})
}

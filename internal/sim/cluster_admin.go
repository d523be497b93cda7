package sim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
)

// administer is an operator who takes a topic through its life, again and again, and sends each step to any broker.
// However that one lags, it does not refuse what follows from the step before. After a step that may yet be carried
// out the operator goes on with another topic.
func (c *clusterRun) administer() {
	topic, step := 0, 0
	c.repeat(40*time.Millisecond, func(k *clusterClient, done func()) {
		if c.healing {
			done()
			return
		}
		k.longer = clusterSession
		n, req := anyOf(c, c.nodes), stepInLife(fmt.Sprint("passing-", topic), step)
		k.ask(n, req, func(r kmsg.Response) {
			switch code := firstError(r); code {
			case protocol.None:
				c.w.Tally[Administered]++
				step++
			case protocol.InvalidReplicationFactor: // too many brokers are away
			case protocol.RequestTimedOut:
				topic, step = topic+1, 0
			default:
				c.check(false, "node %d refuses %v of passing-%d: %v", n.id, protocol.Key(req.Key()), topic, code)
			}
			done()
		})
	})
}

func stepInLife(topic string, step int) kmsg.Request {
	switch step % 4 {
	case 0:
		return &kmsg.CreateTopicsRequest{Version: 7,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 2}}}
	case 1:
		edits := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("5")}}
		return &kmsg.IncrementalAlterConfigsRequest{Version: 1,
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: edits}}}
	case 2:
		return &kmsg.CreatePartitionsRequest{Version: 3,
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 2}}}
	}
	return &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}}
}

func firstError(resp kmsg.Response) protocol.Code {
	if resp == nil {
		return protocol.RequestTimedOut
	}
	return cmp.Or(request.Errors(resp)...)
}

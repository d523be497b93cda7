package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's brokers pass changes on to the controller, so clients send each to any of them, without a pause.
func TestChangesFollowEachOtherAtAnyBroker(t *testing.T) {
	c := planTrio(t).start()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr))
	must(t, err)
	defer cl.Close()
	asked := 0
	ask := func(req kmsg.Request) kmsg.Response {
		asked++
		resp, err := cl.SeedBrokers()[asked%3].Request(t.Context(), req)
		must(t, err)
		return resp
	}
	for i := range 60 {
		name := fmt.Sprint("t", i/2)
		made := ask(&kmsg.CreateTopicsRequest{TimeoutMillis: 10_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}},
		}).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
		altered := ask(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("5")}}}},
		}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
		widened := ask(&kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000,
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 2}},
		}).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode
		deleted := ask(&kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000,
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
		if codes := [4]int16{made, altered, widened, deleted}; codes != [4]int16{} {
			t.Errorf("round %d: the codes of create, alter, widen and delete are %v", i, codes)
		}
	}
}

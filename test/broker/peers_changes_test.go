package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/test/wire"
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

// What a broker knows without a majority may be old: that a topic is not there, that no reassignment is under way.
func TestBrokerAloneJudgesNoChange(t *testing.T) {
	c := planTrio(t).start()
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	send := func(req kmsg.Request) (answer func() kmsg.Response) {
		conn, err := wire.Dial(c.Nodes[0].Addr, time.Minute)
		must(t, err)
		must(t, conn.Send(req))
		version := req.GetVersion()
		return func() kmsg.Response {
			defer conn.Close()
			req.SetVersion(version) // it was sent in another one since
			resp, err := conn.Take()
			must(t, err)
			return resp
		}
	}
	level := send(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: new("WARN")}}}},
	})().(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	if level.ErrorCode != 0 {
		t.Errorf("the log level needs no controller: %+v", level)
	}
	passedOn := []protocol.Key{protocol.CreateTopics, protocol.DeleteTopics, protocol.CreatePartitions,
		protocol.AlterConfigs, protocol.IncrementalAlterConfigs, protocol.CreateAcls, protocol.DeleteAcls,
		protocol.AlterUserScramCredentials, protocol.AlterClientQuotas, protocol.ElectLeaders, protocol.UpdateFeatures,
		protocol.AlterPartitionReassignments, protocol.ListPartitionReassignments}
	asked := map[string]func() kmsg.Response{"UnregisterBroker": send(&kmsg.UnregisterBrokerRequest{BrokerID: 9})}
	for path, req := range wire.Stretched(1, func(int) string { return "absent" }) {
		if slices.Contains(passedOn, protocol.Key(req.Key())) {
			asked[fmt.Sprint(path, " v", req.GetVersion())] = send(req)
		}
	}
	for what, answer := range asked {
		text := fmt.Sprintf("%+v", answer())
		if !strings.Contains(text, fmt.Sprintf("ErrorCode:%d ", protocol.RequestTimedOut)) {
			t.Errorf("%s: %s", what, text)
		}
	}
}

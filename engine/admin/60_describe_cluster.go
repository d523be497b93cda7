package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/raftmeta"
)

// Endpoint types of DescribeCluster (KIP-919).
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

// DescribeCluster names the cluster and its brokers.
func (k *Cluster) DescribeCluster(rq *request.Request, req *kmsg.DescribeClusterRequest) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType = endpointBrokers
	resp.ControllerID, resp.ClusterAuthorizedOperations = -1, noOperations
	if rq.Version >= 1 && req.EndpointType != endpointBrokers {
		code := protocol.UnsupportedEndpointType
		text := fmt.Sprintf("Unsupported endpoint type %d", req.EndpointType)
		if req.EndpointType == endpointControllers {
			code = protocol.MismatchedEndpointType
			text = "The request was sent to an endpoint of type BROKER, but we wanted an " +
				"endpoint of type CONTROLLER"
		}
		resp.ErrorCode, resp.ErrorMessage = int16(code), &text
		rq.Answer(resp)
		return
	}
	img := k.core.Image()
	resp.ClusterID, resp.ControllerID = img.ClusterID(), k.core.Controller()
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	for _, n := range k.nodes(rq, req.IncludeFencedBrokers) {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = n.ID, n.Host, n.Port, Nullable(n.Rack), img.Broker(n.ID).Fenced
		resp.Brokers = append(resp.Brokers, b)
	}
	rq.Answer(resp)
}

// nodes lists the registered brokers that have the client's listener, or only those that it is to use. The one that is
// named as controller is among them: some clients do not get over an empty list.
func (k *Cluster) nodes(rq *request.Request, fenced bool) (list []hot.Endpoint) {
	img := k.core.Image()
	for _, b := range img.Brokers() {
		// Who is about to go is not for new clients: not all of them try another one.
		useful := b.Active() || b.ID == k.core.Controller() || !b.Fenced && leads(img, b.ID)
		if e, ok := k.Endpoint(rq.Session, b.ID); ok && (fenced || useful) {
			list = append(list, e)
		}
	}
	return list
}

func leads(img *raftmeta.Image, node protocol.NodeID) bool {
	for _, t := range img.Topics() {
		for i := range t.Partitions {
			if t.Partitions[i].Leader == node {
				return true
			}
		}
	}
	return false
}

package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/engine/share/state"
	"millrace/protocol"
	"millrace/protocol/hot"
)

// Kinds of coordinators (FindCoordinator.key_type).
const (
	coordinatorGroup       = 0
	coordinatorTransaction = 1
	coordinatorShare       = 2 // of a partition for a share group: GROUP:TOPIC-ID:PARTITION
)

// findsShares is the first version of FindCoordinator that knows coordinatorShare (KIP-932).
const findsShares = 6

// coordinatorFor serves a kind, nil: there is none.
func (c *Core) coordinatorFor(kind int8) *coordinator {
	switch kind {
	case coordinatorGroup:
		return &c.groups.coordinator
	case coordinatorTransaction:
		return &c.txns.coordinator
	case coordinatorShare:
		return &c.shares.coordinator
	}
	return nil
}

// findCoordinator names the coordinator of groups or of transactional ids.
func (c *Core) findCoordinator(rq *request.Request, req *kmsg.FindCoordinatorRequest) {
	co := c.coordinatorFor(req.CoordinatorType)
	bad := func(key string) bool {
		_, ok := state.ParseKey(key)
		return !ok
	}
	shared := req.CoordinatorType == coordinatorShare
	if co == nil || shared && (rq.Version < findsShares || slices.ContainsFunc(req.CoordinatorKeys, bad)) {
		rq.Answer(c.coordinators(rq, req, protocol.InvalidRequest))
		return
	}
	co.ensureTopic(c, func(c *Core) { rq.Answer(c.coordinators(rq, req, protocol.None)) })
}

func (c *Core) coordinators(rq *request.Request, req *kmsg.FindCoordinatorRequest, code protocol.Code) kmsg.Response {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	keys := req.CoordinatorKeys
	if rq.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	for _, key := range keys {
		co, code, text := kmsg.NewFindCoordinatorResponseCoordinator(), code, ""
		at := hot.Endpoint{ID: -1, Port: -1}
		if code == protocol.None {
			code = protocol.CoordinatorNotAvailable
			if p := c.topics.image.Partition(c.coordinatorFor(req.CoordinatorType).partitionOf(c, key)); p != nil {
				if leader, ok := c.admin.Endpoint(rq.Session, p.Leader); ok {
					at, code = leader, protocol.None
				}
			}
		}
		switch {
		case code != protocol.None:
			text = code.Message()
		case rq.Version < 4:
			text = "NONE" // as Kafka says it; later versions say nothing
		}
		co.Key, co.NodeID, co.Host, co.Port = key, at.ID, at.Host, at.Port
		co.ErrorCode, co.ErrorMessage = int16(code), &text
		resp.Coordinators = append(resp.Coordinators, co)
	}
	if rq.Version < 4 {
		co := resp.Coordinators[0]
		resp.NodeID, resp.Host, resp.Port = co.NodeID, co.Host, co.Port
		resp.ErrorCode, resp.ErrorMessage = co.ErrorCode, co.ErrorMessage
		resp.Coordinators = nil
	}
	return resp
}

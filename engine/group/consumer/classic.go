package consumer

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// Members that use the classic protocol are in a consumer group while it is rolled from one protocol
// to the other. Their generation is the member epoch. Nobody waits for others: JoinGroup and
// SyncGroup are answered at once, and a heartbeat says when to join again.

// ProtocolType is that of consumers in the classic protocol.
const ProtocolType = "consumer"

// joinNeedsID is the first version of JoinGroup in which a member without an id is given one first.
const joinNeedsID = 4

// JoinClassic serves a JoinGroup. Its code may be MEMBER_ID_REQUIRED, with an id.
func (t *Turn) JoinClassic(c Client, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	resp := r.ResponseKind().(*kmsg.JoinGroupResponse)
	refuse := func(id string, code protocol.Code) *kmsg.JoinGroupResponse {
		resp.MemberID, resp.ErrorCode = id, int16(code)
		return resp
	}
	g, id := t.g, strings.Clone(r.MemberID)
	if t.full(id, r.InstanceID) {
		return refuse("", protocol.GroupMaxSizeReached)
	}
	if r.ProtocolType != ProtocolType || !g.supports(r.Protocols) {
		return refuse("", protocol.InconsistentGroupProtocol)
	}
	isNew := id == ""
	if isNew {
		id = t.MemberID()
	}
	if isNew && r.InstanceID == nil && r.Version >= joinNeedsID {
		return refuse(id, protocol.MemberIdRequired)
	}
	metadata, ok := protocol.Subscription(r.Protocols[0].Metadata)
	if !ok {
		return refuse("", protocol.InconsistentGroupProtocol)
	}
	if r.InstanceID != nil {
		old := g.static[*r.InstanceID]
		switch {
		case isNew:
			t.replace(old, id, true)
		case old == nil:
			return refuse(id, protocol.UnknownMemberId)
		case old.ID != id:
			return refuse(id, protocol.FencedInstanceId)
		}
	}
	t.beat(c, id, wantedClassic(g.Member(id), c, r, &metadata), t.ownedClassic(&metadata))
	resp.MemberID, resp.Generation = id, g.members[id].Current.Epoch
	resp.ProtocolType = new(ProtocolType)
	resp.Protocol = new(g.members[id].Info.Classic.Protocols[0].Name)
	return resp
}

// supports says whether a member with these protocols leaves the classic ones one in common.
func (g *Group) supports(protocols []kmsg.JoinGroupRequestProtocol) bool {
	if g.classics == 0 {
		return len(protocols) > 0
	}
	for i := range protocols {
		n := 0
		for _, m := range g.members {
			if m.Info == nil || m.Info.Classic == nil {
				continue
			}
			if _, ok := m.Info.Classic.Metadata(protocols[i].Name); ok {
				n++
			}
		}
		if n == g.classics {
			return true
		}
	}
	return false
}

// GrowthClassic is Growth for a JoinGroup.
func (g *Group) GrowthClassic(c Client, r *kmsg.JoinGroupRequest) int {
	if len(r.Protocols) == 0 {
		return 0
	}
	metadata, _ := protocol.Subscription(r.Protocols[0].Metadata)
	m := g.sender(r.MemberID, r.InstanceID)
	return growth(m, r.MemberID, wantedClassic(m, c, r, &metadata))
}

func wantedClassic(m *Member, c Client, r *kmsg.JoinGroupRequest,
	metadata *kmsg.ConsumerMemberMetadata) *record.Member {
	v := record.Member{RebalanceTimeout: r.SessionTimeoutMillis}
	if m != nil {
		v = *m.Info
	}
	v.ClientID, v.ClientHost, v.Regex = c.ID, c.Host, ""
	update(&v.Instance, r.InstanceID)
	update(&v.Rack, metadata.Rack)
	if r.Version > 0 && r.RebalanceTimeoutMillis >= 0 {
		v.RebalanceTimeout = r.RebalanceTimeoutMillis
	}
	v.Topics = topicSet(metadata.Topics)
	v.Classic = &record.Classic{SessionTimeout: r.SessionTimeoutMillis}
	for i := range r.Protocols {
		v.Classic.Protocols = append(v.Classic.Protocols, record.Protocol{
			Name: strings.Clone(r.Protocols[i].Name), Metadata: bytes.Clone(r.Protocols[i].Metadata),
		})
	}
	return &v
}

func sameClassic(a, b *record.Classic) bool {
	if a == nil || b == nil {
		return a == b
	}
	if a.SessionTimeout != b.SessionTimeout || len(a.Protocols) != len(b.Protocols) {
		return false
	}
	for i := range a.Protocols {
		x, y := &a.Protocols[i], &b.Protocols[i]
		if x.Name != y.Name || !bytes.Equal(x.Metadata, y.Metadata) {
			return false
		}
	}
	return true
}

// ownedClassic is what the member says it still has.
func (t *Turn) ownedClassic(metadata *kmsg.ConsumerMemberMetadata) *owned {
	var list []assign.TopicPartitions
	for i := range metadata.OwnedPartitions {
		o := &metadata.OwnedPartitions[i]
		if id, _, ok := t.Topics.ByName(o.Topic); ok {
			list = append(list, assign.TopicPartitions{Topic: id, Partitions: o.Partitions})
		}
	}
	return &owned{assign.Normalize(list)}
}

// ClassicMember finds the sender of a classic request.
func (g *Group) ClassicMember(id string, instance *string) (*Member, protocol.Code) {
	m, code := g.AnyMember(id, instance)
	if code == protocol.None && m.Info.Classic == nil {
		return nil, protocol.UnknownMemberId
	}
	return m, code
}

// AnyMember finds who a LeaveGroup is about: with it administrators remove members of both protocols,
// static ones by their instance alone.
func (g *Group) AnyMember(id string, instance *string) (*Member, protocol.Code) {
	m := g.Member(id)
	if instance != nil {
		static := g.static[*instance]
		switch {
		case static == nil:
			return nil, protocol.UnknownMemberId
		case id != "" && static != m:
			return nil, protocol.FencedInstanceId
		}
		m = static
	}
	if m == nil {
		return nil, protocol.UnknownMemberId
	}
	return m, protocol.None
}

// Behind says whether a classic member is to join again: to follow the group, to say that it gave
// partitions back, or to take those that have become free.
func (g *Group) Behind(m *Member) bool {
	now := m.current()
	switch {
	case now.Epoch < g.TargetEpoch(), now.State == record.Unrevoked:
		return true
	case now.State != record.Unreleased:
		return false
	}
	busy := m.target().Keep(func(id protocol.TopicID, n int32) bool {
		_, mine := now.Assigned.Since(id, n)
		return !mine && g.owners[place{id, n}] > 0
	})
	return len(busy) == 0
}

// Refresh brings the targets up to date, as each heartbeat of the consumer protocol does.
func (t *Turn) Refresh() {
	t.follow(false)
	t.retarget()
}

// SyncClassic serves a SyncGroup.
func (t *Turn) SyncClassic(r *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	resp := r.ResponseKind().(*kmsg.SyncGroupResponse)
	m, code := t.g.ClassicMember(r.MemberID, r.InstanceID)
	if code == protocol.None {
		now := m.current()
		switch {
		case r.Generation != now.Epoch:
			code = protocol.IllegalGeneration
		case now.Epoch < t.g.TargetEpoch() && now.State != record.Unrevoked:
			code = protocol.RebalanceInProgress // whatever it names: two conversions may have taken what it was told
		case r.ProtocolType != nil && *r.ProtocolType != ProtocolType,
			r.Protocol != nil && *r.Protocol != m.Info.Classic.Protocols[0].Name:
			code = protocol.InconsistentGroupProtocol
		}
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	resp.ProtocolType = new(ProtocolType)
	resp.Protocol = new(m.Info.Classic.Protocols[0].Name)
	resp.MemberAssignment = t.Bytes(m, m.current().Assigned.Set())
	return resp
}

// Bytes is an assignment as a classic member reads it.
func (t *Turn) Bytes(m *Member, a assign.Assignment) []byte {
	v := kmsg.NewConsumerMemberAssignment()
	if b := m.Info.Classic.Protocols[0].Metadata; len(b) >= 2 {
		v.Version = min(int16(b[0])<<8|int16(b[1]), 3)
	}
	for i := range a {
		if name, _, ok := t.Topics.ByID(a[i].Topic); ok {
			v.Topics = append(v.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: a[i].Partitions})
		}
	}
	return v.AppendTo(nil)
}

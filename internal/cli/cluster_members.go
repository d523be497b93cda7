package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/cli/balance"
)

// layout is a cluster's brokers, fenced ones too, and what they have.
type layout struct {
	ClusterID string       `json:"cluster_id"`
	Brokers   []*memberRow `json:"brokers"`

	Partitions      int `json:"partitions"`
	Offline         int `json:"offline"`
	UnderReplicated int `json:"under_replicated"`

	parts  []*balance.Partition
	unseen []string // topics that brokers have, and the metadata has not
}

type memberRow struct {
	ID       int32  `json:"id"`
	Address  string `json:"address"`
	Rack     string `json:"rack,omitempty"`
	Fenced   bool   `json:"fenced"`
	Leaders  int    `json:"leaders"`
	Replicas int    `json:"replicas"`
	InSync   int    `json:"in_sync"`
	Bytes    int64  `json:"bytes"`
}

// broker is nil for one that is not registered.
func (l *layout) broker(id int32) *memberRow {
	if i := slices.IndexFunc(l.Brokers, func(b *memberRow) bool { return b.ID == id }); i >= 0 {
		return l.Brokers[i]
	}
	return nil
}

func (a *App) layout(ctx context.Context) (*layout, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	cluster, err := Ask[*kmsg.DescribeClusterResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	m, err := a.metadata(ctx, nil, true)
	if err != nil {
		return nil, err
	}
	l, rows, parts := &layout{ClusterID: cluster.ClusterID}, map[int32]*memberRow{}, map[string]*balance.Partition{}
	row := func(id int32) *memberRow { return cmp.Or(rows[id], new(memberRow)) }
	for _, b := range cluster.Brokers {
		rows[b.NodeID] = &memberRow{ID: b.NodeID, Address: net.JoinHostPort(b.Host, fmt.Sprint(b.Port)),
			Rack: deref(b.Rack), Fenced: b.IsFenced}
		l.Brokers = append(l.Brokers, rows[b.NodeID])
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			part := &balance.Partition{Topic: deref(t.Topic), Index: p.Partition, From: p.Replicas}
			l.parts, parts[fmt.Sprint(part.Topic, "/", part.Index)] = append(l.parts, part), part
			if row(p.Leader).Leaders++; p.Leader < 0 {
				l.Offline++
			}
			if l.Partitions++; len(p.ISR) < len(p.Replicas) {
				l.UnderReplicated++
			}
			for _, id := range p.Replicas {
				if row(id).Replicas++; slices.Contains(p.ISR, id) {
					row(id).InSync++
				}
			}
		}
	}
	shards, err := a.sharded(ctx, kmsg.NewPtrDescribeLogDirsRequest())
	for _, shard := range shards {
		if shard.Err != nil {
			continue // other replicas tell the sizes
		}
		sizes, _ := logDirRows(shard.Meta.NodeID, shard.Resp.(*kmsg.DescribeLogDirsResponse))
		for _, r := range sizes {
			row(r.Broker).Bytes += r.Size
			if p := parts[fmt.Sprint(r.Topic, "/", r.Partition)]; p != nil {
				p.Bytes = max(p.Bytes, r.Size)
			} else {
				l.unseen = append(l.unseen, r.Topic)
			}
		}
	}
	return l, err
}

// seesAll is an error if topics are hidden from the caller: a broker that looks empty may have their only replicas.
func (a *App) seesAll(ctx context.Context, l *layout) error {
	if len(l.unseen) == 0 {
		return nil
	}
	m, err := a.metadata(ctx, slices.Compact(slices.Sorted(slices.Values(l.unseen))), false)
	if err != nil {
		return err
	}
	for _, t := range m.Topics { // others were made or deleted just now
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return Failed("the topic %s is hidden from this user: DESCRIBE on all topics is needed", deref(t.Topic))
		}
	}
	return nil
}

type voterRow struct {
	ID        int32  `json:"id"`
	Directory string `json:"directory"`
	Role      string `json:"role"` // leader, voter or observer
	Lag       int64  `json:"lag"`  // entries; −1: it has not been heard
}

func (a *App) quorum(ctx context.Context) ([]voterRow, *Table, error) {
	t := NewTable("QUORUM", "ID", "DIRECTORY", "ROLE", "LAG")
	resp, err := Ask[*kmsg.DescribeQuorumResponse](ctx, a, describeQuorum())
	if err == nil && resp.ErrorCode != 0 {
		err = Refused("the quorum", resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, t, err
	}
	var rows []voterRow
	p := resp.Topics[0].Partitions[0]
	for i, s := range slices.Concat(p.CurrentVoters, p.Observers) {
		r := voterRow{s.ReplicaID, base64.RawURLEncoding.EncodeToString(s.ReplicaDirectoryID[:]), "voter", -1}
		if i >= len(p.CurrentVoters) {
			r.Role = "observer"
		} else if r.ID == p.LeaderID {
			r.Role = "leader"
		}
		if s.LogEndOffset >= 0 {
			r.Lag = max(p.HighWatermark-s.LogEndOffset, 0)
		}
		rows = append(rows, r)
		t.Row(r.ID, r.Directory, r.Role, r.Lag)
	}
	return rows, t, nil
}

func clusterStatus(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show each broker's state, leaders, replicas and bytes, and the quorum"}
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		l, err := a.layout(ctx)
		if err != nil {
			return err
		}
		sum := NewTable("CLUSTER", "ID", "PARTITIONS", "OFFLINE", "UNDER-REPLICATED")
		sum.Row(l.ClusterID, l.Partitions, l.Offline, l.UnderReplicated)
		t := NewTable("BROKERS", "ID", "ADDRESS", "RACK", "FENCED", "LEADERS", "REPLICAS", "IN-SYNC", "BYTES")
		for _, b := range l.Brokers {
			t.Row(b.ID, b.Address, orDash(b.Rack), b.Fenced, b.Leaders, b.Replicas, b.InSync, b.Bytes)
		}
		voters, quorum, err := a.quorum(ctx) // the rest is worth showing without it
		return cmp.Or(a.Show(struct {
			*layout
			Quorum []voterRow `json:"quorum"`
		}{l, voters}, sum, t, quorum), err)
	})
}

func nodeID(arg string) (int32, error) {
	id, err := strconv.ParseUint(arg, 10, 31)
	if err != nil {
		return 0, Usage("%q is no node id", arg)
	}
	return int32(id), nil
}

// ofNode is a command that asks for one thing about a node, unless one of the checks refuses it.
func ofNode[T kmsg.Response](a *App, use, short string, request func(id int32) kmsg.Request,
	outcome func(T) (int16, *string), checks ...func(ctx context.Context, id int32) error) *cobra.Command {
	return a.Verb(&cobra.Command{Use: use + " NODE", Short: short}, func(ctx context.Context, args []string) error {
		id, err := nodeID(args[0])
		if err != nil {
			return err
		}
		for _, check := range checks {
			if err := check(ctx, id); err != nil {
				return err
			}
		}
		resp, err := Ask[T](ctx, a, request(id))
		if err != nil {
			return err
		}
		code, message := outcome(resp)
		return a.Statuses("NODE", []Status{Coded(args[0], code, message)})
	})
}

func clusterVoters(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "voters", Short: "Show who has a vote on metadata; give or take one"}
	cmd.AddCommand(
		ofNode(a, "add", "Give a broker a vote, or that of the data directory which it has replaced",
			func(id int32) kmsg.Request { return &kmsg.AddRaftVoterRequest{VoterID: id, TimeoutMillis: a.millis()} },
			func(r *kmsg.AddRaftVoterResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage }),
		ofNode(a, "remove", "Take a broker's vote away",
			func(id int32) kmsg.Request { return &kmsg.RemoveRaftVoterRequest{VoterID: id} },
			func(r *kmsg.RemoveRaftVoterResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage }))
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			return Usage("%q: want add, remove, or nothing", args[0])
		}
		rows, t, err := a.quorum(ctx)
		if err != nil {
			return err
		}
		return a.Show(rows, t)
	})
}

func clusterUnregister(a *App) *cobra.Command {
	var force bool
	cmd := ofNode(a, "unregister", "Forget a broker that is drained and stopped",
		func(id int32) kmsg.Request { return &kmsg.UnregisterBrokerRequest{BrokerID: id} },
		func(r *kmsg.UnregisterBrokerResponse) (int16, *string) { return r.ErrorCode, r.ErrorMessage },
		func(ctx context.Context, id int32) error { return a.dispensable(ctx, id, force) })
	cmd.Flags().BoolVar(&force, "force", false, "also if it has replicas or a vote: it is lost for good")
	return cmd
}

// dispensable is an error if the cluster would miss a broker: one that is unregistered ends, and its vote stays.
func (a *App) dispensable(ctx context.Context, id int32, lost bool) error {
	l, err := a.layout(ctx)
	if err != nil {
		return err
	}
	switch b := l.broker(id); {
	case b == nil || len(l.Brokers) == 1: // the broker says why not
		return nil
	case lost && !b.Fenced:
		return Failed("broker %d runs: --force is for one that is lost", id)
	case lost:
		return nil
	case b.Replicas > 0:
		return Failed("broker %d has %d replicas: 'millrace cluster drain %d' moves them, --force gives them up",
			id, b.Replicas, id)
	}
	if err := a.seesAll(ctx, l); err != nil {
		return err
	}
	members, _, err := a.quorum(ctx)
	if slices.ContainsFunc(members, func(r voterRow) bool { return r.ID == id && r.Role != "observer" }) {
		return Failed("broker %d has a vote: 'millrace cluster voters remove %d' takes it", id, id)
	}
	return err
}

func describeQuorum() *kmsg.DescribeQuorumRequest {
	return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
		Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
}

// quorumLost says that no controller answers. Metadata cannot tell: it always names one, and without a controller
// nobody is fenced. The brokers that were given are asked, and pass it on: what others advertise may be out of reach.
// False, too, for who may not ask, and of a Kafka with ZooKeeper.
func (a *App) quorumLost(ctx context.Context) bool {
	cl, err := a.client(ctx)
	if err != nil {
		return true
	}
	for _, b := range cl.SeedBrokers() {
		if resp, err := describeQuorum().RequestWith(ctx, b); err == nil {
			return resp.ErrorCode != 0 && resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code
		} else if strings.Contains(err.Error(), "broker is too old") { // franz-go has no such error to compare with
			return false
		}
	}
	return true
}

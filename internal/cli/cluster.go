package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func clusterCommand(a *App) *cobra.Command {
	return Noun("cluster", "Show brokers, health and disk use; move replicas and votes",
		clusterInfo(a), clusterHealth(a), clusterLogDirs(a), clusterVersions(a), clusterCores(a), clusterMove(a),
		clusterStatus(a), clusterBalance(a), clusterDrain(a), clusterMoves(a), clusterVoters(a), clusterUnregister(a))
}

type brokerRow struct {
	ID         int32  `json:"id"`
	Host       string `json:"host"`
	Port       int32  `json:"port"`
	Rack       string `json:"rack,omitempty"`
	Controller bool   `json:"controller"`
}

func clusterInfo(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "info", Short: "Show the cluster's id and brokers"}
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		m, err := a.metadata(ctx, nil, false)
		if err != nil {
			return err
		}
		type answer struct {
			ClusterID string      `json:"cluster_id"`
			Brokers   []brokerRow `json:"brokers"`
		}
		v := answer{ClusterID: deref(m.ClusterID), Brokers: []brokerRow{}}
		id := NewTable("CLUSTER", "ID")
		id.Row(v.ClusterID)
		t := NewTable("BROKERS", "ID", "HOST", "PORT", "RACK", "CONTROLLER")
		for _, b := range m.Brokers {
			r := brokerRow{b.NodeID, b.Host, b.Port, deref(b.Rack), b.NodeID == m.ControllerID}
			v.Brokers = append(v.Brokers, r)
			t.Row(r.ID, r.Host, r.Port, orDash(r.Rack), r.Controller)
		}
		return a.Show(v, id, t)
	})
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func clusterHealth(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Say whether every partition has a leader and all its replicas",
		Long: "Say whether the cluster has a controller and every partition a leader that serves it and all its\n" +
			"replicas. Exit code 1 when not.",
	}
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		m, err := a.metadata(ctx, nil, true)
		if err != nil {
			return err
		}
		type answer struct {
			Healthy         bool     `json:"healthy"`
			Controller      int32    `json:"controller"`
			Brokers         int      `json:"brokers"`
			Topics          int      `json:"topics"`
			Partitions      int      `json:"partitions"`
			Leaderless      []string `json:"leaderless"`
			UnderReplicated []string `json:"under_replicated"`
			SetAside        []string `json:"set_aside"`
		}
		v := answer{
			Controller: m.ControllerID, Brokers: len(m.Brokers), Topics: len(m.Topics),
			Leaderless: []string{}, UnderReplicated: []string{},
		}
		for i := range m.Topics {
			t := &m.Topics[i]
			for _, p := range t.Partitions {
				v.Partitions++
				name := fmt.Sprintf("%s/%d", deref(t.Topic), p.Partition)
				if p.Leader < 0 {
					v.Leaderless = append(v.Leaderless, name)
				}
				if len(p.ISR) < len(p.Replicas) {
					v.UnderReplicated = append(v.UnderReplicated, name)
				}
			}
		}
		if a.quorumLost(ctx) {
			v.Controller = -1
		}
		v.SetAside = a.setAside(ctx, m, cmd.ErrOrStderr())
		v.Healthy = v.Controller >= 0 && len(v.Leaderless)+len(v.UnderReplicated)+len(v.SetAside) == 0
		t := NewTable("", "HEALTHY", "CONTROLLER", "BROKERS", "TOPICS", "PARTITIONS", "LEADERLESS", "UNDER-REPLICATED",
			"SET-ASIDE")
		t.Row(v.Healthy, v.Controller, v.Brokers, v.Topics, v.Partitions, len(v.Leaderless), len(v.UnderReplicated),
			len(v.SetAside))
		if err := a.Show(v, t); err != nil {
			return err
		}
		if !v.Healthy {
			return Failed("not healthy: controller %d, leaderless %v, under-replicated %v, set aside %v", v.Controller,
				v.Leaderless, v.UnderReplicated, v.SetAside)
		}
		return nil
	})
}

// leadersWait is how long health waits for leaders: what they advertise may be out of reach.
const leadersWait = 3 * time.Second

// setAside names the partitions whose leaders cannot use their files: the metadata of those looks whole.
func (a *App) setAside(ctx context.Context, m *kmsg.MetadataResponse, warnings io.Writer) []string {
	led := map[int32][]place{}
	for i := range m.Topics {
		for _, p := range m.Topics[i].Partitions {
			led[p.Leader] = append(led[p.Leader], place{deref(m.Topics[i].Topic), p.Partition})
		}
	}
	delete(led, -1)
	aside := []string{}
	cl, err := a.client(ctx)
	if err != nil {
		return aside // nor was a controller found
	}
	ctx, cancel := context.WithTimeout(ctx, leadersWait)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, places := range led {
		wg.Go(func() {
			resp, err := offsetsRequest(byTopic(slices.Values(places)), earliest).RequestWith(ctx, cl.Broker(int(id)))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				fmt.Fprintf(warnings, "broker %d did not say whether it has set partitions aside: %s\n", id, why(err))
				return
			}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == kerr.KafkaStorageError.Code {
						aside = append(aside, fmt.Sprintf("%s/%d", t.Topic, p.Partition))
					}
				}
			}
		})
	}
	wg.Wait()
	slices.Sort(aside)
	return aside
}

type logDirRow struct {
	Broker    int32  `json:"broker"`
	Dir       string `json:"dir"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Size      int64  `json:"size"`
}

func clusterLogDirs(a *App) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{Use: "logdirs", Short: "Show how much disk each partition uses"}
	cmd.Flags().StringSliceVar(&topics, "topics", nil, "only these topics")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		var failed []error
		if len(topics) > 0 {
			found, err := a.topics(ctx, topics)
			if err != nil {
				return err
			}
			req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // none, where nil means all
			for i := range found {
				if err := topicRefused(&found[i]); err != nil {
					failed = append(failed, err)
					continue
				}
				t := kmsg.NewDescribeLogDirsRequestTopic()
				t.Topic = deref(found[i].Topic)
				for _, p := range found[i].Partitions {
					t.Partitions = append(t.Partitions, p.Partition)
				}
				req.Topics = append(req.Topics, t)
			}
		}
		shards, err := a.sharded(ctx, req)
		if err != nil {
			return err
		}
		rows := []logDirRow{}
		for _, shard := range shards {
			if shard.Err != nil {
				failed = append(failed, brokerFailed(shard))
				continue
			}
			got, err := logDirRows(shard.Meta.NodeID, shard.Resp.(*kmsg.DescribeLogDirsResponse))
			rows = append(rows, got...)
			failed = append(failed, err...)
		}
		sort.Slice(rows, func(i, j int) bool {
			x, y := rows[i], rows[j]
			if x.Topic != y.Topic {
				return x.Topic < y.Topic
			}
			return x.Partition < y.Partition || x.Partition == y.Partition && x.Broker < y.Broker
		})
		t := NewTable("", "BROKER", "DIR", "TOPIC", "PARTITION", "SIZE")
		for _, r := range rows {
			t.Row(r.Broker, r.Dir, r.Topic, r.Partition, r.Size)
		}
		if err := a.Show(rows, t); err != nil {
			return err
		}
		if len(failed) > 0 {
			return Failed("%w", errors.Join(failed...))
		}
		return nil
	})
}

func logDirRows(broker int32, resp *kmsg.DescribeLogDirsResponse) (rows []logDirRow, failed []error) {
	if err := Refused(fmt.Sprintf("broker %d", broker), resp.ErrorCode, nil); err != nil {
		failed = append(failed, err)
	}
	for _, d := range resp.Dirs {
		if err := Refused(d.Dir, d.ErrorCode, nil); err != nil {
			failed = append(failed, err)
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				rows = append(rows, logDirRow{broker, d.Dir, t.Topic, p.Partition, p.Size})
			}
		}
	}
	return rows, failed
}

type versionRow struct {
	Key  int16  `json:"key"`
	Name string `json:"name"`
	Min  int16  `json:"min"`
	Max  int16  `json:"max"`
}

func clusterVersions(a *App) *cobra.Command {
	var id int32
	cmd := &cobra.Command{
		Use: "api-versions", Short: "Show which APIs and versions a broker serves",
	}
	cmd.Flags().Int32Var(&id, "broker", -1, "node id (-1: any)")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		broker, err := a.broker(ctx, id)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "millrace-cli", "1"
		got, err := broker.Request(ctx, req)
		if err != nil {
			return Failed("the broker does not answer ApiVersions: %s", why(err))
		}
		resp := got.(*kmsg.ApiVersionsResponse)
		if err := Refused("ApiVersions", resp.ErrorCode, nil); err != nil {
			return err
		}
		rows := []versionRow{}
		t := NewTable("", "KEY", "API", "MIN", "MAX")
		for _, k := range resp.ApiKeys {
			r := versionRow{k.ApiKey, kmsg.NameForKey(k.ApiKey), k.MinVersion, k.MaxVersion}
			rows = append(rows, r)
			t.Row(r.Key, r.Name, r.Min, r.Max)
		}
		return a.Show(rows, t)
	})
}

// broker is the one with this id, the first of --brokers when id is -1.
func (a *App) broker(ctx context.Context, id int32) (*kgo.Broker, error) {
	cl, err := a.client(ctx)
	if err != nil {
		return nil, err
	}
	if id < 0 {
		return cl.SeedBrokers()[0], nil
	}
	m, err := a.metadata(ctx, nil, false)
	if err != nil {
		return nil, err
	}
	for _, b := range m.Brokers {
		if b.NodeID == id {
			return cl.Broker(int(id)), nil
		}
	}
	return nil, Failed("there is no broker %d", id)
}

package status

import (
	"cmp"
	"slices"
	"time"
)

// Overview is the answer of /v1/overview: one broker's present, as rates and percentiles.
type Overview struct {
	Version       string  `json:"version"`
	ClusterID     string  `json:"cluster_id"`
	NodeID        int32   `json:"node_id"`
	UptimeSeconds float64 `json:"uptime_seconds"`
	IO            string  `json:"io"`

	Now     Point      `json:"now"`               // over the last seconds
	History []Point    `json:"history,omitempty"` // with ?history: the last hour, the oldest first
	Cores   []CoreLoad `json:"cores"`

	Journal      Room    `json:"journal"` // bytes that are not checkpointed
	Memory       Room    `json:"memory"`  // off-heap
	Disk         Room    `json:"disk"`
	DiskGrowth   float64 `json:"disk_growth_bytes_per_second"`
	DiskDaysLeft float64 `json:"disk_days_left"` // −1: it does not fill

	// Of the whole cluster.
	Brokers         int `json:"brokers"`
	Topics          int `json:"topics"`
	Partitions      int `json:"partitions"`
	UnderReplicated int `json:"under_replicated"`
	Offline         int `json:"offline"`

	Busiest  []TopicLoad `json:"busiest_topics"` // at most ten
	Groups   []GroupLag  `json:"worst_groups"`   // at most ten of those that lag and are coordinated here
	Refusals []Refusal   `json:"refusals"`       // of the last hour, the newest first
	Alarms   []Alarm     `json:"alarms"`         // the critical ones first
}

// Point is the traffic of an interval.
type Point struct {
	At          time.Time `json:"at"` // its end
	MessagesIn  float64   `json:"messages_in_per_second"`
	MessagesOut float64   `json:"messages_out_per_second"` // an estimate: see Core.MessagesOut
	BytesIn     float64   `json:"bytes_in_per_second"`
	BytesOut    float64   `json:"bytes_out_per_second"`
	Produce     Latency   `json:"produce"`
	Fetch       Latency   `json:"fetch"`      // with the wait for records
	EndToEnd    Latency   `json:"end_to_end"` // see Core.EndToEnd
}

// Latency is percentiles in microseconds, 0 when nothing was measured.
type Latency struct {
	P50  uint64 `json:"p50_us"`
	P99  uint64 `json:"p99_us"`
	P999 uint64 `json:"p999_us"`
}

// CoreLoad is how busy a core is.
type CoreLoad struct {
	Core        int     `json:"core"`
	Busy        float64 `json:"busy"` // its thread's share of a processor, 0 to 1
	Connections int     `json:"connections"`
	Partitions  int     `json:"partitions"`
}

// Room is how many bytes of something are taken.
type Room struct {
	Used  int64 `json:"used_bytes"`
	Total int64 `json:"total_bytes"`
}

// Share is the part that is taken, 0 to 1.
func (r Room) Share() float64 { return float64(r.Used) / float64(max(r.Total, 1)) }

// TopicLoad is the replicas of a topic on one broker.
type TopicLoad struct {
	Name       string  `json:"name"`
	Bytes      int64   `json:"bytes"`
	MessagesIn float64 `json:"messages_in_per_second"`
	BytesIn    float64 `json:"bytes_in_per_second"`
	BytesOut   float64 `json:"bytes_out_per_second"`
}

// GroupLag is how far a group is behind in the partitions that its coordinator has a replica of.
type GroupLag struct {
	Name       string  `json:"name"`
	Type       string  `json:"type"`
	State      string  `json:"state"`
	Members    int     `json:"members"`
	Lag        int64   `json:"lag"`         // records
	LagSeconds float64 `json:"lag_seconds"` // the greatest GroupOffset.Age
	Partial    bool    `json:"partial"`     // it reads other partitions, too
}

// Refusal is the batches of one client that were refused for one reason.
type Refusal struct {
	Client string `json:"client_id"`
	Host   string `json:"host"`
	Topic  string `json:"topic"`
	Error  string `json:"error"`         // Kafka's name
	Bytes  int    `json:"largest_bytes"` // of a batch
	Count  uint64 `json:"count"`
	Last   int64  `json:"last_timestamp"` // milliseconds since the epoch
}

// Alarm is something that an operator should see to.
type Alarm struct {
	Critical bool   `json:"critical"`
	What     string `json:"what"`
	Do       string `json:"do"`
	Of       Scope  `json:"of"`
}

// Scope is what an alarm is about.
type Scope string

// The scopes. All brokers have the alarms of the cluster; those of a group its coordinator has, as far as it has
// replicas of the group's partitions.
const (
	OfBroker  Scope = "broker"
	OfCluster Scope = "cluster"
	OfGroup   Scope = "group"
)

// Sample is where one request spent its time.
type Sample struct {
	Fetch  bool // or a produce request
	Client string
	Stages [Stages]time.Duration
}

// The stages of a request, in their order.
const (
	StageReceive  = iota // from its first bytes to its last
	StageWait            // produce: for the partition's core and for room; fetch: for records
	StageRead            // fetch: for other cores and the disk
	StageStep            // the turn that appends or answers it
	StageJournal         // produce: until it is durable here
	StageReplicas        // produce: and on the replicas in sync
	StageSend            // until the kernel has taken the response
	Stages
)

// Add counts one of its partitions.
func (g *GroupLag) Add(o GroupOffset) {
	g.Lag, g.LagSeconds, g.Partial = g.Lag+max(o.Lag, 0), max(g.LagSeconds, o.Age), g.Partial || o.Lag < 0
}

// WorstFirst orders groups by their lag in seconds, then in records.
func WorstFirst(a, b GroupLag) int {
	return cmp.Or(cmp.Compare(b.LagSeconds, a.LagSeconds), cmp.Compare(b.Lag, a.Lag))
}

// Lagging are those that lag of the first n groups in that order.
func Lagging(groups []GroupLag, n int) []GroupLag {
	return slices.DeleteFunc(slices.Clone(groups[:min(len(groups), n)]), func(g GroupLag) bool { return g.Lag == 0 })
}

// Like says whether o is of the same client, topic and reason.
func (r *Refusal) Like(o Refusal) bool {
	return r.Client == o.Client && r.Host == o.Host && r.Topic == o.Topic && r.Error == o.Error
}

// Add counts refusals that are like r.
func (r *Refusal) Add(o Refusal) {
	r.Count, r.Bytes, r.Last = r.Count+o.Count, max(r.Bytes, o.Bytes), max(r.Last, o.Last)
}

// Refusals are the latest different ones of a core.
type Refusals [16]Refusal

// Note counts r, in the place of the oldest if it is new.
func (all *Refusals) Note(r Refusal) {
	oldest := &all[0]
	for i := range all {
		if all[i].Like(r) {
			all[i].Add(r)
			return
		}
		if all[i].Last < oldest.Last {
			oldest = &all[i]
		}
	}
	*oldest = r
}

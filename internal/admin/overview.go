package admin

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"

	"millrace/internal/admin/status"
	"millrace/protocol"
)

const (
	historyPoints = int(time.Hour / step)
	topMost       = 10
	growthOver    = int(10 * time.Minute / step) // points
)

// totals are the counters that rates are made of, at one moment.
type totals struct {
	at                                                  time.Time
	messagesIn, messagesOut, bytesIn, bytesOut, written uint64
	produce, fetch, endToEnd                            status.Histogram
	cpu                                                 map[int]uint64
}

func totalsOf(at time.Time, cores []status.Core) *totals {
	t := &totals{at: at, cpu: make(map[int]uint64)}
	for i := range cores {
		c := &cores[i]
		t.messagesIn += c.MessagesIn
		t.messagesOut += uint64(c.MessagesOut) + c.Shares.Delivered
		t.bytesIn += c.BytesIn
		t.bytesOut += c.BytesOut
		t.written += c.BytesIn + c.Replicas.BytesIn
		t.produce.Add(&c.APIs[protocol.Produce].Latency)
		t.fetch.Add(&c.APIs[protocol.Fetch].Latency)
		t.endToEnd.Add(&c.EndToEnd)
		t.cpu[c.Index] = c.CPUNanos
	}
	return t
}

// rate is a counter's growth by the second; one that began anew has none.
func rate(now, then uint64, over time.Duration) float64 {
	return float64(now-min(now, then)) / max(over, time.Millisecond).Seconds()
}

func (t *totals) since(old *totals) status.Point {
	over := t.at.Sub(old.at)
	latency := func(h status.Histogram) status.Latency {
		return status.Latency{P50: h.Quantile(0.5), P99: h.Quantile(0.99), P999: h.Quantile(0.999)}
	}
	return status.Point{
		At: t.at, MessagesIn: rate(t.messagesIn, old.messagesIn, over), BytesIn: rate(t.bytesIn, old.bytesIn, over),
		MessagesOut: rate(t.messagesOut, old.messagesOut, over), BytesOut: rate(t.bytesOut, old.bytesOut, over),
		Produce: latency(t.produce.Since(&old.produce)), Fetch: latency(t.fetch.Since(&old.fetch)),
		EndToEnd: latency(t.endToEnd.Since(&old.endToEnd)),
	}
}

// Observer turns a broker's counters into rates. While nobody asks, it only notes a point with every mark.
type Observer struct {
	src  status.Source
	free func() int64 // Options.DiskFree

	mu      sync.Mutex
	marked  *totals
	recent  []*totals // of marks and questions; "now" is since the first
	history []status.Point
	disk    []diskMark
	census  *Census
	expires time.Time
	counted map[string]status.Traffic // at the census
	last    *status.Overview
}

type diskMark struct {
	at      time.Time
	free    int64
	written uint64
}

// Census is what takes a walk over all partitions and groups. It does not change.
type Census struct {
	At        time.Time
	Broker    status.Broker
	Topics    []status.TopicLoad              // the busiest first
	Groups    []status.GroupLag               // the worst first
	Elsewhere map[string][]status.GroupOffset // by group: in partitions without a replica here
	OpenSince int64                           // status.Transactions.OpenSince
	TLS       []status.TLS
	Over      time.Duration // since the last one: what the rates of topics are means of
}

// count reads the cores. It is done under the lock, so that totals are in the order of their counters.
func (o *Observer) count(apis int) (cores []status.Core, now, then *totals, err error) {
	if cores, err = o.src.Cores(apis); err != nil {
		return nil, nil, nil, err
	}
	now = totalsOf(time.Now(), cores)
	o.recent = append(o.recent, now)
	for len(o.recent) > 2 && now.at.Sub(o.recent[1].at) >= 3*time.Second {
		o.recent = o.recent[1:]
	}
	return cores, now, o.recent[0], nil
}

func newObserver(o Options) *Observer {
	start := &totals{at: time.Now()}
	return &Observer{src: o.Source, free: o.DiskFree, marked: start, recent: []*totals{start}}
}

// mark adds a point to the history.
func (o *Observer) mark() ([]status.Core, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	cores, now, _, err := o.count(int(protocol.KeyCount))
	if err != nil {
		return nil, err
	}
	o.history = append(o.history[max(0, len(o.history)+1-historyPoints):], now.since(o.marked))
	o.marked = now
	if o.free != nil {
		o.disk = append(o.disk[max(0, len(o.disk)-growthOver):], diskMark{now.at, o.free(), now.written})
	}
	return cores, nil
}

// growth is how fast the disk fills, in bytes a second. What was not written by clients does not count: journals and
// segments take their room ahead, once.
func growth(marks []diskMark) float64 {
	if len(marks) < 2 {
		return 0
	}
	a, b := marks[0], marks[len(marks)-1]
	return min(rate(uint64(a.free), uint64(b.free), b.at.Sub(a.at)), rate(b.written, a.written, b.at.Sub(a.at)))
}

// Census is taken anew after a second, and a millisecond for every partition and offset up to half a minute, so that
// a large broker does not pay more for it.
func (o *Observer) Census() (*Census, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.takeCensus()
}

// Expire has the next census taken anew, for somebody who has changed something.
func (o *Observer) Expire() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.expires = time.Time{}
}

func (o *Observer) takeCensus() (*Census, error) {
	if time.Now().Before(o.expires) {
		return o.census, nil
	}
	s, err := o.src.Snapshot()
	if err != nil {
		return nil, err
	}
	c := &Census{At: time.Now(), Broker: s.Broker, TLS: s.TLS, OpenSince: s.Transactions.OpenSince}
	if c.Over = c.At.Sub(s.Broker.Started); o.census != nil {
		c.Over = c.At.Sub(o.census.At)
	}
	size := len(s.Partitions)
	for _, t := range topicTotals(s) {
		load, old := status.TopicLoad{Name: t.name, Bytes: t.bytes}, o.counted[t.name]
		load.MessagesIn = rate(t.MessagesIn, old.MessagesIn, c.Over)
		load.BytesIn, load.BytesOut = rate(t.BytesIn, old.BytesIn, c.Over), rate(t.BytesOut, old.BytesOut, c.Over)
		c.Topics = append(c.Topics, load)
	}
	c.Elsewhere = make(map[string][]status.GroupOffset)
	for _, g := range s.Groups {
		lag := status.GroupLag{Name: g.Name, Type: g.Type, State: g.State, Members: g.Members}
		for _, at := range g.Offsets {
			if lag.Add(at); at.Lag < 0 && g.Type != "share" {
				c.Elsewhere[g.Name] = append(c.Elsewhere[g.Name], at)
			}
		}
		c.Groups, size = append(c.Groups, lag), size+len(g.Offsets)
	}
	slices.SortStableFunc(c.Groups, status.WorstFirst)
	slices.SortStableFunc(c.Topics, func(a, b status.TopicLoad) int {
		return cmp.Or(cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut), cmp.Compare(b.Bytes, a.Bytes))
	})
	if o.expires = c.At.Add(time.Second); o.census != nil && c.Over < time.Minute { // else its rates are old
		o.expires = o.expires.Add(min(time.Duration(size)*time.Millisecond, 30*time.Second))
	}
	o.census, o.counted = c, s.Topics
	return c, nil
}

// Overview is shared by all who ask within half a second, and does not change.
func (o *Observer) Overview() (*status.Overview, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last != nil && time.Since(o.last.Now.At) < time.Second/2 {
		return o.last, nil
	}
	c, err := o.takeCensus()
	if err != nil {
		return nil, err
	}
	cores, now, then, err := o.count(int(protocol.Fetch) + 1)
	if err != nil {
		return nil, err
	}
	b := &c.Broker
	v := &status.Overview{
		Version: b.Version, ClusterID: b.ClusterID, NodeID: b.NodeID, IO: b.IO,
		UptimeSeconds: time.Since(b.Started).Seconds(), Now: now.since(then), History: slices.Clip(o.history),
		Disk: status.Room{Used: b.DiskTotal - b.DiskFree, Total: b.DiskTotal}, DiskGrowth: growth(o.disk),
		DiskDaysLeft: -1, Brokers: b.Brokers, Topics: b.Topics, Partitions: b.Cluster.Partitions,
		UnderReplicated: b.Cluster.Short, Offline: b.Cluster.Offline,
		Busiest: c.Topics[:min(len(c.Topics), topMost)], Groups: status.Lagging(c.Groups, topMost),
		Refusals: refusals(cores, now.at.Add(-time.Hour)),
	}
	if v.DiskGrowth > 0 {
		v.DiskDaysLeft = float64(b.DiskFree) / v.DiskGrowth / (24 * 3600)
	}
	for i := range cores {
		k := &cores[i]
		v.Cores = append(v.Cores, status.CoreLoad{Core: k.Index, Connections: k.Connections, Partitions: k.Partitions,
			Busy: min(1, rate(k.CPUNanos, then.cpu[k.Index], now.at.Sub(then.at))/1e9)})
		v.Journal = status.Room{Used: v.Journal.Used + k.JournalBacklog, Total: v.Journal.Total + k.JournalLimit}
		v.Memory = status.Room{Used: v.Memory.Used + k.ArenaBytes, Total: v.Memory.Total + k.ArenaLimit}
	}
	slices.SortFunc(v.Cores, func(a, b status.CoreLoad) int { return a.Core - b.Core })
	v.Alarms, o.last = alarms(v, c, cores), v
	return v, nil
}

// refusals joins those of the cores.
func refusals(cores []status.Core, since time.Time) (all []status.Refusal) {
	for i := range cores {
		for _, r := range cores[i].Refusals {
			switch at := slices.IndexFunc(all, r.Like); {
			case r.Last < since.UnixMilli():
			case at < 0:
				all = append(all, r)
			default:
				all[at].Add(r)
			}
		}
	}
	slices.SortFunc(all, func(a, b status.Refusal) int { return cmp.Compare(b.Last, a.Last) })
	return all[:min(len(all), topMost)]
}

func (o *Observer) serve(w http.ResponseWriter, r *http.Request) {
	v, err := o.Overview()
	if err != nil {
		answer(w, http.StatusServiceUnavailable, refusal{err.Error()})
		return
	}
	shown := *v
	if !r.URL.Query().Has("history") {
		shown.History = nil
	}
	answer(w, http.StatusOK, shown)
}

package admin

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/invariant"

	"github.com/prometheus/client_golang/prometheus"
)

// collector renders snapshots. It describes nothing beforehand ("unchecked"):
// some of Kafka's names come with and without labels, as jmx_exporter has them.
type collector struct {
	src       *shared
	maxSeries int
	log       *slog.Logger
	warned    sync.Map // names of the families of which something was left out
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	e := &emitter{ch: ch, most: c.maxSeries, descs: make(map[descKey]*prometheus.Desc)}
	if err := c.src.src.Healthy(); err != nil {
		e.gauge("millrace_healthy", "1 until a failure latched.", 0)
	} else {
		e.gauge("millrace_healthy", "1 until a failure latched.", 1)
	}
	e.process()
	snap, recent, err := c.src.get()
	if err != nil {
		e.gauge("millrace_ready", "1 when clients are served.", 0)
		e.gauge("millrace_scrape_failed", "1 when the cores gave no figures to this scrape.", 1)
		return
	}
	ready := 1.0
	if c.src.src.Ready() != nil {
		ready = 0
	}
	e.gauge("millrace_ready", "1 when clients are served.", ready)
	e.gauge("millrace_scrape_failed", "1 when the cores gave no figures to this scrape.", 0)
	e.broker(&snap.Broker)
	e.cores(snap.Cores)
	e.apis(apiTotals(snap.Cores), recent)
	e.kafka(snap)
	e.tls(snap.TLS)
	e.transactions(&snap.Transactions)
	e.gauge("millrace_groups", "Consumer groups.", float64(len(snap.Groups)))
	for _, f := range []family{lags(e, slices.Concat(snap.Groups, snap.Shares)), groups(e, snap.Groups),
		topics(e, snap), partitions(e, snap.Partitions)} {
		c.leftOut(e, f.name, e.show(&f))
	}
}

// leftOut tells what of a family did not fit: in a metric, and once in the log.
func (c *collector) leftOut(e *emitter, family string, series int) {
	e.gauge("millrace_metrics_dropped_series", "Series left out of this scrape, for "+SeriesSetting+".",
		float64(series), "family", family)
	if series == 0 {
		return
	}
	if _, told := c.warned.LoadOrStore(family, true); !told {
		c.log.Warn("metrics are left out: there are more series than the setting allows",
			"family", family, "left_out", series, "setting", SeriesSetting, "value", c.maxSeries)
	}
}

// emitter writes metrics.
type emitter struct {
	ch    chan<- prometheus.Metric
	most  int // series of a family
	descs map[descKey]*prometheus.Desc
}

// descKey tells the forms of a metric apart: with and without labels.
type descKey struct {
	name   string
	labels int
}

type labels struct{ names, values []string }

func lab(pairs ...string) labels {
	var l labels
	for i := 0; i+1 < len(pairs); i += 2 {
		l.names = append(l.names, pairs[i])
		l.values = append(l.values, clean(pairs[i+1]))
	}
	return l
}

// clean makes a label value of a name that clients chose: Prometheus refuses
// bytes that are not UTF-8.
func clean(v string) string { return strings.ToValidUTF8(v, "\uFFFD") }

func (e *emitter) desc(name, help string, l labels) *prometheus.Desc {
	key := descKey{name, len(l.names)}
	d := e.descs[key]
	if d == nil {
		d = prometheus.NewDesc(name, help, l.names, nil)
		e.descs[key] = d
	}
	return d
}

func (e *emitter) emit(t prometheus.ValueType, name, help string, v float64, l labels) {
	m, err := prometheus.NewConstMetric(e.desc(name, help, l), t, v, l.values...)
	invariant.Check(err == nil) // label and value counts match, and clean made the values UTF-8
	e.ch <- m
}

func (e *emitter) gauge(name, help string, v float64, pairs ...string) {
	e.emit(prometheus.GaugeValue, name, help, v, lab(pairs...))
}

func (e *emitter) counter(name, help string, v float64, pairs ...string) {
	e.emit(prometheus.CounterValue, name, help, v, lab(pairs...))
}

// histogram renders the octaves lo..hi (powers of two) of h as buckets; scale
// turns the stored unit into the shown one.
func (e *emitter) histogram(name, help string, h *status.Histogram, lo, hi int, scale float64, pairs ...string) {
	l := lab(pairs...)
	buckets := make(map[float64]uint64, hi-lo+1)
	for exp := lo; exp <= hi; exp++ {
		buckets[float64(uint64(1)<<exp)*scale] = h.AtMost(exp)
	}
	m, err := prometheus.NewConstHistogram(e.desc(name, help, l), h.Count(), float64(h.Sum)*scale, buckets,
		l.values...)
	invariant.Check(err == nil)
	e.ch <- m
}

func (e *emitter) broker(b *status.Broker) {
	e.gauge("millrace_build_info", "Always 1; the labels tell what runs.", 1, "version", b.Version,
		"cluster_id", b.ClusterID, "node_id", strconv.Itoa(int(b.NodeID)), "io", b.IO, "durability", b.Durability)
	e.gauge("millrace_uptime_seconds", "Since the broker was started.", time.Since(b.Started).Seconds())
	e.gauge("millrace_brokers", "Brokers in the cluster.", float64(b.Brokers))
	e.gauge("millrace_topics", "Topics, internal ones included.", float64(b.Topics))
	e.gauge("millrace_image_index", "Raft index of the metadata image in use.", float64(b.ImageIndex))
	e.gauge("millrace_partitions_set_aside", "Partitions not served because of their files.",
		float64(b.OfflineLogs))
	e.gauge("millrace_disk_free_bytes", "Space left in the data directory that is fullest.", float64(b.DiskFree))
	e.counter("millrace_helper_file_operations_total", "Reads, writes and syncs of files by helper threads.",
		float64(b.HelperFileOps))
	e.gauge("millrace_disk_total_bytes", "Size of that directory's filesystem.", float64(b.DiskTotal))
}

const (
	seconds = 1e-6 // histograms of time hold microseconds
	once    = 1
)

func (e *emitter) cores(cores []status.Core) {
	var commit, size status.Histogram
	for i := range cores {
		c := &cores[i]
		e.core(c, strconv.Itoa(c.Index))
		e.cleaner(&c.Cleaner, strconv.Itoa(c.Index))
		commit.Add(&c.CommitLatency)
		size.Add(&c.CommitSize)
	}
	e.histogram("millrace_commit_duration_seconds", "One group commit, write to durable.", &commit, 4, 24, seconds)
	e.histogram("millrace_commit_bytes", "Bytes of one group commit.", &size, 12, 26, once)
}

func (e *emitter) core(c *status.Core, id string) {
	count := func(name, help string, v uint64) { e.counter("millrace_"+name, help, float64(v), "core", id) }
	now := func(name, help string, v int64) { e.gauge("millrace_"+name, help, float64(v), "core", id) }

	e.counter("millrace_core_busy_seconds_total", "Time in turns: its rate is the busy share.",
		float64(c.BusyNanos)/1e9, "core", id)
	e.counter("millrace_core_parked_seconds_total", "Time waiting for completions.",
		float64(c.ParkedNanos)/1e9, "core", id)
	count("core_turns_total", "Turns taken.", c.Turns)
	count("core_ops_total", "Operations given to the kernel.", c.Ops)
	e.work(c, id)

	now("connections", "Open client connections.", int64(c.Connections))
	count("connections_accepted_total", "Connections accepted.", c.Accepted)
	count("connections_refused_total", "Connections closed at once, for a limit.", c.Refused)
	count("bad_frames_total", "Connections closed for bytes that are no request.", c.BadFrames)
	e.logins(&c.Logins, id)
	now("connections_paused", "Connections not read at present, for back-pressure.", int64(c.PausedReads))
	now("quota_buckets", "Users and client ids whose rates are measured, once for each quota.", int64(c.QuotaBuckets))
	for i, t := range c.Throttled {
		e.counter("millrace_quota_throttles_total", "Times that a connection had to wait for a quota.",
			float64(t.Times), "core", id, "quota", status.Throttles[i])
		e.counter("millrace_quota_throttle_seconds_total", "For how long, all connections together.",
			float64(t.Nanos)/1e9, "core", id, "quota", status.Throttles[i])
	}
	now("fetches_parked", "Fetches that wait for data.", int64(c.ParkedFetches))
	now("partitions", "Partitions that the core owns.", int64(c.Partitions))
	count("rebalances_total", "Rebalances of consumer groups that began.", c.Rebalances)

	s := &c.Shares
	now("share_sessions", "Members of share groups that fetch by the core's connections.", int64(s.Sessions))
	now("share_records_in_flight", "Records between the start and the end offsets of share groups.", s.InFlight)
	count("share_records_delivered_total", "Records given to members of share groups, each time.", s.Delivered)
	count("share_records_redelivered_total", "Of these, those that were not given for the first time.", s.Redelivered)
	count("share_records_acknowledged_total", "Records accepted by members of share groups.", s.Acknowledged)
	count("share_records_archived_total", "Records that share groups gave up.", s.Archived)
	count("share_locks_expired_total", "Records that were not acknowledged in time.", s.Expired)

	count("messages_in_total", "Records appended.", c.MessagesIn)
	count("bytes_in_total", "Bytes of record batches appended.", c.BytesIn)
	count("bytes_out_total", "Bytes of record batches sent to consumers.", c.BytesOut)
	count("failed_produce_total", "Partitions of produce requests refused.", c.FailedProduce)
	count("failed_fetch_total", "Partitions of fetch requests refused.", c.FailedFetch)
	count("cold_reads_total", "Reads that went to the disk.", c.ColdReads)
	count("cold_read_bytes_total", "Bytes of those reads.", c.ColdReadBytes)
	count("segment_written_bytes_total", "Bytes written to partitions' files.", c.SegmentBytes)
	count("commits_total", "Group commits.", c.Commits)
	count("two_step_commits_total", "Group commits made durable by a sync of their own.", c.TwoSteps)
	count("write_through_bytes_total", "Bytes that went to their segments and not to the journal.", c.ThroughBytes)
	count("journal_written_bytes_total", "Bytes written to the journal, padding included.", c.JournalBytes)

	waits := int64(0)
	if c.Waits {
		waits = 1
	}
	now("storage_waiting", "1 while storage waits for room, or for a disk that hangs.", waits)
	now("journal_backlog_bytes", "Journal bytes not yet covered by a checkpoint.", c.JournalBacklog)
	now("journal_limit_bytes", "Most bytes the journal may hold.", c.JournalLimit)
	e.memory(c, id)
}

func (e *emitter) memory(c *status.Core, id string) {
	count := func(name, help string, v uint64) { e.counter("millrace_"+name, help, float64(v), "core", id) }
	now := func(name, help string, v int64) { e.gauge("millrace_"+name, help, float64(v), "core", id) }

	now("cache_bytes", "Memory that keeps written data for readers.", c.CacheBytes)
	now("cache_limit_bytes", "Most bytes the cache may hold.", c.CacheLimit)
	now("pinned_bytes", "Memory held by sends in flight.", c.PinnedBytes)
	now("arena_bytes", "Off-heap memory held.", c.ArenaBytes)
	now("arena_limit_bytes", "Most off-heap memory that may be held.", c.ArenaLimit)
	now("group_memory_bytes", "Memory held by consumer groups, by estimate.", c.GroupBytes)
	now("group_memory_limit_bytes", "Most memory that consumer groups may hold.", c.GroupLimit)

	p := &c.Producers
	now("producer_memory_bytes", "Memory held for idempotent producers, by estimate.", p.Bytes)
	now("producer_memory_limit_bytes", "Most memory for idempotent producers.", p.Limit)
	count("producers_evicted_total", "States of a producer in a partition, forgotten for want of room.", p.Evicted)
	count("producers_evicted_active_total", "Of these, those that were used within 15 minutes.", p.EvictedActive)
}

// work counts what costs time on every host, however fast it is.
func (e *emitter) work(c *status.Core, id string) {
	count := func(name, help string, v uint64, more ...string) {
		e.counter("millrace_core_"+name, help, float64(v), append(more, "core", id)...)
	}
	count("system_calls_total", "System calls of the core, and of others for its ring.", c.Calls)
	count("wakeups_total", "Times that the core's thread slept and was woken.", c.Wakeups)
	count("file_operations_total", "Reads, writes and syncs of files by the core's ring.", c.FileOps)
	count("fresh_memory_bytes_total", "Memory used for the first time since the kernel gave it.", c.FreshBytes)
	const help = "Bytes copied in memory, by where they went."
	count("copied_bytes_total", help, c.Copied.Received, "to", "receive")
	count("copied_bytes_total", help, c.Copied.Tail, "to", "tail")
	count("copied_bytes_total", help, c.Copied.Journal, "to", "journal")
	count("copied_bytes_total", help, c.Copied.Sent, "to", "send")
	count("uncopied_bytes_total", "Bytes that went to clients without a copy.", c.Uncopied)
}

func (e *emitter) transactions(t *status.Transactions) {
	for state, n := range t.IDs {
		e.gauge("millrace_transactional_ids", "Transactional ids by the state of their transaction.", float64(n),
			"state", state)
	}
	for how, n := range t.Ended {
		e.counter("millrace_transactions_ended_total", "Transactions that came to their end, by how.", float64(n),
			"by", how)
	}
	open := 0.0
	if t.OpenSince > 0 {
		open = max(0, time.Since(time.UnixMilli(t.OpenSince)).Seconds())
	}
	e.gauge("millrace_transaction_oldest_seconds", "Since the oldest open transaction began; 0 without one.", open)
	e.gauge("millrace_transaction_markers_unwritten", "Markers of ended transactions, not yet in their partitions.",
		float64(t.Markers))
}

// cleaner is what Kafka tells of its log cleaner, by core.
func (e *emitter) cleaner(c *status.Cleaner, id string) {
	count := func(name, help string, v uint64) {
		e.counter("millrace_cleaner_"+name, help, float64(v), "core", id)
	}
	count("runs_total", "Logs compacted.", c.Runs)
	count("failed_total", "Compactions given up.", c.Failed)
	count("swaps_total", "Compacted segments put in place.", c.Swaps)
	count("read_bytes_total", "Bytes read by compaction.", c.ReadBytes)
	count("written_bytes_total", "Bytes written by compaction.", c.WrittenBytes)
	count("records_in_total", "Records that compaction looked at.", c.RecordsIn)
	count("records_out_total", "Records that it kept.", c.RecordsOut)
	e.gauge("millrace_cleaner_max_dirty_ratio", "Share not yet compacted of the dirtiest log.",
		c.MaxDirtyRatio, "core", id)
	e.gauge("millrace_cleaner_uncleanable_partitions", "Logs left alone because they are damaged.",
		float64(c.Uncleanable), "core", id)
	if c.LastMillis > 0 {
		e.gauge("millrace_cleaner_last_run_seconds", "Since the last compaction ended.",
			time.Since(time.UnixMilli(c.LastMillis)).Seconds(), "core", id)
	}
}

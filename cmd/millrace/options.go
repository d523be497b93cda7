package main

import (
	"math"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"millrace/engine"
	"millrace/internal/cli"
	"millrace/internal/oauth"
	"millrace/raftmeta/configdef"
	"millrace/segment"
	"millrace/segment/journal"
)

// options are the settings, checked and typed.
type options struct {
	engine engine.Config
	peers  peers
	tls    certificates
	open   []engine.Listener // beyond loopback, and not both encrypted and authenticated
	admin  string            // HOST:PORT, "" for none
	web    web
	series int                 // metrics.max.series
	idle   []string            // what was accepted without effect
	unkept []configdef.Promise // what was promised and is not done, where that is allowed
	// memoryFloor: memory.bytes was not given, so it gives way down to here; 0: it does not.
	memoryFloor int64
	issuers     []*oauth.Keys // of the listeners with OAUTHBEARER
}

const defaultAdmin = "127.0.0.1:9644"

// options turns settings into what the broker is started with. Names were checked
// against Kafka's list before.
func (s settings) options() (*options, error) {
	o := &options{engine: engine.Defaults(), admin: s.text(setAdmin, defaultAdmin)}
	o.engine.Failpoint = failpoint
	c := &o.engine
	insecure := false
	durability := "fsync"
	c.Cores = defaultCores()
	own := ownMemory()
	steps := []func() error{
		func() error { return boolean(s, setInsecure, &insecure) },
		func() error { return s.cluster(c) },
		func() error { return choice(s, setIO, &c.IO, "auto", "uring", "epoll") },
		func() error { return choice(s, setDurability, &durability, "fsync", "write") },
		func() error { return number(s, setCores, &c.Cores, 1, 1024) },
		func() error { return s.memory(o, own.usable) },
		func() error { return s.cache(c) },
		func() error { return number(s, setColdRate, &c.ColdRate, 1e6, 100e9) },
		func() error { return s.identity(c) },
		func() error { return s.journals(c) },
		func() error { return s.limits(c) },
		func() error { return s.groups(&c.Groups) },
		func() error { return number(s, setSeries, &o.series, 1, 1_000_000) },
		func() error { return s.listen(o, insecure) },
		func() error { return s.sockets(o, own.sockets) },
		func() error { return s.logins(o, insecure) },
		func() error { return s.peers(o) },
		func() error { return s.tls(o) },
		func() error {
			unkept, err := s.promises(o, insecure)
			o.unkept = append(o.unkept, unkept...)
			return err
		},
		func() error { return s.web(o, insecure) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if durability == "write" {
		c.Durability = segment.Write
	}
	c.Static = s.split()
	if why := configdef.Conflicts(c.Static); len(why) > 0 {
		return nil, cli.Usage("%s", strings.Join(why, "\n"))
	}
	return o, nil
}

// cluster takes the id that a fresh data directory gets; one with data must have it.
func (s settings) cluster(c *engine.Config) error {
	c.ClusterID = s.text(setCluster, "")
	if strings.ContainsFunc(c.ClusterID, unicode.IsControl) || len(c.ClusterID) > 255 {
		return s.refuse(setCluster, "want at most 255 characters in one line")
	}
	return nil
}

// memory shares the host's, or takes what is given as long as every core can work with it.
func (s settings) memory(o *options, usable int64) error {
	c := &o.engine
	c.MemoryBytes, c.ProducerBytes = defaultMemory(usable, c.Cores), usable/producerShare
	if err := number(s, setProducers, &c.ProducerBytes, 1<<20, math.MaxInt64); err != nil {
		return err
	}
	if _, given := s[setMemory]; !given {
		o.memoryFloor = memoryFloor(usable, c.Cores)
		return checkMemory(usable, c.Cores)
	}
	if err := number(s, setMemory, &c.MemoryBytes, 0, math.MaxInt64); err != nil {
		return err
	}
	if need := int64(c.Cores) * leastCore; c.MemoryBytes < need {
		return s.refuse(setMemory, "at least %d for %d core(s)", need, c.Cores)
	}
	return nil
}

// sockets bounds their buffers where those count against a limit of the process's memory. Elsewhere the kernel sizes
// them: the 100 KiB in Kafka's sample file would only slow clients down.
func (s settings) sockets(o *options, count bool) error {
	limits := &o.engine.Sockets
	for _, side := range []struct {
		name  string
		bytes *int64
	}{{"socket.receive.buffer.bytes", &limits.Receive}, {"socket.send.buffer.bytes", &limits.Send}} {
		bytes := int64(100 << 10)
		if err := number(s, side.name, &bytes, -1, math.MaxInt32); err != nil {
			return err
		}
		if bytes == 0 {
			return s.refuse(side.name, "want at least 1, or -1 to leave it to the system")
		}
		if _, given := s[side.name]; count {
			*side.bytes = max(bytes, 0)
		} else if given && bytes > 0 {
			o.idle = append(o.idle, side.name)
		}
	}
	return nil
}

func (s settings) journals(c *engine.Config) error {
	for c.JournalFile > c.MemoryBytes/int64(4*c.Cores) { // its buffers are a part of it
		c.JournalFile /= 2
	}
	least := 2 * c.JournalFile
	if err := s.journalDir(c); err != nil {
		return err
	}
	dir := c.JournalDir
	if dir == "" {
		dir = c.DataDir
	}
	c.JournalRoom = journalRoom(dir, least)
	if err := number(s, setJournal, &c.JournalRoom, least, math.MaxInt64); err != nil {
		return err
	}
	if _, given := s[setJournal]; given || c.JournalRoom < c.JournalMaxBytes {
		c.JournalMaxBytes = c.JournalRoom
	}
	if err := number(s, setThrough, &c.ThroughMin, journal.ThroughLeast, math.MaxInt32); err != nil {
		return err
	}
	if err := number(s, setErasure, &c.JournalMillis, -1, math.MaxInt64); err != nil {
		return err
	}
	if c.JournalMillis >= 0 && c.JournalMillis < 1000 {
		return s.refuse(setErasure, "at least 1000, or -1 for no limit")
	}
	return number(s, setJournals, &c.Journals, 1, int64(c.Cores))
}

func (s settings) journalDir(c *engine.Config) error {
	dir := s.text(setJournalDir, "")
	if dir == "" {
		return nil
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return s.refuse(setJournalDir, "%v", err)
	}
	c.JournalDir = abs
	return nil
}

func (s settings) cache(c *engine.Config) error {
	c.CacheBytes = c.MemoryBytes / cacheShare * (cacheShare - 1)
	if err := number(s, setCache, &c.CacheBytes, 0, math.MaxInt64); err != nil {
		return err
	}
	if c.CacheBytes > c.MemoryBytes {
		return s.refuse(setCache, "more than %s (%d)", setMemory, c.MemoryBytes)
	}
	return nil
}

// identity reads who this broker is and where its data is.
func (s settings) identity(c *engine.Config) error {
	node := "node.id"
	if _, given := s[node]; !given {
		node = "broker.id" // its name before KRaft, when -1 asked for one to be made up
	}
	if s.text(node, "") == "-1" && node == "broker.id" {
		delete(s, node)
	}
	if err := number(s, node, &c.NodeID, 0, math.MaxInt32); err != nil {
		return err
	}
	if roles := s.text("process.roles", ""); roles != "" && !strings.Contains(roles, "broker") {
		return s.refuse("process.roles", "only a broker, with the controller in it, is served")
	}
	c.Rack = s.text("broker.rack", "")
	dirs := "log.dirs"
	if _, given := s[dirs]; !given { // an empty one, as of a variable that is not set, must not mean some other place
		dirs = "log.dir"
	}
	var list []string
	for dir := range strings.SplitSeq(s.text(dirs, "data"), ",") {
		dir = strings.TrimSpace(dir)
		switch {
		case dir == "":
			return s.refuse(dirs, "no directory")
		case slices.Contains(list, filepath.Clean(dir)):
			return s.refuse(dirs, "%s is there twice", dir)
		}
		list = append(list, filepath.Clean(dir))
	}
	c.DataDir, c.AlsoDirs = list[0], list[1:]
	return nil
}

func (s settings) limits(c *engine.Config) error {
	const most32, most64 = math.MaxInt32, math.MaxInt64
	for _, err := range []error{
		number(s, "socket.request.max.bytes", &c.RequestMaxBytes, 1, most32),
		number(s, "max.connections", &c.MaxConnections, 0, most32),
		number(s, "max.connections.per.ip", &c.MaxConnectionsPerIP, 0, most32),
		number(s, "connections.max.idle.ms", &c.IdleMillis, math.MinInt64, most64),
		number(s, setStall, &c.StallMillis, 0, most32),
		number(s, "log.initial.task.delay.ms", &c.GraceMillis, 0, most64),
		number(s, "log.retention.check.interval.ms", &c.CheckMillis, 1, most64),
		number(s, "num.partitions", &c.NumPartitions, 1, most32),
		number(s, "fetch.max.bytes", &c.FetchMaxBytes, 1024, most32),
		number(s, "max.incremental.fetch.session.cache.slots", &c.SessionSlots, 0, most32),
		number(s, "offsets.topic.num.partitions", &c.OffsetsPartitions, 1, most32),
		number(s, "offsets.topic.segment.bytes", &c.OffsetsSegmentBytes, 1, most32),
		boolean(s, "auto.create.topics.enable", &c.AutoCreate),
		boolean(s, "delete.topic.enable", &c.DeleteTopicEnable),
	} {
		if err != nil {
			return err
		}
	}
	if _, given := s["socket.request.max.bytes"]; given && int64(c.RequestMaxBytes) > c.MemoryBytes/2 {
		return cli.Usage("socket.request.max.bytes=%d: more than half of %s (%d)",
			c.RequestMaxBytes, setMemory, c.MemoryBytes)
	}
	return nil
}

func (s settings) groups(g *engine.GroupConfig) error {
	const most32, most64 = math.MaxInt32, math.MaxInt64
	for _, err := range []error{
		number(s, setGroups, &g.MemoryBytes, 1<<20, most64),
		number(s, "group.initial.rebalance.delay.ms", &g.InitialRebalanceDelayMs, 0, most32),
		number(s, "group.min.session.timeout.ms", &g.MinSessionTimeoutMs, 0, most32),
		number(s, "group.max.session.timeout.ms", &g.MaxSessionTimeoutMs, 0, most32),
		number(s, "group.max.size", &g.MaxSize, 1, most32),
		number(s, "offset.metadata.max.bytes", &g.OffsetMetadataMaxBytes, 0, most32),
		number(s, "offsets.commit.timeout.ms", &g.CommitTimeoutMs, 1, most32),
		number(s, "offsets.topic.compression.codec", &g.Codec, 0, 4),
		number(s, "offsets.retention.minutes", &g.OffsetsRetentionMinutes, 1, most64),
		number(s, "offsets.retention.check.interval.ms", &g.OffsetsRetentionCheckMs, 1, most64),
	} {
		if err != nil {
			return err
		}
	}
	if g.MinSessionTimeoutMs > g.MaxSessionTimeoutMs {
		return cli.Usage("group.min.session.timeout.ms (%d) is more than group.max.session.timeout.ms (%d)",
			g.MinSessionTimeoutMs, g.MaxSessionTimeoutMs)
	}
	return nil
}

func (s settings) listen(o *options, insecure bool) error {
	plain := insecure
	switch strings.ToLower(s.text(setPlaintext, "")) {
	case "yes", "true", "1": // as the image reads it that has this variable
		plain = true
	}
	p, err := s.plan(plain)
	if err != nil {
		return err
	}
	o.engine.Listeners, o.idle, o.open = p.listeners, p.left, p.open
	o.idle = append(o.idle, s.ofNoListener(p.listeners)...)
	// The variable of the image counts only where a listener needs it: it may be left over from before TLS and SASL.
	if err := s.authorizer(o, insecure || len(p.open) > 0); err != nil {
		return err
	}
	if o.admin == "" || o.admin == "none" {
		o.admin = ""
		return nil
	}
	_, port, err := net.SplitHostPort(o.admin)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return s.refuse(setAdmin, "want HOST:PORT, or none")
	}
	return nil
}

// failpoint is nil, but in a program that is built for tests: failpoint.go.
var failpoint func(name string)

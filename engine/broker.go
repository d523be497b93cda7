package engine

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/coord"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/sched"
	"millrace/internal/vfs"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
	"millrace/segment/journal"
)

// Broker is a running broker: its cores, its storage and its place in the quorum.
type Broker struct {
	cfg     Config
	cores   []*Core
	drivers []*driver
	rings   []netio.Ring
	shards  []*segment.Shard
	pools   []*arena.Pool
	quorum  raftmeta.Quorum
	others  raftmeta.Peers  // the same, if there are any
	epoch   int64           // of its registration with them
	joined  chan struct{}   // closed when they have let it in
	built   atomic.Bool     // the cores are there
	opened  *raftmeta.Image // that storage was opened by
	opening segment.Report
	bound   []Listener
	fds     []int32
	io      string
	started time.Time
	// mayHaveLost: a stop in write mode was not clean, so acknowledged records may be gone
	// (power loss). New leader epochs let clients notice (KIP-320).
	mayHaveLost bool
	jobs        helpers
	unlock      []func() error
	directory   directoryIDs

	fatal   chan error
	once    sync.Once
	latched atomic.Pointer[error]
	ready   chan struct{}
}

// OpenQuorum starts the metadata quorum of a data directory. That of a broker with peers is a raftmeta.Peers.
type OpenQuorum func(o QuorumOptions) (raftmeta.Quorum, error)

// QuorumDir is where a data directory has the log and the snapshots of the metadata.
func QuorumDir(dataDir string) string { return filepath.Join(dataDir, "raft") }

// QuorumOptions are what the broker has for it.
type QuorumOptions struct {
	Dir     string
	OnImage func(*raftmeta.Image) // is called in order after every change
	OnFatal func(error)           // once, when the quorum can no longer write
	// With peers: what meta.properties says, if there is one.
	Cluster   string
	Directory [16]byte
}

// Start opens the data directory, joins the quorum and serves. It returns when clients
// are served.
func Start(cfg Config, open OpenQuorum) (*Broker, error) {
	b := &Broker{
		cfg: cfg, started: time.Now(), fatal: make(chan error, 1), jobs: newHelpers(cfg.Cores),
		ready: make(chan struct{}),
	}
	if b.cfg.Seed == 0 {
		b.cfg.Seed = rand.Uint64()
	}
	_, _ = crand.Read(b.cfg.entropy[:]) // never fails, says its documentation
	steps := []func() error{
		b.listen, b.openDir, func() error { return b.openQuorum(open) }, b.openStorage, b.openRings,
		b.register, b.bootstrap, b.warnOfFlushes, b.purge, b.launch,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, errors.Join(err, b.release())
		}
	}
	if b.others != nil {
		b.awaitPeers()
	}
	close(b.ready)
	b.introduce()
	return b, nil
}

// introduce says in the log what runs here.
func (b *Broker) introduce() {
	st := b.figures()
	b.cfg.Log.Info("started", "version", st.Version, "cluster_id", st.ClusterID, "node_id", st.NodeID,
		"listeners", strings.Join(st.Listeners, ","), "io", st.IO, "durability", st.Durability,
		"data_dirs", strings.Join(b.cfg.dirs(), ","), "cores", b.cfg.Cores, "journals", b.cfg.Journals,
		"memory_bytes", b.cfg.MemoryBytes)
}

func (b *Broker) openDir() error {
	for _, dir := range b.cfg.dirs() {
		// Before anything is made there: Kafka would not start beside it.
		if _, err := b.cfg.FS.Stat(filepath.Join(dir, "recovery-point-offset-checkpoint")); err == nil {
			return fmt.Errorf("engine: %s is a log directory of Apache Kafka: see millrace import", dir)
		}
		if err := b.lock("data directory", dir, "lock"); err != nil {
			return err
		}
	}
	return nil
}

const journalLock = "journal.lock"

// lockJournals keeps out a copy of the data directory with the same journal.dir. A full disk must not end the start.
func (b *Broker) lockJournals() error {
	err := b.lock("journal.dir", cmp.Or(b.cfg.JournalDir, journal.Dir(b.cfg.DataDir)), journalLock)
	if vfs.NoSpace(err) {
		b.cfg.Log.Warn("the journal's directory is not locked", "err", err)
		return nil
	}
	return err
}

// InUseError says that another process has locked one of the broker's directories.
type InUseError struct {
	Lock    string // the path of the locked file, which lies in that directory
	Journal bool   // it is the journal's, not a data directory
}

func (e *InUseError) Error() string { return "engine: " + e.Lock + ": " + vfs.ErrLocked.Error() }
func (e *InUseError) Unwrap() error { return vfs.ErrLocked }

func (b *Broker) lock(what, dir, name string) error {
	if err := b.cfg.FS.MkdirAll(dir); err != nil {
		return fmt.Errorf("engine: %s: %w", what, err)
	}
	unlock, err := b.cfg.FS.Lock(filepath.Join(dir, name))
	if errors.Is(err, vfs.ErrLocked) {
		return &InUseError{Lock: filepath.Join(dir, name), Journal: name == journalLock}
	} else if err != nil {
		return fmt.Errorf("engine: %s %s: %w", what, dir, err)
	}
	b.unlock = append(b.unlock, unlock)
	return nil
}

// fail reports the first failure that ends the broker.
func (b *Broker) fail(err error) {
	b.once.Do(func() {
		b.latched.Store(&err)
		b.fatal <- err
	})
}

// Err carries the failure that latched: the process must leave.
func (b *Broker) Err() <-chan error { return b.fatal }

func (b *Broker) openQuorum(open OpenQuorum) error {
	if err := b.mustBeInOrder(); err != nil {
		return err
	}
	o := QuorumOptions{Dir: QuorumDir(b.cfg.DataDir), OnImage: b.publish, OnFatal: b.fail}
	if b.cfg.Cluster.Size > 0 { // peers are not to hear of a directory that is another's
		if err := b.knownAs(&o); err != nil {
			return err
		}
	}
	q, err := open(o)
	if err != nil {
		return fmt.Errorf("engine: metadata quorum: %w", err)
	}
	b.quorum = q
	b.others, _ = q.(raftmeta.Peers)
	return nil
}

// publish has every core look at the new image: Gather takes it.
func (b *Broker) publish(*raftmeta.Image) {
	if !b.built.Load() {
		return
	}
	for _, c := range b.cores {
		c.inbox.wake()
	}
}

func (b *Broker) openStorage() error {
	for range b.cfg.Cores {
		b.pools = append(b.pools, arena.New(b.cfg.MemoryBytes/int64(b.cfg.Cores)))
	}
	n := b.journals()
	b.cfg.Journals, b.cfg.JournalFile = n, b.cfg.journalFile(n)
	directory, err := b.identity()
	if err == nil {
		err = b.noteEmptied()
	}
	if err == nil {
		err = b.lockJournals()
	}
	if err != nil {
		return err
	}
	shards, rep, err := segment.Open(segment.Options{
		FS: b.cfg.FS, Dir: b.cfg.DataDir, Also: b.cfg.AlsoDirs, Directory: directory.storage, Pools: b.pools[:n],
		Durability: b.cfg.Durability,
		JournalDir: b.cfg.JournalDir, JournalFile: b.cfg.JournalFile, JournalMax: b.cfg.JournalMaxBytes / int64(n),
		CacheBytes: b.cfg.CacheBytes / int64(n), Log: b.cfg.Log, Now: b.cfg.Clock.Now, ColdRate: b.cfg.ColdRate,
		Serial: b.cfg.serial, OpenFiles: b.cfg.OpenFiles, LapsFrom: b.cfg.lapsFrom, ThroughMin: b.cfg.ThroughMin,
		ProducerBytes: b.cfg.ProducerBytes / int64(n), Grace: clock.Millis(b.cfg.GraceMillis),
		RetentionCheck:   clock.Millis(b.cfg.CheckMillis),
		JournalRetention: clock.Millis(max(b.cfg.JournalMillis, 0)),
	}, n, b.known())
	if err != nil {
		return err
	}
	b.shards, b.directory, b.opening = shards, directory, rep
	wasWrite, err := b.exposed()
	if err != nil {
		return err
	}
	b.mayHaveLost = (b.cfg.Durability == segment.Write || wasWrite != "") && !rep.Clean && rep.Logs > 0
	b.report(rep)
	if b.others != nil && rep.Clean && wasWrite != "" && wasWrite != exposedLost {
		// If this start ends before it registers, the next one cannot tell that the last stop was clean.
		err := b.cfg.FS.Remove(filepath.Join(b.cfg.DataDir, exposedFile))
		if err = cmp.Or(err, b.cfg.FS.SyncDir(b.cfg.DataDir)); err != nil {
			return fmt.Errorf("engine: %w", err)
		}
	}
	known := func(id protocol.TopicID) bool { return b.quorum.Image().TopicByID(id) != nil }
	return coord.ForgetDeleted(b.cfg.FS, b.cfg.DataDir, known, b.cfg.Log)
}

func (b *Broker) report(rep segment.Report) {
	log := b.cfg.Log
	log.Info("storage open", "clean", rep.Clean, "logs", rep.Logs, "replayed", rep.Replayed,
		"dropped", rep.Dropped, "direct", rep.Direct)
	if !rep.Direct {
		log.Warn("the file system has no O_DIRECT: writes go through the page cache",
			"dir", b.cfg.DataDir)
	}
	for _, d := range rep.Quarantined {
		log.Warn("not in the metadata: moved to quarantine", "dir", d)
	}
	for _, n := range rep.Notes {
		log.Warn("storage: " + n)
	}
}

// known is what the image says should be on disk.
func (b *Broker) known() segment.Known {
	img := b.quorum.Image()
	b.opened = img
	configs := newResolver(&b.cfg)
	k := segment.Known{Deleted: deletedTopics(img)}
	for _, t := range img.Topics() {
		k.Topics = append(k.Topics, segment.KnownTopic{
			ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)),
			Config: logConfig(t.Name, configs.Topic(img, t)),
		})
	}
	return k
}

func (b *Broker) openRings() error {
	if b.cfg.IO != "epoll" {
		works, why := netio.Probe()
		if works { // with one small ring: locked memory may still be too little for all
			err := b.makeRings("uring", netio.NewUring)
			if err == nil {
				return nil
			}
			why = err.Error()
		}
		if b.cfg.IO == "uring" {
			return fmt.Errorf("engine: io_uring cannot be used: %s", why)
		}
		b.cfg.Log.Warn("io_uring is not to be had here; using epoll", "why", why)
	}
	return b.makeRings("epoll", netio.NewEpoll)
}

// makeRings makes one for each core, or none.
func (b *Broker) makeRings(io string, mk func(netio.Options) (netio.Ring, error)) error {
	var rings []netio.Ring
	for range b.cfg.Cores {
		r, err := mk(netio.Options{Peers: func(i int32) netio.Ring { return b.rings[i] }, Mapped: vfs.Mapped{}})
		if err != nil {
			for _, made := range rings {
				_ = made.Close()
			}
			return fmt.Errorf("engine: %s ring: %w", io, err)
		}
		rings = append(rings, r)
	}
	b.io, b.rings = io, rings
	return nil
}

func (b *Broker) listen() error {
	for _, l := range b.cfg.Listeners {
		fd, bound, err := listenSoon(l.Bind)
		if err != nil {
			return fmt.Errorf("engine: listener %s: %w", l.Name, err)
		}
		b.fds = append(b.fds, fd)
		l.Bind = bound
		_, port, _ := net.SplitHostPort(bound)
		if n, _ := strconv.Atoi(port); l.Port == 0 {
			l.Port = int32(n)
		}
		b.bound = append(b.bound, l)
	}
	return nil
}

// portPatience: after a kill -9 the kernel frees what an io_uring held, the listening
// socket too, some moments after the process is gone.
const portPatience = time.Second

// listenSoon listens, and waits a little for a port that is taken. The data directory is
// locked by now, so it is not another broker of ours that we wait for.
func listenSoon(addr string) (fd int32, bound string, err error) {
	for until := time.Now().Add(portPatience); ; time.Sleep(5 * time.Millisecond) {
		fd, bound, err = netio.Listen(addr, 1024)
		if !errors.Is(err, unix.EADDRINUSE) || time.Now().After(until) {
			return fd, bound, err
		}
	}
}

// buildCores builds and joins the cores; wake makes one of them look at its inbox. Their
// first turns install the image and accept connections.
func (b *Broker) buildCores(wake func(core int), addrs func(fd int32) (local, remote string)) {
	for i := range b.cfg.Cores {
		p := parts{
			id: i, cfg: &b.cfg, pool: b.pools[i], quorum: b.quorum,
			dir: b.directory, bound: b.bound, addrs: addrs, placed: b.opening.Moved, opened: b.opened, epoch: b.epoch,
		}
		if i < len(b.shards) {
			p.shard = b.shards[i]
		}
		c := newCore(p)
		c.onFatal = b.fail
		c.inbox.wake = func() { wake(i) }
		b.cores = append(b.cores, c)
	}
	link(b.cores)
	fds := b.fds
	b.cores[0].inbox.Post(func(c *Core) { c.net.Listen(fds) })
	if b.built.Store(true); b.others != nil {
		b.meetPeers()
	}
}

// launch builds the cores and starts their threads.
func (b *Broker) launch() error {
	b.buildCores(func(core int) { b.rings[core].Wake() }, socketAddrs)
	if most := b.cores[0].net.FrameMax(); most < int64(b.cfg.RequestMaxBytes) {
		b.cfg.Log.Warn("memory is too small for the largest requests: larger ones are refused",
			"socket.request.max.bytes", b.cfg.RequestMaxBytes, "taken", most,
			"core_memory", b.pools[0].Budget())
	}
	server := sched.Server{Cores: len(b.cores), Port: int(b.bound[0].Port)}
	if b.others == nil {
		server.Dir = cmp.Or(b.cfg.JournalDir, b.cfg.DataDir)
	}
	cpus := server.Processors()
	spare := sched.Beside(cpus)
	for i, cpu := range cpus {
		b.drivers = append(b.drivers, &driver{
			core: b.cores[i], ring: b.rings[i], jobs: b.jobs, spare: spare, cpu: cpu, done: make(chan struct{}),
		})
	}
	for _, d := range b.drivers {
		go d.run(b.cfg.Clock)
	}
	return nil
}

// LimitMemory sets how much off-heap memory all cores may take together, at most what they
// were started with. What is over goes back to the kernel in steps, one at each call.
func (b *Broker) LimitMemory(bytes int64) {
	each := min(bytes, b.cfg.MemoryBytes) / int64(len(b.cores))
	for _, c := range b.cores {
		c.inbox.Post(func(c *Core) { c.limitMemory(each) })
	}
}

// Stop ends the broker cleanly: no new connections, requests in flight finish,
// everything is flushed.
func (b *Broker) Stop(ctx context.Context) error {
	handover := clock.Longest
	if end, has := ctx.Deadline(); has {
		handover = time.Until(end) / 2 // the rest is for requests and storage
	}
	b.beginStop(handover)
	for _, d := range b.drivers {
		select {
		case <-d.done:
		case <-ctx.Done():
			return fmt.Errorf("engine: stop: %w", ctx.Err())
		}
	}
	b.jobs.wait()
	if b.others != nil {
		b.signOff()
	}
	return b.release()
}

// beginStop gives other brokers and clients so long at most to do without this one.
func (b *Broker) beginStop(handover time.Duration) {
	if b.others != nil {
		b.cores[0].inbox.Post(func(c *Core) {
			c.member.stopBy = c.now.Mono.Add(handover)
			c.leave()
		})
		return
	}
	for _, c := range b.cores {
		c.inbox.Post((*Core).stop)
	}
}

// release closes what is open, in the reverse order of opening. The cores have ended
// or were never started.
func (b *Broker) release() error {
	var errs []error
	if b.quorum != nil {
		errs = append(errs, b.quorum.Close())
	}
	if b.shards != nil {
		errs = append(errs, segment.Close(b.shards))
	}
	for _, r := range b.rings {
		errs = append(errs, r.Close())
	}
	if len(b.cores) == 0 {
		for _, fd := range b.fds {
			_ = unix.Close(int(fd))
		}
	}
	for _, unlock := range b.unlock {
		errs = append(errs, unlock())
	}
	return errors.Join(errs...)
}

// Listeners are the addresses that were bound, in the order of the configuration.
func (b *Broker) Listeners() []Listener { return b.bound }

// IO is the engine in use: "uring" or "epoll".
func (b *Broker) IO() string { return b.io }

// socketAddrs are both ends of a connected socket without ports, "" when unknown.
func socketAddrs(fd int32) (local, remote string) {
	if sa, err := unix.Getsockname(int(fd)); err == nil {
		local = hostOf(sa)
	}
	if sa, err := unix.Getpeername(int(fd)); err == nil {
		remote = hostOf(sa)
	}
	return local, remote
}

func hostOf(sa unix.Sockaddr) string {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return net.IP(a.Addr[:]).String()
	case *unix.SockaddrInet6:
		return net.IP(a.Addr[:]).String()
	}
	return ""
}

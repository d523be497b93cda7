package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"millrace/test/traffic"
)

// The other faults delete segments of a MiB. Those of this one are read through the page cache, sent without a copy and
// deleted in steps.
var (
	largeTopic = traffic.Topic{Name: "large-kept-short", Partitions: 2, Configs: map[string]string{
		"segment.bytes": "50000000", "retention.bytes": "60000000"}}
	largeCompacted = traffic.Topic{Name: "large-compacted", Partitions: 1, Configs: map[string]string{
		"segment.bytes": "50000000", "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}}
)

// largeTrial is a broker whose old records slow readers ask for, while their files go.
type largeTrial struct {
	*trial
	b       *broker
	admin   *kgo.Client
	dirs    []string
	readers *slowReaders

	reclaimed int64 // KiB
}

var largeHarms = []struct {
	name string
	do   func(x *largeTrial, ctx context.Context, round int) error
}{
	{"delete-records", (*largeTrial).deleteRecords},
	{"reclaim", (*largeTrial).reclaim},
	{"other-directory", (*largeTrial).changeDirectory},
	{"other-core", (*largeTrial).changeCore},
	{"kill", func(x *largeTrial, ctx context.Context, round int) error { return x.restart(ctx, round, x.b.kill) }},
	{"stop", func(x *largeTrial, ctx context.Context, round int) error { return x.restart(ctx, round, x.b.stop) }},
}

func (t *trial) large(ctx context.Context) error {
	t.cores = 2 // with a journal each, so that partitions can move
	x := &largeTrial{trial: t, b: t.broker(t.scratch, "memory.bytes=268435456", "journal.count=2")}
	x.dirs = []string{x.b.data, x.b.data + "-2"}
	x.b.data = strings.Join(x.dirs, ",")
	if err := x.b.start(ctx, t.life(0)); err != nil {
		return err
	}
	x.admin = traffic.Dial(x.b.addr, kgo.ProducerBatchCompression(kgo.NoCompression()))
	t.later(x.admin.Close)
	if err := traffic.Create(ctx, x.admin, largeTopic, largeCompacted); err != nil {
		return err
	}
	x.readers = startSlowReaders(x.b.addr, t.seed)
	defer x.readers.Close()
	var deck []int
	err := t.repeat(t.rounds, func(round int) error {
		limit, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		if len(deck) == 0 {
			deck = t.rng.Perm(len(largeHarms))
		}
		harm := largeHarms[deck[0]]
		deck = deck[1:]
		t.detail("round %d: %s, %s", round, x.b.last, harm.name)
		return cmp.Or(x.write(limit), x.read(limit), harm.do(x, limit, round), x.read(limit), x.b.gone())
	})
	t.figure["batches_read"], t.figure["mb_read"] = x.readers.batches.Load(), x.readers.bytes.Load()/1e6
	t.figure["mb_reclaimed"] = x.reclaimed >> 10
	if x.readers.Close(); err != nil {
		return errors.Join(err, x.readers.Errors())
	}
	return cmp.Or(x.nothingLeft(ctx), x.b.stop())
}

// write gives each partition about a segment.
func (x *largeTrial) write(ctx context.Context) error {
	noise := make([]byte, 900_000)
	for i := range noise {
		noise[i] = byte(x.rng.Uint32())
	}
	var records []*kgo.Record
	for _, at := range traffic.Places(largeTopic, largeCompacted) {
		for bytes := 0; bytes < 40_000_000; {
			value := noise[x.rng.IntN(len(noise)):]
			value = value[:len(value)>>x.rng.IntN(6)]
			records = append(records, &kgo.Record{Topic: at.Topic, Partition: at.Partition, Value: value,
				Key: fmt.Append(keyOf(at), x.rng.IntN(500))})
			bytes += len(value)
		}
	}
	return x.admin.ProduceSync(ctx, records...).FirstErr()
}

// read leaves the disk to the readers for some answers: beside writers they get less from the page cache.
func (x *largeTrial) read(ctx context.Context) error {
	until := x.readers.answers.Load() + 4*slowReaderCount
	err := traffic.WaitFor(ctx, time.Minute, "readers are answered", func() bool {
		return x.readers.answers.Load() >= until || x.readers.Errors() != nil
	})
	return cmp.Or(x.readers.Errors(), err)
}

func (x *largeTrial) deleteRecords(ctx context.Context, _ int) error {
	all := kadm.Offsets{}
	all.Add(kadm.Offset{Topic: largeTopic.Name, Partition: x.rng.Int32N(largeTopic.Partitions), At: -1})
	done, err := kadm.NewClient(x.admin).DeleteRecords(ctx, all)
	return cmp.Or(err, done.Error())
}

// reclaim has the kernel take back the pages of all segments, as it does when memory is short.
func (x *largeTrial) reclaim(context.Context, int) error {
	pid, err := unix.PidfdOpen(x.b.Pid(), 0)
	if err != nil {
		return fmt.Errorf("chaos: pidfd: %w", err)
	}
	defer unix.Close(pid)
	before, _ := x.b.Status("RssFile")
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", x.b.Pid()))
	for line := range strings.Lines(string(maps)) {
		var span [2]uintptr // an iovec
		if n, _ := fmt.Sscanf(line, "%x-%x", &span[0], &span[1]); n == 2 && strings.HasSuffix(line, ".log\n") {
			span[1] -= span[0]
			// It may be unmapped by now; and without the right to do this, nothing is taken.
			_, _, _ = unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(pid), uintptr(unsafe.Pointer(&span)), 1,
				unix.MADV_PAGEOUT, 0, 0)
		}
	}
	after, _ := x.b.Status("RssFile")
	x.reclaimed += max(before-after, 0)
	return err
}

func (x *largeTrial) changeDirectory(ctx context.Context, _ int) error {
	var all kadm.TopicsSet
	for _, at := range traffic.Places(largeTopic, largeCompacted) {
		all.Add(at.Topic, at.Partition)
	}
	dir := filepath.Join(x.dirs[x.rng.IntN(len(x.dirs))], "log")
	_, err := kadm.NewClient(x.admin).AlterBrokerReplicaLogDirs(ctx, 1, kadm.AlterReplicaLogDirsReq{dir: all})
	return err
}

// changeCore asks; a partition that is busy stays where it is.
func (x *largeTrial) changeCore(context.Context, int) error {
	for _, at := range traffic.Places(largeTopic, largeCompacted) {
		body := fmt.Sprintf(`{"topic":%q,"partition":%d,"core":%d}`, at.Topic, at.Partition, x.rng.IntN(x.b.last.cores))
		resp, err := http.Post("http://"+x.b.Admin+"/v1/partitions/move", "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		_ = resp.Body.Close()
		if !slices.Contains([]int{http.StatusOK, http.StatusConflict, http.StatusServiceUnavailable}, resp.StatusCode) {
			return fmt.Errorf("chaos: a move answers %s", resp.Status)
		}
	}
	return nil
}

func (x *largeTrial) restart(ctx context.Context, round int, end func() error) error {
	x.readers.lives.Add(1)
	defer x.readers.lives.Add(1)
	if err := end(); err != nil {
		return err
	}
	return x.b.start(ctx, x.life(round))
}

// nothingLeft waits until the space of deleted files is back: nobody reads any more.
func (x *largeTrial) nothingLeft(ctx context.Context) error {
	var left []string
	err := traffic.WaitFor(ctx, 30*time.Second, "what is deleted is gone", func() bool {
		left = x.b.Deleted()
		for _, dir := range x.dirs {
			for _, pattern := range []string{"*/*.deleted", "*-delete"} {
				names, _ := filepath.Glob(filepath.Join(dir, "log", pattern))
				left = append(left, names...)
			}
		}
		return len(left) == 0
	})
	if err != nil {
		return fmt.Errorf("%w: %q", err, left)
	}
	return nil
}

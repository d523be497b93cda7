package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/bench/process"
	"millrace/test/checker"
	"millrace/test/traffic"
)

const (
	bitesWithin = 40 * time.Second // until a fault meets the broker's I/O
	leavesAfter = 3 * time.Second  // until the broker has left
	exitDisk    = 74
)

// eio makes blocks of the disk fail, one site of the broker's I/O a round, each round on
// a broker of its own.
func (t *trial) eio(ctx context.Context) error {
	if t.mutant {
		return t.eioMutant(ctx)
	}
	return t.eioRun(ctx)
}

// eioMutant runs a build that waits out errors of segments and checkpoints: its disk
// works again, and it would forget what is lost. The harness must notice.
func (t *trial) eioMutant(ctx context.Context) error {
	bin, err := process.Build(ctx, t.scratch, "mutants")
	if err != nil {
		return err
	}
	t.bin = bin
	if err := os.Setenv("MILLRACE_MUTANT", "retry-checkpoint"); err != nil {
		return err
	}
	t.skip = slices.IndexFunc(failSites, func(s failSite) bool { return s.name == "segment-write" })
	err = t.eioRun(ctx)
	return t.caught(err, len(t.findings) > 0)
}

func (t *trial) eioRun(ctx context.Context) error {
	bitten := map[string]int{}
	t.figure["bitten_by_site"] = bitten
	next := t.skip
	return t.onEachFS(ctx, func(ctx context.Context, fs string, rounds int) error {
		m, err := t.machine(ctx, diskKind{fs, true, 6 << 30})
		if err != nil {
			return err
		}
		e := &breakage{t: t, m: m, bitten: bitten}
		return t.repeat(rounds, func(round int) error {
			site := &failSites[next%len(failSites)]
			next++
			began := time.Now()
			if err := e.round(ctx, site, round); err != nil {
				return fmt.Errorf("%s: %w", site.name, err)
			}
			t.detail("%s, round %d: %s, %s", fs, round, site.name, time.Since(began).Round(time.Millisecond))
			return nil
		})
	})
}

// breakage is a machine whose disk breaks and is mended again.
type breakage struct {
	t      *trial
	m      *machine
	bitten map[string]int // by site
}

// round is one fault, its repair, and the judgement.
func (e *breakage) round(ctx context.Context, site *failSite, round int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	t := e.t
	mark := len(t.undo)
	t.newHistory()
	b := t.broker(filepath.Join(e.m.mount, fmt.Sprint("round-", round)))
	if t.cores = 0; site.early {
		t.cores = 1 // what only comes when every core has swept comes sooner
	}
	w, err := t.open(ctx, b, fillTopic)
	if err != nil {
		return err
	}
	if err := traffic.WaitFor(ctx, 20*time.Second, "the load runs", func() bool {
		_, acked, _ := t.h.Counts()
		return acked > 100
	}); err != nil {
		return err
	}
	if site.early {
		if err := e.arm(w.b, site); err != nil {
			return err
		}
	}
	calm := e.stir(ctx, w, site.metadata)
	t.later(calm)
	if !site.early {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(t.moment()):
		}
	}
	switch site.when {
	case serving:
		err = e.whileServing(ctx, w, site, round)
	case starting:
		err = e.atStart(ctx, w, site, round)
	default:
		err = e.whileReading(ctx, w, site, round)
	}
	if err != nil {
		return err
	}
	calm()
	if err := w.finish(ctx, round); err != nil {
		return err
	}
	for len(t.undo) > mark {
		t.undone()
	}
	return os.RemoveAll(b.data)
}

// stir keeps all of the broker's I/O going: journals that fill up, and so segments,
// indexes and checkpoints; with metadata also the quorum's log.
func (e *breakage) stir(ctx context.Context, w *world, metadata bool) (calm func()) {
	f, admin := newFiller(e.t.h, w.b.addr), traffic.Dial(w.b.addr)
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	wait.Go(func() {
		_ = traffic.Every(ctx, 5*time.Millisecond, func() error { _ = f.write(ctx, 8, 200_000); return nil })
	})
	wait.Go(func() {
		for metadata && ctx.Err() == nil {
			_ = alterMuch(ctx, admin, 10)
		}
	})
	return func() {
		cancel()
		f.cl.Close()
		admin.Close()
		wait.Wait()
	}
}

// arm breaks the site's blocks.
func (e *breakage) arm(b *broker, site *failSite) error {
	// A read that fails once is tried again by the kernel: nobody would learn of it.
	bad := &badBlocks{reads: site.reads, writes: site.writes, flushes: site.flushes,
		lasting: site.reads || e.t.rng.IntN(2) == 0}
	if len(site.words) > 0 {
		bad.holds = beginsWith(site.words...)
	}
	e.m.disk.fail(bad)
	return e.place(b, site)
}

// bites waits until the fault has met the broker. Files grow and come meanwhile, so that
// where they lie is asked again and again.
func (e *breakage) bites(ctx context.Context, b *broker, site *failSite, alive func() bool) error {
	for end := time.Now().Add(bitesWithin); alive(); time.Sleep(5 * time.Millisecond) {
		if n, _ := e.m.disk.bitten(); n > 0 {
			break
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return fmt.Errorf("chaos: the fault did not bite within %s", bitesWithin)
		}
		if err := e.place(b, site); err != nil {
			return err
		}
	}
	if n, _ := e.m.disk.bitten(); n == 0 {
		return errors.New("chaos: the fault did not bite\n" + b.LastWords())
	}
	e.bitten[site.name]++
	return nil
}

// place says where the site's files are by now.
func (e *breakage) place(b *broker, site *failSite) error {
	at, err := blocksOf(site.paths(b)...)
	if n, _ := e.m.disk.bitten(); n > 0 && err != nil {
		return nil // it bit meanwhile, and xfs has shut down: no file can be opened
	}
	e.m.disk.move(at)
	return err
}

// mend repairs the disk: it works again, after a power loss or without one.
func (e *breakage) mend() error {
	if e.t.rng.IntN(2) == 0 {
		if _, err := e.m.powerOff(e.t.rng); err != nil {
			return err
		}
	}
	e.m.disk.fail(nil)
	return e.remount()
}

// remount takes the filesystem away and mounts it again: nothing of it is in memory then.
func (e *breakage) remount() error {
	if err := e.m.clear(); err != nil {
		return err
	}
	return e.m.powerOn()
}

// whileServing breaks the disk under load: the broker leaves, and says why.
func (e *breakage) whileServing(ctx context.Context, w *world, site *failSite, round int) error {
	if !site.early {
		if err := e.arm(w.b, site); err != nil {
			return err
		}
	}
	if err := e.bites(ctx, w.b, site, w.b.Alive); err != nil {
		return err
	}
	w.bitten++
	if err := e.leaves(w.b, site); err != nil {
		return err
	}
	if err := e.mend(); err != nil {
		return err
	}
	return w.b.start(ctx, e.t.life(round))
}

// leaves waits for the end of a broker whose disk failed.
func (e *breakage) leaves(b *broker, site *failSite) error {
	_, first := e.m.disk.bitten()
	select {
	case <-b.Done():
		e.t.longest("exit_ms_max", time.Since(first))
	case <-time.After(leavesAfter):
		e.t.finding("%s failed, and %s later the broker is still there\n%s", site.name, leavesAfter, b.LastWords())
		b.Kill()
	}
	return e.saysWhy(b, site)
}

// saysWhy judges how the broker left.
func (e *breakage) saysWhy(b *broker, site *failSite) error {
	words := b.LastWords()
	if code, _ := b.Wait(time.Minute); code != exitDisk {
		e.t.finding("%s failed, and the broker left with code %d, not %d\n%s", site.name, code, exitDisk, words)
	}
	for _, w := range []string{"input/output error", "read-only file system", "structure needs cleaning"} {
		if strings.Contains(words, w) {
			return nil
		}
	}
	e.t.finding("%s failed, and the broker did not say so\n%s", site.name, words)
	return nil
}

// atStart breaks the disk under a broker that starts after a kill: it says that, leaves,
// at once or soon, and has changed nothing that the next start needs.
func (e *breakage) atStart(ctx context.Context, w *world, site *failSite, round int) error {
	err := traffic.WaitFor(ctx, bitesWithin, "there is something to read", func() bool {
		at, err := blocksOf(site.paths(w.b)...)
		return err == nil && len(at) > 0 || len(site.files) == 0
	})
	if err != nil {
		return err
	}
	if err := w.b.kill(); err != nil {
		return err
	}
	if err := e.remount(); err != nil {
		return err
	}
	if err := e.arm(w.b, site); err != nil {
		return err
	}
	var outcome error
	started := make(chan struct{})
	go func() {
		outcome = w.b.start(ctx, e.t.life(round))
		close(started)
	}()
	err = e.bites(ctx, w.b, site, func() bool {
		select {
		case <-started:
			return outcome == nil && w.b.Alive()
		default:
			return true
		}
	})
	<-started
	if err != nil {
		w.b.Kill()
		return errors.Join(err, outcome)
	}
	w.bitten++
	switch err := outcome; {
	case err == nil: // what failed is asked for a moment later
		if err := e.leaves(w.b, site); err != nil {
			return err
		}
	case !errors.Is(err, errNoStart):
		return err
	default:
		if err := e.saysWhy(w.b, site); err != nil {
			return err
		}
	}
	if err := e.mend(); err != nil {
		return err
	}
	return w.b.start(ctx, e.t.life(round))
}

// whileReading breaks blocks of old records: who reads them gets an error, nobody else
// notices, unless a checkpoint has to change one of those blocks.
func (e *breakage) whileReading(ctx context.Context, w *world, site *failSite, round int) error {
	if err := w.b.stop(); err != nil { // so that all of it is in files, and not in memory
		return err
	}
	if err := e.remount(); err != nil {
		return err
	}
	if err := e.arm(w.b, site); err != nil {
		return err
	}
	if err := w.b.start(ctx, e.t.life(round)); err != nil {
		return err
	}
	over, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, 1)
	go func() { answers <- e.readOld(over, w) }()
	if err := e.bites(ctx, w.b, site, w.b.Alive); err != nil {
		return err
	}
	w.bitten++
	err := e.goesOn(ctx, w, "records are taken while others cannot be read")
	time.Sleep(100 * time.Millisecond)
	cancel()
	if err := errors.Join(err, <-answers); err != nil {
		return err
	}
	e.m.disk.fail(nil)
	if err := e.goesOn(ctx, w, "records are taken when the disk works again"); err != nil || w.b.Alive() {
		return err
	}
	// To cut or write a file within a block the kernel reads that. Then it is a change that has failed: that latches.
	if !failedChange.MatchString(w.b.LastWords()) {
		return w.b.gone()
	}
	if err := errors.Join(e.saysWhy(w.b, site), e.mend()); err != nil {
		return err
	}
	return w.b.start(ctx, e.t.life(round))
}

var failedChange = regexp.MustCompile(`the disk failed.*: checkpoint: (cut|write) `)

// goesOn waits for more acknowledgements, or for the broker's end.
func (e *breakage) goesOn(ctx context.Context, w *world, what string) error {
	_, before, _ := e.t.h.Counts()
	return traffic.WaitFor(ctx, 10*time.Second, what, func() bool {
		_, acked, _ := e.t.h.Counts()
		return acked > before+200 || !w.b.Alive()
	})
}

// readOld reads logs from their starts, as long as it may. An answer is an error or
// records: none of both would let a reader wait for ever.
func (e *breakage) readOld(ctx context.Context, w *world) error {
	v := kversion.Stable()
	v.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // names, not ids
	cl := traffic.Dial(w.b.addr, kgo.MaxVersions(v))
	defer cl.Close()
	refused := 0
	defer func() { e.t.figure["reads_refused"] = refused }()
	all := append([]checker.Place{{Topic: fillTopic.Name}}, w.places...)
	for i := 0; ctx.Err() == nil; i++ {
		p := all[i%len(all)]
		req := kmsg.NewPtrFetchRequest()
		req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 200, 1, 1<<20
		top := kmsg.NewFetchRequestTopic()
		top.Topic = p.Topic
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, 0, 1<<20
		top.Partitions = append(top.Partitions, part)
		req.Topics = append(req.Topics, top)
		raw, err := cl.Broker(1).RetriableRequest(ctx, req)
		if err != nil {
			continue // the end, or the broker is gone, which the caller finds
		}
		resp := raw.(*kmsg.FetchResponse)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return fmt.Errorf("chaos: a fetch of %s/%d was answered with %d topics", p.Topic, p.Partition,
				len(resp.Topics))
		}
		got := &resp.Topics[0].Partitions[0]
		switch err := kerr.ErrorForCode(got.ErrorCode); {
		case err != nil && !errors.Is(err, kerr.KafkaStorageError):
			return fmt.Errorf("chaos: records of %s/%d that cannot be read: %w", p.Topic, p.Partition, err)
		case err != nil:
			refused++
		case len(got.RecordBatches) == 0 && got.HighWatermark > 0:
			return fmt.Errorf("chaos: a fetch of %s/%d from 0 got nothing, of %d", p.Topic, p.Partition,
				got.HighWatermark)
		}
	}
	return nil
}

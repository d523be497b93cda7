package segment

import (
	"log/slog"
	"syscall"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// cleanOne makes a world of one log with several megabytes to compact.
func cleanOne(t *testing.T, cfg CleanerConfig) *cleanWorld {
	w := &cleanWorld{rig: newRig(t, 3), logs: map[protocol.TopicPartition]*cleanModel{}}
	w.topic(1, 1, cleanConfig(200_000))
	tp := protocol.TopicPartition{Topic: topicID(1)}
	w.keys, w.logs[tp] = append(w.keys, tp), &cleanModel{}
	w.o.JournalMax = 8 << 20
	w.open()
	off := cfg
	off.Disabled = true
	w.shards[0].ConfigureCleaner(off)
	for w.logs[tp].end() < 6000 {
		w.act()
		w.turn()
		w.perform(len(w.waiting))
	}
	w.settle()
	return w
}

// TestCleanerIsThrottled: what a round reads and writes stays within
// log.cleaner.io.max.bytes.per.second.
func TestCleanerIsThrottled(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis, cfg.BytesPerSecond = 100, 200_000
	w := cleanOne(t, cfg)
	s := w.shards[0]
	s.ConfigureCleaner(cfg)
	var moved, seconds float64
	for seconds = 0; s.Stats().Cleaner.Runs == 0; seconds += 0.05 {
		if seconds > 600 {
			t.Fatal("it never ends")
		}
		w.now.Mono += 49e6
		w.turn()
		w.perform(len(w.waiting))
		st := s.Stats().Cleaner
		moved = float64(st.ReadBytes + st.WrittenBytes)
		if moved > cfg.BytesPerSecond*seconds+4*leastStep {
			t.Fatalf("%.0f bytes in %.2f s", moved, seconds)
		}
	}
	if moved < 300_000 || moved < cfg.BytesPerSecond*seconds/3 {
		t.Errorf("only %.0f bytes in %.1f s", moved, seconds)
	}
	w.check(nil)
	w.stop()
}

// Moves and truncations wait for its end.
func TestThrottledCleanerStopsAtOnce(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis, cfg.BytesPerSecond = 100, 1000
	w := cleanOne(t, cfg)
	s := w.shards[0]
	s.ConfigureCleaner(cfg)
	for c := &s.clean; c.now == nil || c.now.state != cleanReady || s.Next() <= w.now.Mono; {
		w.now.Mono += 49e6
		w.turn()
		w.perform(len(w.waiting))
	}
	if s.stopsCleaning(s.clean.now.log); s.Next() > w.now.Mono {
		t.Errorf("it sleeps for %v", s.Next().Sub(w.now.Mono))
	}
	w.stop()
}

// TestCleanerWaitsForSpace: on a full disk no round begins for some seconds after one that
// had no space, though every change of the metadata has all logs looked at.
func TestCleanerWaitsForSpace(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis = 100
	w := cleanOne(t, cfg)
	s := w.shards[0]
	w.fs.SetCapacity(w.fs.Used())
	s.ConfigureCleaner(cfg)
	for range 12_000 / 50 {
		for l := range w.logs {
			s.Configure(w.log(l), w.log(l).Config())
		}
		w.now.Mono += 49e6
		w.turn()
		w.perform(len(w.waiting))
	}
	if n := s.Stats().Cleaner.Failed; n == 0 || n > 3 {
		t.Errorf("%d rounds in 12 s", n)
	}
	w.fs.SetCapacity(0)
	for range 12_000 / 50 {
		w.now.Mono += 49e6
		w.turn()
		w.perform(len(w.waiting))
	}
	if s.Stats().Cleaner.Runs == 0 {
		t.Error("nothing is cleaned when there is space again")
	}
	w.check(nil)
	w.stop()
}

// TestCleanerGivesWay: a clean stop does not wait for a round, and what is left of it is
// cleared away.
func TestCleanerGivesWay(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis, cfg.BytesPerSecond = 100, 10_000
	w := cleanOne(t, cfg)
	s := w.shards[0]
	s.ConfigureCleaner(cfg)
	for !s.Stats().Cleaner.Running {
		w.now.Mono += 49e6
		w.turn()
		w.perform(len(w.waiting))
	}
	w.stop()
	w.open()
	w.check(nil)
	w.eager()
	w.rest()
	if st := w.shards[0].Stats().Cleaner; st.Runs == 0 || st.RecordsOut >= st.RecordsIn {
		t.Errorf("after the next start: %+v", st)
	}
	w.check(nil)
	w.files()
	w.stop()
}

// An operator has set cleanup.policy=compact by mistake, and takes it back after so many steps of the round.
func TestCompactionIsTakenBack(t *testing.T) {
	for steps := range 12 {
		cfg := DefaultCleaner()
		cfg.BackoffMillis = 100
		w := cleanOne(t, cfg)
		s, l := w.shards[0], w.log(w.keys[0])
		s.ConfigureCleaner(cfg)
		for n := 0; n <= steps; w.turn() {
			w.now.Mono += 49e6
			if w.perform(len(w.waiting)); s.clean.now != nil || n > 0 {
				n++
			}
		}
		allowed, back := s.Stats().Cleaner.Swaps, l.Config()
		if t := s.clean.now; t != nil && t.state == cleanCommitting {
			allowed++
		}
		back.Compact = false
		s.Configure(l, back)
		if w.rest(); s.Stats().Cleaner.Swaps > allowed {
			t.Errorf("after %d steps: %d swaps, not %d", steps, s.Stats().Cleaner.Swaps, allowed)
		}
		w.stop()
	}
}

func TestCleanerGoesOnAfterAMistakenRate(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis = 100
	w := cleanOne(t, cfg)
	for _, rate := range []float64{0, 1e9} {
		cfg.BytesPerSecond = rate
		w.shards[0].ConfigureCleaner(cfg)
		for range 200 {
			w.now.Mono += 49e6
			w.turn()
			w.perform(len(w.waiting))
		}
		if runs := w.shards[0].Stats().Cleaner.Runs; (runs > 0) != (rate > 0) {
			t.Errorf("%d rounds at %g bytes a second", runs, rate)
		}
	}
	w.stop()
}

// TestCleanerOff: log.cleaner.enable=false leaves everything as it is.
func TestCleanerOff(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.Disabled = true
	w := cleanOne(t, cfg)
	w.rest()
	if st := w.shards[0].Stats().Cleaner; st.Runs+st.Swaps+st.ReadBytes > 0 {
		t.Errorf("it cleaned: %+v", st)
	}
	w.check(nil)
	w.stop()
}

// A core has asked for the cleaner in vain, and then has nothing to compact any more.
func TestCleanerIsNotKeptForWhoNeedsNone(t *testing.T) {
	cfg := DefaultCleaner()
	cfg.BackoffMillis = 100
	w := cleanOne(t, cfg)
	s, l := w.shards[0], w.log(w.keys[0])
	all, other := &s.shared.cleaners, 1
	all.take(other, 1, new(bool))
	s.ConfigureCleaner(cfg)
	for !s.clean.queued {
		w.elapse(time.Second)
	}
	s.Configure(l, DefaultConfig())
	w.elapse(time.Second)
	if all.running.Add(-1); !all.take(other, 1, new(bool)) {
		t.Error("the other core waits for ever")
	}
	w.stop()
}

// TestCleanersTakeTurns: with one cleaner for all, the core that had it last gives way to
// one that asked in vain.
func TestCleanersTakeTurns(t *testing.T) {
	var c cleaners
	var queued [65]bool
	take := func(core, most int) bool { return c.take(core, most, &queued[core]) }
	if !take(0, 1) || take(64, 1) || take(0, 1) {
		t.Fatal("more than one at a time")
	}
	c.running.Add(-1)
	if take(0, 1) {
		t.Fatal("the same again, though another waits")
	}
	if !take(64, 1) {
		t.Fatal("not the one that waited")
	}
	c.running.Add(-1)
	if !take(0, 1) {
		t.Fatal("and back")
	}
	if !take(64, 2) || take(2, 2) {
		t.Fatal("two of two")
	}
}

// Wherever in a round the descriptors run out, what it has written does not stay on the disk.
func TestCleanerWithoutDescriptors(t *testing.T) {
	for skip := 0; ; skip++ {
		cfg := DefaultCleaner()
		cfg.BackoffMillis = 100
		w := cleanOne(t, cfg)
		faults := vfs.Faulty(w.fs)
		w.stop()
		w.use = faults
		w.open()
		s := w.shards[0]
		s.o.Log = slog.New(slog.DiscardHandler)
		s.ConfigureCleaner(cfg)
		until := func(done func(CleanerStats) bool) {
			for i := 0; !done(s.Stats().Cleaner); i++ {
				if i > 100_000 || s.Err() != nil {
					t.Fatalf("after %d calls: no end: %v", skip, s.Err())
				}
				w.now.Mono += 49e6
				w.turn()
				w.perform(len(w.waiting))
			}
		}
		const opening = vfs.CallOpen | vfs.CallRead | vfs.CallSyncDir
		faults.Add(&vfs.Rule{Calls: opening, Name: "/t1-0", Err: syscall.EMFILE, Skip: skip, Count: 6})
		until(func(st CleanerStats) bool { return st.Runs > 0 })
		failed := s.Stats().Cleaner.Failed
		faults.Clear()
		w.settle()
		w.files()
		if w.stop(); failed == 0 && skip > 20 {
			return
		}
	}
}

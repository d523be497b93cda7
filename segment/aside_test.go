package segment

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/partdir"
)

var secondTP = protocol.TopicPartition{Topic: topicID(2)}

// feed appends batches to the first and the second topic, as long as the first is served.
func (r *rig) feed(n int, want map[protocol.TopicPartition][]byte) {
	r.t.Helper()
	for i := range n {
		for _, tp := range []protocol.TopicPartition{firstTP, secondTP} {
			l := r.log(tp)
			v := makeBatch(r.t, 1, 5000, r.now.Wall, uint64(len(want[tp])+i))
			for k := 0; l.Fault() == nil && homeOf(l).Admit(len(v)) != Admitted; k++ {
				if k > 20_000 {
					r.dump()
					r.t.Fatalf("%s is never admitted", l.Topic)
				}
				r.turn()
				r.perform(len(r.waiting))
			}
			if l.Fault() == nil {
				homeOf(l).AppendLeader(l, v, 1, r.now.Wall)
				want[tp] = append(want[tp], v...)
			}
		}
		r.turn()
		r.perform(r.rng.IntN(8))
	}
}

func (r *rig) holds(when string, want map[protocol.TopicPartition][]byte) {
	r.t.Helper()
	for tp, bytesOf := range want {
		l := r.log(tp)
		if l.Fault() != nil {
			r.t.Fatalf("%s: %s is set aside: %v", when, l.Topic, l.Fault())
		}
		if got := r.readAll(l, 0, l.Marks().End, 50_000); !bytes.Equal(got, bytesOf) {
			r.t.Fatalf("%s: %s has %d bytes of %d", when, l.Topic, len(got), len(bytesOf))
		}
	}
}

// TestOneLogSetAside: an error of one log's names or rights, at any call, ends the service of
// that log alone. Nothing of it is lost: it is whole again when the cause is gone.
func TestOneLogSetAside(t *testing.T) {
	aside := 0
	for seed := range uint64(50) {
		t.Log("seed", seed)
		r := newRig(t, seed)
		faults := vfs.Faulty(r.fs)
		r.use = faults
		cfg := DefaultConfig()
		cfg.SegmentBytes = []int64{40_000, 1 << 30}[seed%2]
		r.topic(1, 1, cfg)
		r.topic(2, 1, cfg)
		r.open()
		want := map[protocol.TopicPartition][]byte{}
		if seed%3 > 0 {
			r.feed(r.rng.IntN(40), want)
		}
		calls := []vfs.Call{vfs.CallOpen, vfs.CallMkdir, vfs.CallRename, vfs.CallTruncate, vfs.CallSyncDir,
			vfs.CallRead, vfs.CallAny &^ (vfs.CallWrite | vfs.CallSync | vfs.CallClose)}
		faults.Add(&vfs.Rule{Name: "/t1-0", Calls: calls[r.rng.IntN(len(calls))],
			Err: vfs.OfNames[r.rng.IntN(len(vfs.OfNames))], Skip: r.rng.IntN(6)})
		r.feed(150, want)
		if err := r.shards[0].Err(); err != nil {
			t.Fatalf("seed %d: all storage has failed: %v", seed, err)
		}
		if r.log(firstTP).Fault() != nil {
			aside++
		}
		if r.log(secondTP).Fault() != nil {
			t.Fatalf("seed %d: the other log is set aside: %v", seed, r.log(secondTP).Fault())
		}
		r.now.Mono += 5e9
		if seed%4 == 0 {
			r.settle()
			r.crash(true)
		} else {
			r.stop()
		}
		if seed%5 == 0 { // and it is still there at the next start
			r.open()
			r.feed(60, want)
			r.now.Mono += 5e9
			r.stop()
		}
		faults.Clear()
		r.open()
		r.holds("mended", want)
		r.feed(60, want)
		r.holds("and used", want)
		r.stop()
		r.open()
		r.holds("and opened again", want)
		r.stop()
	}
	if aside < 15 {
		t.Fatalf("only %d logs were set aside: the faults do not bite", aside)
	}
}

// TestStartWithStrangeFiles: whatever is wrong with the files of one partition, or lies beside
// them, a start serves all others. When it is put right the partition is whole.
func TestStartWithStrangeFiles(t *testing.T) {
	const dir = "/data/log/t1-0"
	first := partdir.File(dir, 0, partdir.Log)
	for _, c := range []struct {
		name        string
		aside       bool
		spoil, mend func(files vfs.FS) error
	}{
		{"a segment is missing", true,
			func(f vfs.FS) error { return f.Rename(first, "/kept") },
			func(f vfs.FS) error { return f.Rename("/kept", first) }},
		{"all of it is missing", true,
			func(f vfs.FS) error { return f.Rename(dir, "/kept") },
			func(f vfs.FS) error { return f.Rename("/kept", dir) }},
		{"a file has the directory's name", true,
			func(f vfs.FS) error {
				if err := f.Rename(dir, "/kept"); err != nil {
					return err
				}
				return f.WriteFile(dir, []byte("x"))
			},
			func(f vfs.FS) error {
				_ = f.Remove(dir)
				return f.Rename("/kept", dir)
			}},
		{"a directory has the segment's name", true,
			func(f vfs.FS) error {
				if err := f.Rename(first, "/kept"); err != nil {
					return err
				}
				return f.MkdirAll(first)
			},
			func(f vfs.FS) error {
				if err := f.Remove(first); err != nil {
					return err
				}
				return f.Rename("/kept", first)
			}},
		{"the metadata is a directory", false,
			func(f vfs.FS) error {
				if err := f.Remove(filepath.Join(dir, partdir.Metadata)); err != nil {
					return err
				}
				return f.MkdirAll(filepath.Join(dir, partdir.Metadata, "x"))
			}, nil},
		{"strangers lie beside it", false,
			func(f vfs.FS) error {
				if err := f.MkdirAll("/data/journal/0123456789abcdef.journal"); err != nil {
					return err
				}
				long := strings.Repeat("n", 249)
				for _, d := range []string{"lost+found", "t9-0", long + "-12345", "x.y-delete", "-", "a-", "x-delete"} {
					if err := f.MkdirAll("/data/log/" + d + "/in"); err != nil {
						return err
					}
				}
				for _, n := range []string{"t8-0", "t2-7", ".lock", "z.y-delete", "recovery-point-offset-checkpoint",
					long[:200], "t1-0.AAAAAAAAAAAAAAAAAAAAAA-delete"} {
					if err := f.WriteFile("/data/log/"+n, nil); err != nil {
						return err
					}
				}
				return nil
			}, nil},
	} {
		for how := range 3 {
			t.Log(c.name, how)
			r := newRig(t, 0)
			cfg := DefaultConfig()
			cfg.SegmentBytes = 40_000
			r.topic(1, 1, cfg)
			r.topic(2, 1, cfg)
			r.open()
			want := map[protocol.TopicPartition][]byte{}
			r.feed(60, want)
			r.settle()
			if how == 0 {
				r.crash(false)
			} else {
				r.stop()
			}
			if err := c.spoil(r.fs); err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
			if how == 2 { // its file was there when the broker began
				r.open()
				r.feed(30, want)
				r.settle()
				r.crash(false)
			}
			r.open()
			if (r.log(firstTP).Fault() != nil) != c.aside {
				t.Fatalf("%s: set aside: %v", c.name, r.log(firstTP).Fault())
			}
			r.feed(60, want)
			r.settle()
			r.stop()
			if c.mend != nil {
				if err := c.mend(r.fs); err != nil {
					t.Fatalf("%s: %v", c.name, err)
				}
			}
			r.open()
			r.holds(c.name, want)
			r.stop()
		}
	}
}

// TestFilesLostWhileItRuns: a log whose files somebody removes is set aside by the next who needs
// them, and nobody makes files with holes in their place.
func TestFilesLostWhileItRuns(t *testing.T) {
	for _, long := range []bool{false, true} {
		r := newRig(t, 0)
		cfg := DefaultConfig()
		cfg.SegmentBytes = 40_000
		r.topic(1, 1, cfg)
		r.topic(2, 1, cfg)
		r.open()
		want := map[protocol.TopicPartition][]byte{}
		r.feed(60, want)
		r.settle()
		r.stop()
		r.open()
		if err := r.fs.Rename("/data/log/t1-0", "/kept"); err != nil {
			t.Fatal(err)
		}
		if long {
			r.feed(150, want)
		} else {
			r.feed(1, want)
		}
		r.now.Mono += 20e9
		r.stop()
		r.open()
		if r.log(firstTP).Fault() == nil || r.log(secondTP).Fault() != nil {
			t.Fatalf("set aside: %v, %v", r.log(firstTP).Fault(), r.log(secondTP).Fault())
		}
		delete(want, firstTP)
		r.holds("the other", want)
		r.stop()
	}
}

// TestFutureTimestampsAreTold: records from the future hold retention; the log says so once, with
// topic and partition.
func TestFutureTimestampsAreTold(t *testing.T) {
	r := newRig(t, 0)
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.RetentionMillis = 4000, 50
	r.topic(1, 1, cfg)
	r.topic(2, 1, cfg)
	r.open()
	var told bytes.Buffer
	s := r.shards[0]
	s.o.Log = slog.New(slog.NewTextHandler(&told, nil))
	for i := range 10 {
		s.AppendLeader(r.log(firstTP), makeBatch(t, 1, 2000, r.now.Wall+1e9, uint64(i)), 1, r.now.Wall)
		s.AppendLeader(r.log(secondTP), makeBatch(t, 1, 2000, r.now.Wall, uint64(i)), 1, r.now.Wall)
	}
	for range 5 {
		r.now.Mono, r.now.Wall = r.now.Mono+20e9, r.now.Wall+20_000
		r.settle()
	}
	if n := strings.Count(told.String(), "lies in the future"); n != 1 || !strings.Contains(told.String(), "topic=t1 partition=0") {
		t.Fatalf("told %d times: %s", n, told.String())
	}
	if start := r.log(secondTP).Marks().Start; start == 0 || r.log(firstTP).Marks().Start != 0 {
		t.Fatalf("starts %d and %d", r.log(firstTP).Marks().Start, start)
	}
	r.stop()
}

// A log that has lost a segment serves again once it is emptied. Where rights prevent that, it asks for no second try.
func TestDamagedLogIsEmptiedOnce(t *testing.T) {
	for _, denied := range []bool{false, true} {
		r := newRig(t, 1)
		faults, cfg := vfs.Faulty(r.fs), DefaultConfig()
		r.use, cfg.SegmentBytes = faults, 40_000
		r.topic(1, 1, cfg)
		r.topic(2, 1, cfg)
		r.open()
		r.feed(30, map[protocol.TopicPartition][]byte{})
		r.stop()
		if err := r.fs.Rename(partdir.File("/data/log/t1-0", 0, partdir.Log), "/lost"); err != nil {
			t.Fatal(err)
		}
		r.open()
		if denied {
			faults.Add(&vfs.Rule{Name: "/t1-0", Err: syscall.EACCES})
		}
		l := r.log(firstTP)
		if !l.Damaged() || !homeOf(l).Truncate(l, Nothing) {
			t.Fatalf("it is not damaged, or cannot be cut: %v", l.Fault())
		}
		for i := 0; i < 10 && l.Frozen(); i++ { // files are removed in steps
			r.now.Mono += 1e9
			r.settle()
		}
		if l.Frozen() || l.Damaged() || (l.Fault() != nil) != denied || (l.Marks().End == 0) == denied {
			t.Errorf("denied %v: frozen %v, damaged %v, at %+v: %v", denied, l.Frozen(), l.Damaged(), l.Marks(),
				l.Fault())
		}
		r.stop()
	}
}

// What .txnindex lacks of a sealed segment travels in the checkpoints, too.
func TestAbortsOfALogThatIsSetAside(t *testing.T) {
	for _, rolls := range []int{1, 2} {
		d := newEmptyLog(t, 4000)
		faults := vfs.Faulty(d.fs)
		d.use = faults
		d.reopen()
		faults.Add(&vfs.Rule{Name: "/t1-0", Err: syscall.EACCES})
		put := func(pid int64, key string, size int) { d.put(d.log, d.keyed(pid, key, size)) }
		for pid := range int64(rolls + 1) { // the last in the active segment
			put(pid+1, "aborted", 3000)
			d.put(d.log, batch.EndTxn(new(batch.Builder), batch.Abort, pid+1, 0, 3, d.now.Wall))
		}
		for range 2 {
			if d.checkpoint(); d.log.Fault() == nil {
				t.Fatal("it is not set aside")
			}
			d.now.Mono += 5e9
			d.reopen()
		}
		faults.Clear()
		for range 2 {
			d.reopen()
			d.settle()
			for pid := range int64(rolls + 1) {
				res := d.await(d.shard, d.shard.Read(d.log, 2*pid, d.log.marks.LastStable, 1<<20, true))
				if got := d.take(d.shard, res); len(got) == 0 || len(res.Aborted) != 1 || res.Aborted[0].PID != pid+1 {
					t.Errorf("producer %d: %v, %d bytes, aborted: %+v", pid+1, res.Code, len(got), res.Aborted)
				}
			}
		}
		d.stop()
	}
}

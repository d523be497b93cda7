package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"testing"

	"millrace/internal/framed"
	"millrace/internal/vfs"
	"millrace/protocol"
)

var directory = [16]byte{1, 2, 3}

func partition(topic byte, n int32) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: protocol.TopicID{topic}, Partition: n}
}

func record(tp protocol.TopicPartition, version uint32) *Record {
	return &Record{TP: tp, Topic: []byte("t1"), Journal: NewJournalID(2, 1), Entry: 7, Version: version, Cores: 2,
		Start: 3, High: 30, End: 30, Segments: []Segment{segment(0, 10), segment(10, 30)}, Tail: []byte("tail"),
		Producers: []byte("p"), Epochs: []byte("ee"), Pending: []byte{}}
}

func segment(base, end int64) Segment {
	return Segment{Base: base, End: end, Size: 4000, Created: 1, FirstMax: -1, MaxTime: 7, MaxAt: base + 2,
		LastTime: -1, Offsets: 3, Times: 1, Sealed: true, Finished: true, OnDisk: true, Gaps: true, Sums: 2,
		SumBegin: 4000, Sum: 9, OffsetSum: 8, TimeSum: 7}
}

func state() *State {
	m := new(Mark)
	return &State{
		Generation: 4, OpenEpoch: 12, Complete: 11, JournalDir: "/fast/journal", Journals: []uint64{1, 5},
		Logs: map[protocol.TopicPartition]Log{
			partition(1, 0): {Dirty: 50, Plain: true, Swaps: []Swap{{3, segment(0, 10), m}, {9, segment(0, 30), m}}},
			partition(1, 1): {Record: record(partition(1, 1), 3), mark: m},
			partition(2, 7): {Dirty: 1 << 40, Purged: 1 << 39, Record: record(partition(2, 7), 1), mark: m,
				Swaps: []Swap{{5, segment(1<<33, 1<<34), m}}},
		},
	}
}

func checkpoint() []byte {
	b := make([]byte, HeadSize)
	for i := range 3 {
		b = AppendRecord(b, record(partition(1, int32(i)), uint32(i)))
	}
	h := Head{OpenEpoch: 2, Cores: 1, Logs: 3, Replay: 4, Journal: NewJournalID(2, 0), Generation: 6}
	h.Put(b)
	return framed.Seal(b, checkpointMagic, checkpointVersion, directory)
}

// TestFormats: what is written is read back, and no changed bit and no missing end goes unseen.
func TestFormats(t *testing.T) {
	b := state().encode(directory)
	if !bytes.Equal(b, state().encode(directory)) {
		t.Fatal("two encodings differ")
	}
	if s, rule := Parse(b, directory); rule != "" || !reflect.DeepEqual(s, state()) {
		t.Fatalf("%s: %+v", rule, s)
	}
	c := checkpoint()
	h, records, _, rule := ParseCheckpoint(c, directory)
	if rule != "" || h.Logs != 3 || h.Replay != 4 || h.Generation != 6 || len(records) != 3 ||
		!reflect.DeepEqual(&records[2], record(partition(1, 2), 2)) {
		t.Fatalf("%+v %s %+v", h, rule, records)
	}
	for _, f := range []struct {
		b    []byte
		rule func([]byte, [16]byte) string
	}{
		{b, func(b []byte, d [16]byte) string { _, rule := Parse(b, d); return rule }},
		{c, func(b []byte, d [16]byte) string { _, _, _, rule := ParseCheckpoint(b, d); return rule }},
	} {
		if rule := f.rule(f.b, [16]byte{9}); rule != "directory id" {
			t.Errorf("of another directory: %q", rule)
		}
		for at := range f.b {
			f.b[at] ^= 4
			if f.rule(f.b, directory) == "" {
				t.Fatalf("a change of byte %d goes unseen", at)
			}
			f.b[at] ^= 4
			if f.rule(f.b[:at], directory) == "" {
				t.Fatalf("%d of %d bytes are taken for all", at, len(f.b))
			}
		}
	}
}

// Version 1 does not say what was purged: it may be all that was compacted.
func TestFirstVersion(t *testing.T) {
	tp := partition(1, 0)
	b := (&State{Logs: map[protocol.TopicPartition]Log{tp: {Dirty: 50}}}).encode(directory)
	s, rule := Parse(framed.Seal(b[:stateHeader+logFixed], magic, 1, directory), directory)
	if rule != "" || s.Logs[tp].Purged != 50 {
		t.Fatalf("%s: %+v", rule, s)
	}
}

// TestRecordVersions: a record of format 3 ends before the log's version.
func TestRecordVersions(t *testing.T) {
	b := AppendRecord(nil, record(partition(3, 2), 7))
	old := append(bytes.Clone(b[:recordFixed3]), b[recordFixed:]...)
	le.PutUint32(old, uint32(len(old)))
	r, rest, ok := NextRecord(old, 3)
	if !ok || len(rest) != 0 || r.Version != 0 || r.End != 30 || string(r.Topic) != "t1" {
		t.Fatalf("%+v %v", r, ok)
	}
}

func TestNewest(t *testing.T) {
	swapped := func(r *Record, swaps ...Swap) string {
		n := Log{Record: nil, Swaps: swaps}.Newest(r)
		s := ""
		for _, g := range n.Segments {
			s += fmt.Sprintf("%d-%d/%d ", g.Base, g.End, g.Generation)
		}
		return s
	}
	r := record(partition(1, 1), 2)
	for _, c := range []struct {
		swaps []Swap
		want  string
	}{
		{nil, "0-10/0 10-30/0 "},
		{[]Swap{{4, segment(0, 10), nil}}, "0-10/4 10-30/0 "},
		{[]Swap{{4, segment(0, 10), nil}, {5, segment(0, 30), nil}}, "0-30/5 "},
		{[]Swap{{5, segment(0, 30), nil}, {4, segment(0, 10), nil}}, "0-30/5 "},          // said once more
		{[]Swap{{5, segment(0, 20), nil}, {6, segment(30, 40), nil}}, "0-10/0 10-30/0 "}, // of deleted ones
	} {
		if got := swapped(r, c.swaps...); got != c.want {
			t.Errorf("%v, want %v", got, c.want)
		}
	}
	if len(r.Segments) != 2 {
		t.Error("the record itself was changed")
	}
	newer := record(partition(1, 1), 3)
	newer.Journal = NewJournalID(1, 0) // the version counts first
	if (Log{Record: newer}).Newest(r) != newer || (Log{Record: r}).Newest(newer) != newer ||
		(Log{Record: r}).Newest(nil) != r || (Log{}).Newest(nil) != nil {
		t.Error("not the newest")
	}
}

func open(t *testing.T, files vfs.FS, cores int) (*Store, string) {
	t.Helper()
	for _, d := range []string{"/data/checkpoint", "/data/journal"} {
		if err := files.MkdirAll(d); err != nil {
			t.Fatal(err)
		}
	}
	s, note, err := Read(files, "/data", directory)
	if err != nil {
		t.Fatal(err)
	}
	if s == nil {
		s = &State{}
	}
	return NewStore(files, "/data", directory, cores, s, func(id protocol.TopicID) bool { return id[0] == 9 }), note
}

// TestEditsGo: an edit stays until a checkpoint is durable that was begun when the log had it.
func TestEditsGo(t *testing.T) {
	s, _ := open(t, vfs.NewMem(1), 2)
	commit := func(edits ...Edit) {
		t.Helper()
		if _, err := s.Commit(edits...); err != nil {
			t.Fatal(err)
		}
	}
	var first, second Mark
	tp := partition(1, 0)
	commit(Swapped(tp, 1, segment(0, 10), &first), Becomes(record(partition(9, 0), 1), new(Mark)))
	commit(Becomes(record(tp, 1), &first), Swapped(tp, 2, segment(0, 10), &second))
	if l := s.state.Logs[tp]; len(s.state.Logs) != 1 || len(l.Swaps) != 1 || l.Record == nil {
		t.Fatalf("%+v", s.state.Logs)
	}
	first.Set(1, 4)
	for number, want := range []bool{true, true, true, true, true, false} {
		s.Checkpointed(1, uint64(number))
		commit()
		if l := s.state.Logs[tp]; (l.Record != nil) != want || len(l.Swaps) != 1 {
			t.Fatalf("after checkpoint %d: %+v", number, l)
		}
	}
	second.Set(0, 1)
	s.Checkpointed(0, 2)
	commit()
	if len(s.state.Logs) != 0 {
		t.Fatalf("%+v", s.state.Logs)
	}
}

// TestOneWrite: edits that wait for another's write become one.
func TestOneWrite(t *testing.T) {
	s, _ := open(t, vfs.NewMem(1), 1)
	s.writing.Lock()
	var wg sync.WaitGroup
	for n := range uint64(20) {
		wg.Go(func() {
			if _, err := s.Commit(Uses(n)); err != nil {
				t.Error(err)
			}
		})
	}
	for waits := 0; waits < 20; {
		s.queue.Lock()
		waits = len(s.waiting)
		s.queue.Unlock()
	}
	s.writing.Unlock()
	wg.Wait()
	if s.Generation() != 1 || len(s.state.Journals) != 20 || !slices.IsSorted(s.state.Journals) {
		t.Fatalf("%d writes, %v", s.Generation(), s.state.Journals)
	}
}

// TestCuts cuts the power at every call of the file system: an edit that was answered is there, and
// one that failed for certain is not. Each file may be lost afterwards.
func TestCuts(t *testing.T) {
	for cut := int64(0); ; cut++ {
		files := vfs.NewMem(uint64(cut))
		s, _ := open(t, files, 1)
		for _, d := range []string{"/data/checkpoint", "/data/journal", "/data", "/"} {
			_ = files.SyncDir(d)
		}
		files.PowerOffAfter(cut)
		done := uint64(0)
		for n := range uint64(4) {
			if _, err := s.Commit(completed(n + 1)); err != nil {
				break
			}
			done = n + 1
		}
		off := files.Off()
		files.Crash()
		files.PowerOffAfter(1 << 40)
		for i := range 3 {
			if i < 2 && done > 0 {
				trial := files.Clone(1)
				if err := trial.Remove(Paths("/data")[i]); err != nil && !errors.Is(err, fs.ErrNotExist) {
					t.Fatal(err)
				}
				if s, _ := open(t, trial, 1); s.state.Complete < done {
					t.Fatalf("cut %d: %d of %d edits, without file %d", cut, s.state.Complete, done, i)
				}
				continue
			}
			if s, _ := open(t, files, 1); s.state.Complete < done || s.state.Complete > done+1 {
				t.Fatalf("cut %d: %d edits of %d", cut, s.state.Complete, done)
			}
		}
		if !off {
			t.Logf("%d cuts", cut)
			return
		}
	}
}

// TestDamage: one of the two files is enough, whatever the other is; a copy that is old is never
// believed.
func TestDamage(t *testing.T) {
	files := vfs.NewMem(1)
	s, _ := open(t, files, 1)
	faults := vfs.Faulty(files)
	s.files = faults
	for i, path := range Paths("/data") {
		for _, damage := range []string{"", "half"} {
			if _, err := s.Commit(completed(uint64(10 * i))); err != nil {
				t.Fatal(err)
			}
			if err := files.WriteFile(path, []byte(damage)); err != nil {
				t.Fatal(err)
			}
			if again, note := open(t, files, 1); again.state.Complete != uint64(10*i) || note == "" {
				t.Fatalf("%s is %q: %+v, %q", path, damage, again.state, note)
			}
		}
	}
	_, err := s.Commit()
	if err = errors.Join(err, files.Flip(Paths("/data")[0], 5, 1)); err != nil { // of its version
		t.Fatal(err)
	}
	if again, note := open(t, files, 1); again.state.Complete != 10 || note == "" {
		t.Fatalf("%+v, %q", again.state, note)
	}
	faults.Add(&vfs.Rule{Calls: vfs.CallWrite, Name: "journal/manifest", Err: syscall.ENOSPC})
	if _, err := s.Commit(completed(77)); err != nil {
		t.Fatal("the commit point is the first file")
	}
	if _, err := files.Stat(Paths("/data")[1]); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("an old copy stays: %v", err)
	}
	faults.Add(&vfs.Rule{Calls: vfs.CallWrite, Name: "checkpoint/manifest", Err: syscall.ENOSPC})
	if void, err := s.Commit(completed(78)); !void || !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(void, err)
	}
	if again, _ := open(t, files, 1); again.state.Complete != 77 || s.Generation() != again.Generation() {
		t.Fatalf("%+v", again.state)
	}
	if err := files.Remove(Paths("/data")[0]); err != nil {
		t.Fatal(err)
	}
	if err := files.WriteFile(Paths("/data")[1], []byte("half")); err != nil {
		t.Fatal(err)
	}
	var bad *CorruptError
	if _, _, err := Read(files, "/data", directory); !errors.As(err, &bad) {
		t.Fatal(err)
	}
}

func FuzzState(f *testing.F) {
	f.Add(state().encode(directory))
	f.Add(state().encode(directory)[:stateHeader+framed.Trailer])
	f.Fuzz(func(t *testing.T, b []byte) {
		if n := len(b) - framed.Trailer; n >= framed.Header { // else no input ever passes the CRC
			b = framed.Seal(b[:n:n], magic, version, directory)
		}
		s, rule := Parse(b, directory)
		if rule != "" {
			return
		}
		again, rule := Parse(s.encode(directory), directory)
		if rule != "" || !reflect.DeepEqual(again, s) {
			t.Fatalf("%q: %+v", rule, again)
		}
	})
}

func FuzzCheckpoint(f *testing.F) {
	f.Add(checkpoint())
	f.Fuzz(func(t *testing.T, b []byte) {
		if n := len(b) - framed.Trailer; n >= framed.Header {
			version := le.Uint16(b[4:])
			b = framed.Seal(b[:n:n], checkpointMagic, version, directory)
		}
		_, records, _, rule := ParseCheckpoint(b, directory)
		for i := range records {
			r, _, ok := NextRecord(AppendRecord(nil, &records[i]), checkpointVersion)
			if rule == "" && (!ok || !reflect.DeepEqual(r, records[i])) {
				t.Fatalf("%+v is read as %+v", records[i], r)
			}
		}
	})
}

func FuzzNames(f *testing.F) {
	f.Add("0000000000000001-0002")
	f.Fuzz(func(_ *testing.T, name string) { ParseCheckpointName(name) })
}

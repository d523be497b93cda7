package hraft

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"millrace/raftmeta"
)

// TestDamagedLog flips a bit of a log that was written entry by entry. Wherever it is, a start finds every
// entry, or it is refused; only the last one may be gone, as if a crash had torn it.
func TestDamagedLog(t *testing.T) {
	dir := t.TempDir()
	words := &logger{to: slog.New(slog.DiscardHandler), name: "test"}
	s, err := openStore(dir, 64<<10, words)
	if err != nil {
		t.Fatal(err)
	}
	const entries = 30
	for i := range uint64(entries) {
		data := make([]byte, 3+i*7%90)
		if err := s.StoreLog(sealed(&raft.Log{Index: i + 1, Term: 1, Data: data})); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil || len(names) != 1 {
		t.Fatal(names, err)
	}
	whole, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	_, written := walEnd(whole)
	rng, refused := rand.New(rand.NewPCG(1, 1)), 0
	for range 300 {
		at, bit := rng.IntN(written), rng.IntN(8)
		b := append([]byte(nil), whole...)
		b[at] ^= 1 << bit
		if err := os.WriteFile(names[0], b, 0o644); err != nil {
			t.Fatal(err)
		}
		s, err := openStore(dir, 64<<10, words)
		if err != nil {
			refused++
			continue
		}
		last, err := s.LastIndex()
		if err != nil || last < entries-1 {
			t.Errorf("bit %d of byte %d: %d entries are left, %v", bit, at, last, err)
		}
		for i := uint64(1); i <= last; i++ {
			var l raft.Log
			err := s.GetLog(i, &l)
			if err == nil {
				err = unseal(i, &l)
			}
			if err != nil && !errors.Is(err, ErrDamaged) {
				break // said so
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if refused < 20 {
		t.Errorf("only %d of 300 were refused", refused)
	}
}

// The newest command is not the last write for long: damage to it is found, and not taken for a crash's.
func TestDamageToTheNewestCommand(t *testing.T) {
	for _, stops := range []bool{true, false} {
		dir := t.TempDir()
		q := mustOpen(t, options(t, dir))
		must(t, q, raftmeta.RegisterBroker{ID: 1})
		command := must(t, q, topicNamed(1)).Index
		if stops {
			_ = q.Close()
		}
		for end := time.Now().Add(10 * time.Second); q.raft.LastIndex() == command; runtime.Gosched() {
			if time.Now().After(end) {
				t.Fatal("nothing follows the command")
			}
		}
		names, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
		b, err := os.ReadFile(names[0])
		if err != nil {
			t.Fatal(err)
		}
		b[bytes.Index(b, []byte(topicNamed(1).Topics[0].Name))] ^= 1
		copied := t.TempDir()
		if err := errors.Join(q.Close(), os.CopyFS(copied, os.DirFS(dir)),
			os.WriteFile(filepath.Join(copied, filepath.Base(names[0])), b, 0o644)); err != nil {
			t.Fatal(err)
		}
		o := options(t, copied)
		o.OnFatal = func(error) {}
		if _, err := Open(o); !errors.Is(err, ErrDamaged) {
			t.Errorf("stopped %v: %v", stops, err)
		}
	}
}

// I5: a log that has lost its newest file, or the end of it, does not go on from the one before.
func TestNewestSegmentIsLost(t *testing.T) {
	for _, lose := range []func(string) error{os.Remove, func(name string) error { return os.Truncate(name, 40) }} {
		o := options(t, t.TempDir())
		o.SegmentBytes = 16 << 10
		q := mustOpen(t, o)
		var names []string
		for len(names) < 2 {
			must(t, q, raftmeta.AllocateProducerIDs{Count: 1})
			names, _ = filepath.Glob(filepath.Join(o.Dir, "*.wal"))
		}
		must(t, q, raftmeta.AllocateProducerIDs{Count: 1})
		if err := errors.Join(q.Close(), lose(names[1])); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(o); !errors.Is(err, ErrLost) {
			t.Error(err)
		}
	}
}

// A newest snapshot that is damaged, with a log that does not reach the one before, is an error and no panic.
func TestNewestSnapshotIsDamaged(t *testing.T) {
	o := options(t, t.TempDir())
	o.Trailing = 1
	q := mustOpen(t, o)
	for range 2 {
		for range 20 {
			must(t, q, raftmeta.AllocateProducerIDs{Count: 1})
		}
		if err := q.Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
	names, _ := filepath.Glob(filepath.Join(o.Dir, "snapshots/*/state.bin"))
	if err := errors.Join(q.Close(), os.Truncate(names[1], 3)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(o); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

// I4: a segment whose file a crash has left empty is used, and not taken for a cut one at the start after that.
func TestSegmentWithoutItsSize(t *testing.T) {
	dir, words := t.TempDir(), &logger{to: slog.New(slog.DiscardHandler), name: "test"}
	for start := range uint64(3) {
		s, err := openStore(dir, 64<<10, words)
		if err != nil {
			t.Fatal(start, err)
		}
		if names, _ := filepath.Glob(filepath.Join(dir, "*.wal")); start == 0 {
			err = os.Truncate(names[0], 0)
		} else {
			err = s.StoreLog(sealed(&raft.Log{Index: start, Term: 1}))
		}
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

package tlsbuf

import (
	"bytes"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"syscall"
	"testing"

	"millrace/internal/arena"
	"millrace/internal/tlsio/fake"
	"millrace/netio"
)

func stream(budget int64) *Stream {
	pool := arena.New(budget)
	s := New(&Buffers{Pool: pool, Get: pool.Get})
	s.Establish(fake.NewRecords(1))
	return s
}

func piece(b []byte) netio.Vec { return netio.Vec{Base: &b[0], Len: uint64(len(b))} }

// Pieces of any size arrive, whatever memory there is and however short the sends are.
func TestSeal(t *testing.T) {
	want := make([]byte, 600_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	for seed := range 16 {
		s, client, rng := stream(arena.MinSize<<seed), fake.NewClient(0, ""), rand.New(rand.NewPCG(1, uint64(seed)))
		var got []byte
		for done := 0; done < len(want); {
			var pieces []netio.Vec
			for rest := want[done:]; len(rest) > 0; {
				n := min(len(rest), 1+rng.IntN(1<<rng.IntN(17)))
				pieces, rest = append(pieces, piece(rest[:n])), rest[n:]
			}
			wire, _ := s.Seal(pieces)
			if rest := len(want) - done - s.plain; (s.Flags() == netio.Continued) != (rest > 0) {
				t.Fatalf("seed %d: %d bytes are not sealed, flags %d", seed, rest, s.Flags())
			}
			n := min(len(wire), rng.IntN(100_000))
			plain, _, err := client.Open(wire[:n])
			if got, done = append(got, plain...), done+s.Sent(n); err != nil || wire == nil {
				t.Fatal(seed, err)
			}
		}
		if !bytes.Equal(got, want) || s.buffers.Pool.Close() != nil {
			t.Fatalf("seed %d: %d bytes, %d held", seed, len(got), s.buffers.Held())
		}
	}
}

func TestPageThatFaults(t *testing.T) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	empty, err := os.Create(t.TempDir() + "/empty")
	if err != nil {
		t.Fatal(err)
	}
	defer empty.Close()
	pages, err := syscall.Mmap(int(empty.Fd()), 0, 8192, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(pages) }()
	s := stream(1 << 30)
	if _, err := s.Seal([]netio.Vec{piece(pages)}); err != ErrFault || s.Last() != nil || s.buffers.Held() != 0 {
		t.Fatalf("%v, %d bytes held", err, s.buffers.Held())
	}
}

package bulk

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestAsTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	all := noise(1 << 16)
	for i := range 6000 {
		n := i
		if i > 4000 {
			n = r.IntN(len(all) - 64)
		}
		src, sum := all[r.IntN(64):][:n], r.Uint32()
		if got, want := CRC(sum, src), crc32.Update(sum, castagnoli, src); got != want {
			t.Fatalf("CRC of %d bytes: %08x, not %08x", n, got, want)
		}
		got, want := make([]byte, n+512), make([]byte, n+512)
		from := r.IntN(64)
		to := from + max(n+r.IntN(400)-200, 0)
		Expect(got[from:to], n)
		if Copy(got[from:to], src) != copy(want[from:to], src) || !bytes.Equal(got, want) {
			t.Fatalf("%d bytes copied to [%d, %d) differ", n, from, to)
		}
	}
}

func TestSums(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	all := noise(9*SumBlock + 77)
	near := func() int { return min(max(r.IntN(11)*SumBlock+r.IntN(5)-2+r.IntN(2)*r.IntN(SumBlock), 0), len(all)) }
	for _, s := range []Sums{SumsOf(all), SumsOf(all[:3*SumBlock+1]), nil} {
		for range 5000 {
			a, b, sum := near(), near(), r.Uint32()
			from, to := min(a, b), max(a, b)
			if got, want := s.CRC(sum, all[from:to], from), crc32.Update(sum, castagnoli, all[from:to]); got != want {
				t.Fatalf("[%d, %d) by %d sums: %08x, not %08x", from, to, len(s), got, want)
			}
		}
	}
	s, want := SumsOf(all), CRC(0, all[1:])
	clear(all[SumBlock : 9*SumBlock])
	if s.CRC(0, all[1:], 1) != want {
		t.Error("whole blocks were read again")
	}
}

// Readers sum mapped files: nothing behind the end may be touched, and a page that fails must be theirs to recover from.
func TestFaults(t *testing.T) {
	const size = 64 << 10
	mem, err := unix.Mmap(-1, 0, 2*size, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mem)
	if err := unix.Mprotect(mem[size:], unix.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	for n := range 4096 {
		CRC(0, mem[size-n:size])
		SumsOf(mem[size-4*n : size])
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	faults := func(read func()) (fault bool) {
		defer func() { _, fault = recover().(interface{ Addr() uintptr }) }()
		read()
		return false
	}
	if !faults(func() { CRC(0, mem) }) || !faults(func() { SumsOf(mem) }) {
		t.Error("no fault")
	}
}

// Prefetches are given what may be absent, empty or full, and must not read it.
func TestPrefetchesTouchNothing(t *testing.T) {
	mem, err := unix.Mmap(-1, 0, 4096, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mem)
	if n := testing.AllocsPerRun(1, func() {
		Prefetch[int](nil)
		Prefetch((*[4096]byte)(mem))
		for _, s := range [][]byte{nil, mem[:0], mem[:1], mem, mem[4096:]} {
			PrefetchEnd(s)
			PrefetchRead(s)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// Benchmark goes round in memory that caches hold, and in more.
func Benchmark(b *testing.B) {
	all, src := noise(256<<20), noise(512<<10)
	for _, way := range []struct {
		name string
		do   func(p []byte)
	}{
		{"CRC", func(p []byte) { CRC(0, p) }}, {"crc32", func(p []byte) { crc32.Update(0, castagnoli, p) }},
		{"SumsOf", func(p []byte) { SumsOf(p) }},
		{"Copy", func(p []byte) { Copy(p, src) }}, {"copy", func(p []byte) { copy(p, src) }},
	} {
		for _, round := range []int{len(src), len(all)} {
			for _, n := range []int{21, 149, 500, 2100, 7000, 16500, len(src)} {
				b.Run(fmt.Sprintf("%s/%dB-of-%dKiB", way.name, n, round>>10), func(b *testing.B) {
					b.SetBytes(int64(n))
					for i := 0; b.Loop(); i++ {
						way.do(all[i%(round/n)*n:][:n])
					}
				})
			}
		}
	}
}

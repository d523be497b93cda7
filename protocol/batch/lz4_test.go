package batch

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func framed(t testing.TB, plain []byte, options ...lz4.Option) []byte {
	var out appender
	w := lz4.NewWriter(&out)
	if err := w.Apply(options...); err != nil {
		t.Fatal(err)
	}
	b, err := finish(&out, w, plain)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// text compresses to about a half.
func text(n int) []byte {
	r, b := rand.New(rand.NewPCG(1, uint64(n))), make([]byte, n)
	for i := range b {
		b[i] = "abc"[r.IntN(3)]
	}
	return b
}

// sameAsLibrary says whether usualLZ4 takes a frame. If so, the library must make the same of it.
func sameAsLibrary(t *testing.T, frame []byte, room int) bool {
	got, ok := usualLZ4(make([]byte, 0, room), frame)
	if want, err := inflateLZ4(nil, frame, room); ok && (err != nil || !bytes.Equal(got, want)) {
		t.Fatalf("%x: %d bytes, the library has %d: %v", frame, len(got), len(want), err)
	}
	return ok
}

func TestUsualLZ4(t *testing.T) {
	for n := 1; n < 300_000; n += 1 + n/40*n/50 {
		noise := make([]byte, n) // its blocks are stored
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		for _, plain := range [][]byte{text(n), noise} {
			for _, options := range [][]lz4.Option{
				{lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)}, // as Java and librdkafka
				{lz4.ChecksumOption(true)},                                      // as the clients in Go
				{lz4.BlockSizeOption(lz4.Block256Kb), lz4.SizeOption(uint64(n))},
			} {
				frame := framed(t, plain, options...)
				if !sameAsLibrary(t, frame, n) || sameAsLibrary(t, frame, n-1) {
					t.Fatalf("%d bytes, flags %x", n, frame[4])
				}
				if _, ok := usualLZ4(nil, frame); ok {
					t.Fatal("it needs no room")
				}
			}
		}
	}
}

func TestUsualLZ4TakesNoDamage(t *testing.T) {
	frame := framed(t, text(200), lz4.ChecksumOption(true), lz4.SizeOption(200))
	for i := range frame {
		if sameAsLibrary(t, frame[:i], 1000) {
			t.Fatalf("cut at %d", i)
		}
		for bit := range 8 {
			frame[i] ^= 1 << bit
			sameAsLibrary(t, frame, 1000)
			frame[i] ^= 1 << bit
		}
	}
}

func FuzzLZ4(f *testing.F) {
	f.Add(framed(f, text(100), lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)), uint32(100))
	f.Add(framed(f, make([]byte, 70_000), lz4.BlockSizeOption(lz4.Block64Kb), lz4.SizeOption(70_000)), uint32(80_000))
	f.Fuzz(func(t *testing.T, frame []byte, room uint32) { sameAsLibrary(t, frame, int(room%(1<<17))) })
}

// A topic that only says compression.type=lz4 gets the fast method.
func TestDefaultLevelOfLZ4(t *testing.T) {
	size := func(level int) int {
		b, err := deflate(nil, text(50_000), LZ4, level)
		if err != nil {
			t.Fatal(err)
		}
		return len(b)
	}
	if fast := size(DefaultLevel); size(9) != fast || size(8) >= fast || size(10) >= fast {
		t.Errorf("%d bytes by the fast method; %d, %d and %d at the levels 8, 9 and 10", fast, size(8), size(9), size(10))
	}
}

package result

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"
)

func unpacked(t *testing.T, text string) []byte {
	t.Helper()
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	z, err := zlib.NewReader(bytes.NewReader(b[8:]))
	if err != nil {
		t.Fatal(err)
	}
	inner, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	return append(b[:4:4], inner...)
}

// spreadOut has so many samples of up to most each, from a microsecond to a minute.
func spreadOut(samples int, most int64) *hdrhistogram.Histogram {
	h, rng := NewHistogram(), rand.New(rand.NewPCG(uint64(samples), 1))
	for range samples {
		_ = h.RecordValues(Lowest+rng.Int64N(Highest-Lowest)>>rng.IntN(26), 1+rng.Int64N(most))
	}
	return h
}

func TestEncodingIsTheLibrarys(t *testing.T) {
	for _, h := range []*hdrhistogram.Histogram{
		spreadOut(1, 1), spreadOut(2000, 1), spreadOut(100_000, 1000), spreadOut(50, 1<<56), spreadOut(1, 1<<62),
	} {
		theirs, err := h.Encode(hdrhistogram.V2CompressedEncodingCookieBase)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(unpacked(t, Encode(h)), unpacked(t, string(theirs))) {
			t.Errorf("%d samples: other bytes than the library's", h.TotalCount())
		}
		if back, err := Decode(Encode(h)); err != nil || !back.Equals(h) {
			t.Errorf("%d samples do not come back: %v", h.TotalCount(), err)
		}
	}
	if back, err := Decode(Encode(NewHistogram())); err != nil || back.TotalCount() != 0 {
		t.Errorf("an empty one does not come back: %v", err)
	}
}

func BenchmarkEncode(b *testing.B) {
	h := spreadOut(2000, 1)
	b.Run("ours", func(b *testing.B) {
		for b.Loop() {
			Encode(h)
		}
	})
	b.Run("library", func(b *testing.B) {
		for b.Loop() {
			_, _ = h.Encode(hdrhistogram.V2CompressedEncodingCookieBase)
		}
	})
}

package result

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"encoding/binary"
	"math"
	"sync"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Histograms are encoded while the load runs, often on the broker's processors. The library makes a compressor for
// each and takes over a millisecond, which would be measured as the broker's latency.

// wordSize is what writers of version 2 add to its cookies.
const wordSize = 0x10

// packer is the one compressor. Counts have few repetitions that a search would find.
var packer struct {
	sync.Mutex
	*zlib.Writer
}

// Encode writes a histogram as text: HdrHistogram V2, compressed, base64.
func Encode(h *hdrhistogram.Histogram) string {
	packer.Lock()
	defer packer.Unlock()
	if packer.Writer == nil {
		packer.Writer, _ = zlib.NewWriterLevel(nil, zlib.HuffmanOnly) // the level is a valid one
	}
	out := bytes.NewBuffer(make([]byte, 8))
	packer.Reset(out)
	_, _ = packer.Write(plain(h.Export())) // to memory
	_ = packer.Close()
	b := out.Bytes()
	binary.BigEndian.PutUint32(b, uint32(hdrhistogram.V2CompressedEncodingCookieBase|wordSize))
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-8))
	return base64.StdEncoding.EncodeToString(b)
}

// plain is the encoding before compression: a header, then the counts, with −n for a row of n zeros.
func plain(s *hdrhistogram.Snapshot) []byte {
	b, zeros := make([]byte, hdrhistogram.ENCODING_HEADER_SIZE, 4<<10), int64(0)
	for _, n := range s.Counts {
		switch {
		case n == 0:
			zeros++
			continue
		case zeros == 1:
			b = appendCount(b, 0)
		case zeros > 1:
			b = appendCount(b, -zeros)
		}
		b, zeros = appendCount(b, n), 0
	}
	be := binary.BigEndian
	be.PutUint32(b, uint32(hdrhistogram.V2EncodingCookieBase|wordSize))
	be.PutUint32(b[4:], uint32(len(b)-hdrhistogram.ENCODING_HEADER_SIZE))
	be.PutUint32(b[12:], uint32(s.SignificantFigures))
	be.PutUint64(b[16:], uint64(s.LowestTrackableValue))
	be.PutUint64(b[24:], uint64(s.HighestTrackableValue))
	be.PutUint64(b[32:], math.Float64bits(1)) // values are as they were recorded
	return b
}

// appendCount appends a ZigZag varint whose ninth byte has eight bits.
func appendCount(b []byte, n int64) []byte {
	u := uint64(n<<1) ^ uint64(n>>63)
	for i := 0; i < 8 && u >= 0x80; i++ {
		b, u = append(b, byte(u)|0x80), u>>7
	}
	return append(b, byte(u))
}

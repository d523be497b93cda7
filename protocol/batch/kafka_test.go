package batch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"millrace/protocol"
)

// payload is the compressed records of a batch.
type payload struct {
	name  string
	codec Codec
	bytes []byte
}

func (p payload) batch(header View) View {
	v := View(slices.Concat(header[:HeaderSize], p.bytes))
	binary.BigEndian.PutUint32(v[posLength:], uint32(len(v)-LogOverhead))
	v[posAttributes+1] = byte(p.codec)
	v.rehash()
	return v
}

// dialects are what the codecs' libraries make of records, with one option or another.
func dialects(t *testing.T, plain []byte) (all []payload) {
	must := func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7}
	for c := Gzip; c < codecCount; c++ {
		of := func(b []byte) []byte { return must(deflate(nil, b, c, DefaultLevel)) }
		all = append(all, payload{"usual", c, of(plain)},
			payload{"behind a skippable frame", c, slices.Concat(skippable, of(plain))})
		if c != Snappy { // snappy-java reads that; it is refused
			all = append(all, payload{"two frames", c, append(of(plain[:50]), of(plain[50:])...)})
		}
	}
	var named, stream appender
	g := gzip.NewWriter(&named)
	g.Name, g.Comment, g.Extra = "n", "c", []byte{1}
	z, _ := zstd.NewWriter(&stream)
	_, _ = z.Write(plain[:50])
	_ = z.Flush()
	d, _ := zstd.NewWriter(nil, zstd.WithEncoderDictRaw(7, plain))
	return append(append(all, blocksOfLZ4(plain)...),
		payload{"named", Gzip, must(finish(&named, g, plain))},
		payload{"raw", Snappy, s2.EncodeSnappy(nil, plain)},
		//lint:ignore SA1019 a client may still send it
		payload{"S2", Snappy, s2.EncodeBest(nil, plain)},
		payload{"sums and size", LZ4, framed(t, plain, lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(plain))))},
		payload{"legacy", LZ4, framed(t, plain, lz4.LegacyOption(true))},
		payload{"stream", Zstd, must(finish(&stream, z, plain[50:]))},
		payload{"dictionary", Zstd, d.EncodeAll(plain, nil)})
}

// blocksOfLZ4 are frames that are made by hand.
func blocksOfLZ4(plain []byte) []payload {
	stored := func(b []byte) []byte {
		return append(binary.LittleEndian.AppendUint32(nil, blockStored|uint32(len(b))), b...)
	}
	return []payload{
		frameOf("an empty block first", stored(nil), stored(plain)),
		frameOf("an empty block between", stored(plain[:50]), stored(nil), stored(plain[50:])),
		frameOf("an empty block last", stored(plain), stored(nil)),
	}
}

func frameOf(name string, blocks ...[]byte) payload {
	head := []byte{4, 0x22, 0x4d, 0x18, lz4Usual, 0x40}
	return payload{name, LZ4, slices.Concat(head, []byte{byte(xxh32(head[4:]) >> 8)}, slices.Concat(blocks...), make([]byte, 4))}
}

// A block has to end with literals, which our decoder does not mind.
func TestKafkaReadsEndsOfBlocks(t *testing.T) {
	l, room := limits(), make([]byte, 4096)
	l.Level = LevelFull
	header := build(t, Options{}, []record{{millis: l.Now, value: make([]byte, 40)}})
	plain := header.RecordBytes() // ends with 41 zeros
	var all []payload
	for last := -1; last < 8; last++ {
		first := len(plain) - 10 - max(last, 0)
		block := slices.Concat([]byte{15<<4 | (10 - 4), byte(first - 15)}, plain[:first], []byte{1, 0})
		if last >= 0 {
			block = append(append(block, byte(last<<4)), make([]byte, last)...)
		}
		all = append(all, frameOf(fmt.Sprint(last, " literals"), binary.LittleEndian.AppendUint32(nil, uint32(len(block))), block))
	}
	for i, verdict := range kafkaReads(t, header, all) {
		good, _ := Glance(all[i].batch(header), &l, room)
		if code, _ := check(all[i].batch(header), &l); good != (verdict == "ok") || good != (code == protocol.None) {
			t.Errorf("%s: %v at a glance, then %v; Kafka: %s", all[i].name, good, code, verdict)
		}
	}
}

// headers are payloads with every value of the bytes that say how they are to be read.
func headers(from []payload) (all []payload) {
	for _, p := range from {
		for _, at := range map[string][]int{
			"lz4 usual": {4, 5, 6}, "snappy usual": {8, 11, 12, 15}, "zstd stream": {5}, "gzip usual": {2},
		}[fmt.Sprint(p.codec, " ", p.name)] {
			for value := range 256 {
				b := bytes.Clone(p.bytes)
				if b[at] = byte(value); p.codec == LZ4 && at < 6 {
					b[6] = byte(xxh32(b[4:6]) >> 8)
				}
				all = append(all, payload{fmt.Sprintf("%s, byte %d is %#x", p.name, at, value), p.codec, b})
			}
		}
	}
	return all
}

// damaged are payloads with each bit flipped, cut at each byte, and with more bytes.
func damaged(from []payload) (all []payload) {
	for _, p := range from {
		for at := range p.bytes {
			for bit := range 8 {
				b := bytes.Clone(p.bytes)
				b[at] ^= 1 << bit
				all = append(all, payload{fmt.Sprintf("%s, bit %d of byte %d", p.name, bit, at), p.codec, b})
			}
			all = append(all, payload{fmt.Sprintf("%s, without %d bytes", p.name, len(p.bytes)-at), p.codec, p.bytes[:at]})
		}
		for n := 1; n < 12; n++ {
			for _, more := range [][]byte{make([]byte, n), p.bytes[:n]} {
				all = append(all, payload{fmt.Sprintf("%s, and %x", p.name, more), p.codec, slices.Concat(p.bytes, more)})
			}
		}
	}
	return all
}

// kafkaReads says of each payload what Kafka's consumer makes of it: "ok", or an exception.
func kafkaReads(t *testing.T, header View, all []payload) []string {
	libs := cmp.Or(os.Getenv("KAFKA_LIBS"), "../../.cache/kafka-4.3.1/libs")
	if _, err := os.Stat(filepath.Join(libs, "kafka-clients-4.3.1.jar")); err != nil {
		t.Skipf("no Kafka jars (make kafka-jars, or KAFKA_LIBS): %v", err)
	}
	var in []byte
	for _, p := range all {
		v := p.batch(header)
		in = append(binary.BigEndian.AppendUint32(in, uint32(len(v))), v...)
	}
	java := exec.CommandContext(t.Context(), "java", "-Xmx128m", "-cp", libs+"/*", "testdata/Read.java")
	var complaint strings.Builder
	java.Stdin, java.Stderr = bytes.NewReader(append(in, 0, 0, 0, 0)), &complaint
	out, err := java.Output()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(lines) != len(all) {
		t.Fatalf("%d lines for %d batches: %v\n%s", len(lines), len(all), err, &complaint)
	}
	return lines
}

// One batch that Kafka's consumer cannot read stops it for good. Dialects are judged as it does; of damage, which only
// produce.validation=full looks for, nothing passes that it trips over.
func TestKafkaReadsWhatIsTaken(t *testing.T) {
	l, room := limits(), make([]byte, 4096)
	var list []record
	for i := range 6 {
		list = append(list, record{millis: l.Now, key: []byte{byte(i)}, value: text(60)})
	}
	header := build(t, Options{}, list)
	whole := dialects(t, header.RecordBytes())
	odd := append(headers(whole), whole...)
	all := slices.Concat(odd, damaged(whole))
	for i, verdict := range kafkaReads(t, header, all) {
		p, readable := all[i], verdict == "ok"
		if good, _ := Glance(p.batch(header), &l, room); good && !readable {
			t.Errorf("%v, %s: passes at a glance; Kafka: %s", p.codec, p.name, verdict)
		}
		for _, l.Level = range []Level{LevelPlain, LevelFull} {
			code, _ := check(p.batch(header), &l)
			if taken := code == protocol.None; taken != readable && (i < len(odd) || taken && l.Level == LevelFull) {
				t.Errorf("%v, %s: %v at level %d; Kafka: %s", p.codec, p.name, code.String(), l.Level, verdict)
			}
		}
	}
}

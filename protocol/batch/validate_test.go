package batch

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"

	"millrace/protocol"
)

func limits() Limits {
	return Limits{MaxBytes: 1 << 20, Version: 9, Now: 1_700_000_000_000, BeforeMax: math.MaxInt64, AfterMax: 3600_000,
		Near: 3600_000, Level: LevelPlain}
}

// check is what a broker does: Validate, and Inspect where that wants it.
func check(v View, l *Limits) (code protocol.Code, closer bool) {
	code, closer = Validate(v, l)
	if closer {
		code, _ = Inspect(v, l, 1<<20)
	}
	return code, closer
}

func TestValidate(t *testing.T) {
	v16 := binary.BigEndian.PutUint16
	v32 := binary.BigEndian.PutUint32
	v64 := binary.BigEndian.PutUint64
	for _, c := range []struct {
		name   string
		break_ func(v View, l *Limits)
		want   protocol.Code
	}{
		{"good", func(View, *Limits) {}, protocol.None},
		{"base offset", func(v View, _ *Limits) { v64(v, 1) }, protocol.InvalidRecord},
		{"too large", func(v View, l *Limits) { l.MaxBytes = len(v) - 1 }, protocol.MessageTooLarge},
		{"as large as allowed", func(v View, l *Limits) { l.MaxBytes = len(v) }, protocol.None},
		{"crc", func(v View, _ *Limits) { v[len(v)-1]++; v[posCRC]++ }, protocol.CorruptMessage},
		{"fewer records than counted", func(v View, _ *Limits) { v32(v[posCount:], 4); v32(v[posLastDelta:], 3) }, protocol.InvalidRecord},
		{"more records than counted", func(v View, _ *Limits) { v32(v[posCount:], 2); v32(v[posLastDelta:], 1) }, protocol.InvalidRecord},
		{"very many counted", func(v View, _ *Limits) { v32(v[posCount:], 1<<31-1); v32(v[posLastDelta:], 1<<31-2) }, protocol.InvalidRecord},
		{"length of a record", func(v View, _ *Limits) { v[HeaderSize] += 2 }, protocol.InvalidRecord},
		{"codec 5", func(v View, _ *Limits) { v[posAttributes+1] |= 5 }, protocol.UnsupportedCompressionType},
		{"plain records called gzip", func(v View, _ *Limits) { v[posAttributes+1] |= 1 }, protocol.InvalidRecord},
		{"zstd too early", func(v View, l *Limits) { v[posAttributes+1] |= 4; l.Version = 6 }, protocol.UnsupportedCompressionType},
		{"count 0", func(v View, _ *Limits) { v32(v[posCount:], 0) }, protocol.InvalidRecord},
		{"count negative", func(v View, _ *Limits) { v32(v[posCount:], 1<<31) }, protocol.InvalidRecord},
		{"count and delta", func(v View, _ *Limits) { v32(v[posLastDelta:], 7) }, protocol.InvalidRecord},
		{"delta negative", func(v View, _ *Limits) { v32(v[posLastDelta:], 1<<31) }, protocol.InvalidRecord},
		{"control", func(v View, _ *Limits) { v[posAttributes+1] |= attrControl }, protocol.InvalidRecord},
		{"delete horizon", func(v View, _ *Limits) { v[posAttributes+1] |= attrDeleteHorizon }, protocol.None},
		{"bits without a meaning", func(v View, _ *Limits) { v[posAttributes] = 0xff; v[posAttributes+1] |= 0x80 }, protocol.None},
		{"producer without sequence", func(v View, _ *Limits) { v64(v[posProducerID:], 9) }, protocol.InvalidRecord},
		{"producer −2", func(v View, _ *Limits) { v64(v[posProducerID:], 1<<64-2) }, protocol.None},
		{"transaction of nobody", func(v View, _ *Limits) { v[posAttributes+1] |= attrTransactional }, protocol.InvalidRecord},
		{"idempotent", func(v View, _ *Limits) {
			v64(v[posProducerID:], 9)
			v16(v[posProducerEpoch:], 0)
			v32(v[posBaseSequence:], 0)
		}, protocol.None},
		{"client says LogAppendTime", func(v View, _ *Limits) { v[posAttributes+1] |= attrLogAppendTime }, protocol.None},
		{"the topic says LogAppendTime", func(v View, l *Limits) { l.LogAppendTime = true; v64(v[posMaxTimestamp:], 1<<62) }, protocol.None},
		{"any age", func(v View, _ *Limits) { v64(v[posBaseTimestamp:], 0) }, protocol.None},
		{"too old", func(v View, l *Limits) { l.BeforeMax = 5000; v64(v[posBaseTimestamp:], uint64(l.Now-5001)) }, protocol.InvalidTimestamp},
		{"no time", func(v View, l *Limits) {
			l.BeforeMax = 0
			v64(v[posBaseTimestamp:], 1<<64-1)
			v64(v[posMaxTimestamp:], 1<<64-1)
		}, protocol.None},
		{"time −2", func(v View, _ *Limits) { v64(v[posBaseTimestamp:], 1<<64-2) }, protocol.None},
	} {
		list := []record{{millis: 7, key: []byte("a")}, {millis: 7, value: []byte("b")}, {millis: 7}}
		l := limits()
		for i := range list {
			list[i].millis = l.Now
		}
		v := bytes.Clone(build(t, Options{}, list))
		c.break_(v, &l)
		if c.name != "crc" {
			View(v).rehash()
		}
		if n := testing.AllocsPerRun(3, func() { Validate(bytes.Clone(v), &l) }); n > 1 {
			t.Errorf("%s: %v allocations", c.name, n-1)
		}
		if got, _ := check(v, &l); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
		if c.want == protocol.None && (!View(v).CheckCRC() || v[posAttributes]|v[posAttributes+1] != 0) {
			t.Errorf("%s: stored with attributes %x, CRC right: %v", c.name, View(v).Attributes(), View(v).CheckCRC())
		}
	}
}

// The greatest time of a batch is that of its records, whatever its header says.
func TestGreatestTime(t *testing.T) {
	l := limits()
	times := []int64{l.Now, l.Now + 500, l.Now - 9000, l.Now - 3}
	var list []record
	for _, at := range times {
		list = append(list, record{millis: at, value: []byte("v")})
	}
	for codec := range codecCount {
		for _, lie := range []int64{0, -1, -2, math.MinInt64, math.MaxInt64, l.Now - 86400_000, l.Now + 86400_000, l.Now - 9001} {
			v := bytes.Clone(build(t, Options{Codec: codec}, list))
			binary.BigEndian.PutUint64(v[posMaxTimestamp:], uint64(lie))
			View(v).rehash()
			code, _ := check(v, &l)
			if got := View(v).MaxTimestamp(); code != protocol.None || got != l.Now+500 || !View(v).CheckCRC() {
				t.Errorf("%s, header says %d: %v, greatest time %d", codec, lie, code, got)
			}
		}
	}
}

// What a compressed batch's frame shows is looked at without inflating it.
func TestFrames(t *testing.T) {
	l := limits()
	r := rand.New(rand.NewPCG(3, 3))
	for codec := Gzip; codec < codecCount; codec++ {
		for _, size := range []int{0, 1, 100, 40_000, 300_000} {
			noise := make([]byte, size)
			for i := range noise {
				noise[i] = byte(r.Uint32())
			}
			for _, value := range [][]byte{make([]byte, size), noise} {
				v := bytes.Clone(build(t, Options{Codec: codec}, []record{{millis: l.Now, value: value}, {millis: l.Now}}))
				if code, closer := Validate(v, &l); code != protocol.None || closer {
					t.Errorf("%s, %d bytes: %v, closer %v", codec, size, code, closer)
				}
				if _, whole := frame(codec, v[HeaderSize:len(v)-1]); whole && codec != Snappy && codec != Gzip {
					t.Errorf("%s, %d bytes: a byte less is whole", codec, size)
				}
				if n := testing.AllocsPerRun(3, func() { frame(codec, v[HeaderSize:]) }); n != 0 {
					t.Errorf("%s: %v allocations", codec, n)
				}
				binary.BigEndian.PutUint32(v[posCount:], 1<<30)
				binary.BigEndian.PutUint32(v[posLastDelta:], 1<<30-1)
				View(v).rehash()
				if code, _ := check(v, &l); code != protocol.InvalidRecord {
					t.Errorf("%s, %d bytes: 2^30 records are %v", codec, size, code)
				}
			}
		}
	}
}

func TestOne(t *testing.T) {
	l := limits()
	good := bytes.Clone(build(t, Options{}, someRecords(rand.New(rand.NewPCG(1, 1)), 3)))
	zstd := bytes.Clone(build(t, Options{Codec: Zstd}, someRecords(rand.New(rand.NewPCG(1, 1)), 3)))
	old := bytes.Clone(good)
	old[posMagic] = 1
	later := bytes.Clone(good)
	later[posMagic] = 3
	length := bytes.Clone(good)
	binary.BigEndian.PutUint32(length[posLength:], 3)
	for _, c := range []struct {
		name string
		b    []byte
		want protocol.Code
	}{
		{"one", good, protocol.None},
		{"none", nil, protocol.InvalidRecord},
		{"two", append(bytes.Clone(good), good...), protocol.InvalidRecord},
		{"part", good[:len(good)-1], protocol.InvalidRecord},
		{"magic 1", old, protocol.InvalidRecord},
		{"magic 3", later, protocol.CorruptMessage},
		{"bytes behind", append(bytes.Clone(good), 1, 2, 3), protocol.None},
		{"part of a batch behind", append(bytes.Clone(good), good[:50]...), protocol.None},
		{"an old batch behind", append(bytes.Clone(good), old...), protocol.InvalidRecord},
		{"length", length, protocol.CorruptMessage},
		{"zstd", zstd, protocol.None},
	} {
		if _, got := One(c.b, &l); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
	l.Version = 6
	if _, got := One(zstd, &l); got != protocol.UnsupportedCompressionType {
		t.Errorf("zstd in version 6: %v", got)
	}
}

func TestInspect(t *testing.T) {
	l := limits()
	list := []record{{millis: l.Now, key: []byte("k")}, {millis: l.Now}, {millis: l.Now + 2*l.AfterMax, key: []byte("k")}}
	for _, codec := range []Codec{None, Zstd} {
		v := build(t, Options{Codec: codec}, list)
		if code, _ := Inspect(v, &l, 1<<20); code != protocol.InvalidTimestamp {
			t.Errorf("time: %v", code)
		}
		m := l
		m.LogAppendTime, m.Compacted = true, true
		code, faults := Inspect(v, &m, 1<<20)
		if code != protocol.InvalidRecord || len(faults) != 1 || faults[0].Index != 1 {
			t.Errorf("key: %v %v", code, faults)
		}
		m.Compacted = false
		if code, _ := Inspect(v, &m, 1<<20); code != protocol.None {
			t.Errorf("good: %v", code)
		}
		if code, _ := Inspect(v, &m, 3); code != protocol.MessageTooLarge {
			t.Errorf("cap: %v", code)
		}
	}
	v := bytes.Clone(build(t, Options{}, list))
	binary.BigEndian.PutUint32(v[posCount:], 4)
	if code, _ := Inspect(v, &l, 1<<20); code != protocol.InvalidRecord {
		t.Errorf("count: %v", code)
	}
}

func FuzzBatch(f *testing.F) {
	r := rand.New(rand.NewPCG(9, 9))
	for codec := range codecCount {
		f.Add([]byte(bytes.Clone(build(f, Options{Codec: codec}, someRecords(r, 4)))))
	}
	l := limits()
	f.Fuzz(func(t *testing.T, b []byte) {
		for {
			v, rest, err := Next(b)
			if err != nil {
				return
			}
			if len(v)+len(rest) != len(b) || len(v) < HeaderSize {
				t.Fatal("I1")
			}
			b = rest
			v.rehash()
			Validate(v, &l)
			Inspect(v, &l, 1<<16)
			if w, code := Recompress(v, Zstd, DefaultLevel, 1<<16); code == protocol.None {
				if u, code := Recompress(w, v.Codec(), DefaultLevel, 1<<16); code != protocol.None || u.Count() != v.Count() {
					t.Fatalf("there and back: %v", code)
				}
			}
		}
	})
}

func FuzzRecords(f *testing.F) {
	v := build(f, Options{}, someRecords(rand.New(rand.NewPCG(9, 8)), 4))
	f.Add([]byte(v.RecordBytes()), int32(4))
	f.Add([]byte(build(f, Options{}, alike(3, 2, 64, 1, 9)).RecordBytes()), int32(3))
	f.Add([]byte{}, int32(-30))
	f.Fuzz(func(t *testing.T, plain []byte, count int32) {
		v := make(View, HeaderSize)
		binary.BigEndian.PutUint32(v[posCount:], uint32(count))
		it := v.Records(plain)
		n, size, dense := 0, 0, true
		for ; it.Next(); n++ {
			size += it.Record.Size()
			dense = dense && int(it.Record.Delta) == n
			if len(it.Record.Headers(nil)) != it.Record.HeaderCount() {
				t.Fatal("headers")
			}
		}
		if count < 0 { // Validate refuses the header, and walks nothing
			if it.Err() == nil {
				t.Fatalf("%d records are read", count)
			}
			return
		}
		if it.Err() == nil && dense && !plainFits(plain, count) {
			t.Fatal("good records do not fit")
		}
		if _, ok := walk(plain, count); ok != (it.Err() == nil && dense) {
			t.Fatalf("walk says %v, the decoder %v, offsets in order %v", ok, it.Err(), dense)
		}
		if it.Err() == nil && (size != len(plain) || n != int(count)) {
			t.Fatalf("%d records of %d bytes in %d", n, size, len(plain))
		}
	})
}

// What each level costs, for small records and large ones.
func BenchmarkValidate(b *testing.B) {
	for _, c := range []struct {
		name    string
		n, size int
	}{{"64x100B", 64, 100}, {"512x1KB", 512, 1000}} {
		var list []record
		l := limits()
		for i := range c.n {
			list = append(list, record{millis: l.Now + int64(i/10), value: make([]byte, c.size)})
		}
		v := bytes.Clone(build(b, Options{}, list))
		for l.Level = LevelHeader; l.Level <= LevelPlain; l.Level++ {
			b.Run(c.name+"/"+[]string{"header", "plain"}[l.Level], func(b *testing.B) {
				b.SetBytes(int64(len(v)))
				b.ReportAllocs()
				for b.Loop() {
					if code, closer := Validate(v, &l); code != protocol.None || closer {
						b.Fatal("bad")
					}
				}
			})
		}
	}
}

// Runs of one byte make room for any count in a few KB.
func TestDenseCountsAreNotBelieved(t *testing.T) {
	l := limits()
	header := build(t, Options{}, []record{{millis: l.Now}})
	binary.BigEndian.PutUint32(header[posCount:], 1<<24)
	binary.BigEndian.PutUint32(header[posLastDelta:], 1<<24-1)
	b := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x38}
	for i := range 1000 {
		b = binary.LittleEndian.AppendUint32(b, uint32(zstdBlock<<3|zstdRLE<<1|i/999))
	}
	if _, whole := frameZstd(b); !whole {
		t.Fatal("no frame")
	}
	if code, _ := check(payload{"runs", Zstd, b}.batch(header), &l); code == protocol.None {
		t.Error("it is taken")
	}
}

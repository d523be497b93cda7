package broker

import (
	"encoding/binary"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// forgery is a batch with a right CRC, and what a broker says that looks at every record.
type forgery struct {
	Name  string
	Batch forged
	Want  protocol.Code
}

const hourMillis = int64(3600_000)

// forger collects forgeries of one codec.
type forger struct {
	codec batch.Codec
	now   int64
	list  []forgery
}

func plainRecord(i int64) forgedRecord {
	return forgedRecord{Time: i, Offset: i, Key: []byte("key"), Value: []byte("some value")}
}

// three is a good batch but for its middle record.
func (f *forger) three(mod func(*forgedRecord)) forged {
	r := plainRecord(1)
	if mod != nil {
		mod(&r)
	}
	return forge(f.now, plainRecord(0), r, plainRecord(2))
}

func (f *forger) add(name string, b forged, want protocol.Code) {
	f.list = append(f.list, forgery{f.codec.String() + ": " + name, b, want})
}

func (f *forger) batch(name string, want protocol.Code, mod func(*forged)) {
	b := f.three(nil)
	mod(&b)
	f.add(name, b.Compress(f.codec), want)
}

func (f *forger) record(name string, want protocol.Code, mod func(*forgedRecord)) {
	f.add(name, f.three(mod).Compress(f.codec), want)
}

func varints(v ...int64) (b []byte) {
	for _, v := range v {
		b = binary.AppendVarint(b, v)
	}
	return b
}

// forgeries are batches whose records are not what their header says, in every codec, and
// some that only look like it. Now is in ms.
func forgeries(now int64) []forgery {
	var all []forgery
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		f := &forger{codec: codec, now: now}
		f.structure()
		f.times()
		f.counts()
		if codec == batch.None {
			f.headers()
		} else {
			f.payloads()
		}
		all = append(all, f.list...)
	}
	return all
}

func (f *forger) structure() {
	const bad, good = protocol.InvalidRecord, protocol.None
	f.record("good", good, nil)
	f.record("record longer than it is", bad, func(r *forgedRecord) { r.Size = 1 })
	f.record("record shorter than it is", bad, func(r *forgedRecord) { r.Size = -1 })
	f.record("record longer than the batch", bad, func(r *forgedRecord) { r.Size = 1 << 20 })
	f.record("record length negative", bad, func(r *forgedRecord) { r.Size = -100 })
	f.record("value longer than the record", bad, func(r *forgedRecord) { r.Value, r.Headers = nil, varints(100, 3) })
	f.record("bytes behind the headers", bad, func(r *forgedRecord) { r.Behind = []byte{1, 2, 3} })
	f.record("headers: count negative", bad, func(r *forgedRecord) { r.Headers = varints(-1) })
	f.record("headers: more counted", bad, func(r *forgedRecord) { r.Headers = varints(1000) })
	f.record("headers: null key", bad, func(r *forgedRecord) { r.Headers = varints(1, -1, -1) })
	f.record("headers: value too long", bad, func(r *forgedRecord) { r.Headers = append(varints(1, 1), 'k', 200) })
	f.record("headers: count of five bytes", good, func(r *forgedRecord) { r.Headers = []byte("\x80\x80\x80\x80\x00") })
	f.record("headers: count of six bytes", bad, func(r *forgedRecord) { r.Headers = []byte("\x80\x80\x80\x80\x80\x00") })
	f.record("headers: good", good, func(r *forgedRecord) { r.Headers = append(varints(1, 1), 'k', 1) })
	f.record("null key and value", good, func(r *forgedRecord) { r.Key, r.Value = nil, nil })
	f.record("attributes of the record", good, func(r *forgedRecord) { r.Attributes = 0x81 })
	f.record("offset twice", bad, func(r *forgedRecord) { r.Offset = 0 })
	f.record("offset jumps", bad, func(r *forgedRecord) { r.Offset = 70 })
	f.record("offset negative", bad, func(r *forgedRecord) { r.Offset = -1 })
	f.record("offset overflows", bad, func(r *forgedRecord) { r.Offset = 1 << 40 })
}

func (f *forger) times() {
	const late, good = protocol.InvalidTimestamp, protocol.None
	f.record("time overflows", late, func(r *forgedRecord) { r.Time = 1<<63 - 1 })
	f.record("time far in the future", late, func(r *forgedRecord) { r.Time = 1000 * hourMillis })
	f.record("time before the first", good, func(r *forgedRecord) { r.Time = -5000 })
	f.record("time before 1970", good, func(r *forgedRecord) { r.Time = -f.now - 5000 })
	for name, lie := range map[string]int64{"first": f.now, "0": 0, "missing": -1, "-2": -2,
		"a day ago": f.now - 24*hourMillis, "far in the future": f.now + 1000*hourMillis} {
		f.batch("greatest time "+name, good, func(b *forged) { b.Max = lie })
	}
	second := forgedRecord{Offset: 1}
	f.add("no times", forge(-1, forgedRecord{}, second).Compress(f.codec), good)
	f.add("first time -2", forge(-2, forgedRecord{}).Compress(f.codec), good)
	f.add("old", forge(f.now-100*hourMillis, forgedRecord{}).Compress(f.codec), good)
	second.Time = f.now
	b := forge(0, forgedRecord{Time: f.now}, second)
	f.add("first time 0", b.Compress(f.codec), good)
	b.Max = 0
	f.add("first and greatest time 0", b.Compress(f.codec), good)
}

func (f *forger) counts() {
	const bad = protocol.InvalidRecord
	f.batch("bytes behind the records", bad, func(b *forged) { b.Payload = append(b.Payload, 1, 2, 3) })
	f.batch("a record too many", bad, func(b *forged) { b.Payload = append(b.Payload, plainRecord(3).Bytes()...) })
	f.batch("last record cut", bad, func(b *forged) { b.Payload = b.Payload[:len(b.Payload)-1] })
	f.batch("a record too few", bad, func(b *forged) { b.Count, b.LastDelta = 4, 3 })
	f.batch("very many counted", bad, func(b *forged) { b.Count, b.LastDelta = 1<<31-1, 1<<31-2 })
	f.batch("no records", bad, func(b *forged) { b.Payload = nil })
}

// payloads are compressed ones that no codec takes.
func (f *forger) payloads() {
	good := f.three(nil).Compress(f.codec)
	whole := good.Payload
	payload := func(name string, p []byte) {
		b := good
		b.Payload = p
		f.add(name, b, protocol.InvalidRecord)
	}
	payload("garbage", []byte("this is no compressed payload at all"))
	payload("nothing", nil)
	payload("cut", whole[:len(whole)*2/3])
	payload("cut by a byte", whole[:len(whole)-1])
	payload("another codec's", f.three(nil).Compress(f.codec%4+1).Payload)
}

func (f *forger) headers() {
	const bad, good = protocol.InvalidRecord, protocol.None
	f.batch("base offset", bad, func(b *forged) { b.Base = 100 })
	f.batch("count 0", bad, func(b *forged) { b.Count, b.LastDelta = 0, -1 })
	f.batch("count negative", bad, func(b *forged) { b.Count, b.LastDelta = -3, -4 })
	f.batch("count and last offset differ", bad, func(b *forged) { b.LastDelta = 7 })
	f.batch("control", bad, func(b *forged) { b.Attributes |= 0x20 })
	f.batch("producer without a sequence", bad, func(b *forged) { b.Producer, b.Epoch = 7, 0 })
	f.batch("delete horizon", good, func(b *forged) { b.Attributes |= 0x40 })
	f.batch("log append time", good, func(b *forged) { b.Attributes |= 8 })
	f.batch("attributes without a meaning", good, func(b *forged) { b.Attributes |= 0x0f80 })
	f.batch("producer -2", good, func(b *forged) { b.Producer = -2 })
	f.batch("sequence without a producer", good, func(b *forged) { b.Sequence, b.Epoch = 5, 3 })
	f.batch("producer without an epoch", good, func(b *forged) { b.Producer, b.Sequence = 8, 0 })
}

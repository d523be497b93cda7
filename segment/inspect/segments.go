package inspect

import (
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/walk"
)

// errLimit ends a walk early.
var errLimit = errors.New("enough")

// log shows a .log file of its own. closed: it must end with its last batch.
func (t *Tool) log(path string, base int64, closed bool) {
	f, size, err := t.open(path)
	if t.failed(path, err) {
		return
	}
	defer f.Close()
	t.show("file", "name", path, "log starting offset", base)
	shown := 0
	valid, err := walk.Log(f, path, base, size, func(v batch.View, pos int64) error {
		if v.LastOffset() < t.o.From || t.o.Verify {
			return nil
		}
		if t.o.Limit > 0 && shown == t.o.Limit {
			return errLimit
		}
		shown++
		t.batch(path, v, pos)
		return nil
	})
	var bad *segment.CorruptError
	switch {
	case errors.Is(err, errLimit) || err == nil && valid == size:
	case err != nil && !errors.As(err, &bad):
		t.failed(path, err)
	case closed:
		if !t.failed(path, err) {
			t.bad(path, valid, "length")
		}
	default:
		t.tornEnd(f, path, valid, size, err)
	}
}

func (t *Tool) open(path string) (f vfs.File, size int64, err error) {
	if f, err = t.files.Open(path, vfs.ReadOnly, false); err == nil {
		if size, err = f.Size(); err != nil {
			_ = f.Close()
		}
	}
	return f, size, err
}

// tornEnd judges what follows the last whole batch of a file: zeros of an active
// segment, or a batch whose end is in a checkpoint or a journal, are no damage.
func (t *Tool) tornEnd(f vfs.File, path string, valid, size int64, damage error) {
	used, err := lastUsed(f, valid, size)
	if t.failed(path, err) {
		return
	}
	if used == valid {
		t.note(path, "%d bytes of batches, zeros to %d: an active segment", valid, size)
		return
	}
	head := make([]byte, batch.LogOverhead)
	if _, err := f.ReadAt(head, valid); err == nil {
		n := int64(int32(binary.BigEndian.Uint32(head[8:]))) + batch.LogOverhead
		if whole := (used + 4095) &^ 4095; n > batch.HeaderSize && valid+n > whole {
			t.note(path, "the batch at %d goes on elsewhere: an active segment", valid)
			return
		}
	}
	if !t.failed(path, damage) {
		t.bad(path, valid, "length")
	}
}

// lastUsed is where the last byte is that is not zero, and one more.
func lastUsed(f io.ReaderAt, from, size int64) (int64, error) {
	buf := make([]byte, 1<<20)
	used := from
	for at := from; at < size; {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-at)], at)
		if n == 0 && err != nil {
			return used, err
		}
		for i := n - 1; i >= 0; i-- {
			if buf[i] != 0 {
				used = at + int64(i) + 1
				break
			}
		}
		at += int64(n)
	}
	return used, nil
}

const (
	// maxInflated bounds what a batch may grow to when records are shown.
	maxInflated = 1 << 30
	// deleteHorizon is the attribute that says that the base timestamp is one (KIP-534).
	deleteHorizon = 1 << 6
)

// batch shows a batch, and its records when deep, both in the words of Kafka's dump tool.
func (t *Tool) batch(file string, v batch.View, pos int64) {
	timeType, horizon := "CreateTime", optional(nil)
	if v.IsLogAppendTime() {
		timeType = "LogAppendTime"
	}
	if v.Attributes()&deleteHorizon != 0 {
		horizon = optional{v.BaseTimestamp()}
	}
	t.show("batch", "baseOffset", v.BaseOffset(), "lastOffset", v.LastOffset(), "count", v.Count(),
		"baseSequence", v.BaseSequence(), "lastSequence", v.LastSequence(), "producerId", v.ProducerID(),
		"producerEpoch", v.ProducerEpoch(), "partitionLeaderEpoch", v.LeaderEpoch(),
		"isTransactional", v.IsTransactional(), "isControl", v.IsControl(), "deleteHorizonMs", horizon,
		"position", pos, timeType, v.MaxTimestamp(), "size", v.Size(), "magic", v.Magic(),
		"compresscodec", v.Codec().String(), "crc", v.CRC(), "isvalid", v.CheckCRC())
	if !t.o.Deep {
		return
	}
	plain := v.RecordBytes()
	if v.Codec() != batch.None {
		var err error
		if plain, err = v.Inflate(nil, maxInflated); err != nil {
			t.bad(file, pos, "records: %s", err)
			return
		}
	}
	it := v.Records(plain)
	for it.Next() {
		r := &it.Record
		if r.Offset < t.o.From {
			continue
		}
		sequence := int64(-1)
		if base := v.BaseSequence(); base >= 0 {
			sequence = (int64(base) + int64(r.Delta)) & 0x7fffffff
		}
		var heads headers
		for _, h := range r.Headers(nil) {
			heads = append(heads, header{string(h.Key), h.Value})
		}
		parts := []any{"offset", r.Offset, timeType, r.Timestamp, "keySize", sizeOf(r.Key),
			"valueSize", sizeOf(r.Value), "sequence", sequence, "headerKeys", heads}
		if t.o.Values && r.Key != nil {
			parts = append(parts, "key", r.Key)
		}
		if t.o.Values && r.Value != nil {
			parts = append(parts, "payload", r.Value)
		}
		t.show("record", parts...)
	}
	if it.Err() != nil {
		t.bad(file, pos, "%s", it.Err())
	}
}

// sizeOf is −1 for null.
func sizeOf(b []byte) int {
	if b == nil {
		return -1
	}
	return len(b)
}

// index shows a .index file.
func (t *Tool) index(path string, base int64) {
	x, err := index.ParseOffsets(base, t.read(path), 1<<31-1)
	if err != nil {
		t.bad(path, 0, "order")
	}
	for b := x.Bytes(); len(b) > 0; b = b[index.OffsetEntrySize:] {
		if offset, pos := offsetEntry(b, base); offset >= t.o.From {
			t.show("index", "offset", offset, "position", pos)
		}
	}
}

func offsetEntry(b []byte, base int64) (offset, pos int64) {
	return base + int64(int32(binary.BigEndian.Uint32(b))), int64(int32(binary.BigEndian.Uint32(b[4:])))
}

// timeIndex shows a .timeindex file.
func (t *Tool) timeIndex(path string, base int64) {
	x, err := index.ParseTimes(base, t.read(path), 1<<63-1)
	if err != nil {
		t.bad(path, 0, "order")
	}
	for b := x.Bytes(); len(b) > 0; b = b[index.TimeEntrySize:] {
		if time, offset := timeEntry(b, base); offset >= t.o.From {
			t.show("timeindex", "timestamp", time, "offset", offset)
		}
	}
}

func timeEntry(b []byte, base int64) (time, offset int64) {
	return int64(binary.BigEndian.Uint64(b)), base + int64(int32(binary.BigEndian.Uint32(b[8:])))
}

// aborts shows a .txnindex file.
func (t *Tool) aborts(path string, base int64) {
	x, err := index.ParseAborts(base, t.read(path), 1<<63-1)
	if err != nil {
		t.bad(path, 0, "order")
	}
	for i := range x.Entries() {
		if a := x.At(i); a.Last >= t.o.From {
			t.show("abort", "producer", a.PID, "first", a.First, "last", a.Last, "stable", a.Stable)
		}
	}
}

// sums shows a .sums file.
func (t *Tool) sums(path string) {
	b := t.read(path)
	id, ok := checksum.HeaderID(b)
	if !ok {
		t.bad(path, 0, "header")
		return
	}
	table, end, rule := checksum.ParseSealed(id, b)
	sealed := rule == ""
	if !sealed { // of an active segment: as many entries as there are
		n := (int64(len(b)) - checksum.HeaderSize) / checksum.EntrySize
		if table, rule = checksum.Parse(id, b, n); rule != "" {
			t.bad(path, 0, "%s", rule)
			return
		}
	}
	for i := range table.Len() {
		t.show("sum", table.At(i))
	}
	if sealed {
		t.show("trailer", end)
	}
}

// partition shows a partition's directory of its own: each segment's files, against
// one another when they are sealed.
func (t *Tool) partition(dir string, names []string) error {
	ofKafka := slices.Contains(names, "leader-epoch-checkpoint") // which has no journal that a segment could go on in
	logs := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasSuffix(name, ".log") })
	slices.Sort(logs)
	for i, name := range logs {
		base, ok := partdir.BaseOf(name)
		if !ok {
			continue
		}
		t.log(filepath.Join(dir, name), base, ofKafka && i < len(logs)-1)
		for _, ending := range []string{".index", ".timeindex", ".txnindex", ".sums"} {
			path := partdir.File(dir, base, ending)
			if _, err := t.files.Stat(path); err == nil {
				if err := t.file(path); err != nil {
					return err
				}
			}
		}
		t.sealed(dir, base)
	}
	return nil
}

// sealed checks a segment by its own trailer, when it has one.
func (t *Tool) sealed(dir string, base int64) {
	b, _ := t.files.ReadFile(partdir.File(dir, base, partdir.Sums)) // the one who asked has been told
	id, ok := checksum.HeaderID(b)
	if !ok {
		return
	}
	_, end, rule := checksum.ParseSealed(id, b)
	if rule != "" {
		return
	}
	aborts := int64(0)
	if info, err := t.files.Stat(partdir.File(dir, base, partdir.Aborts)); err == nil && end.AbortsSum != 0 {
		aborts = info.Size() / index.AbortSize
	}
	c := &check{t: t, tp: protocol.TopicPartition{Topic: id.Topic, Partition: id.Partition}, s: &manifest.Segment{
		Base: id.Base, End: end.Next, Size: end.Size, Sealed: true, Gaps: true, OnDisk: true,
		Offsets: end.Index / index.OffsetEntrySize, Times: end.Times / index.TimeEntrySize,
		Sums: end.Entries, OffsetSum: end.IndexSum, TimeSum: end.TimesSum,
		Aborts: aborts, AbortSum: end.AbortsSum,
	}}
	c.run(dir)
}

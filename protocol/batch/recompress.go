package batch

import (
	"encoding/binary"
	"slices"

	"millrace/protocol"
)

// Recompress writes the batch anew with another codec, for a topic whose
// compression.type is not "producer". Records, offsets, times, headers and producer
// fields stay as they are; MaxTimestamp becomes the greatest time that really occurs,
// as Kafka makes it. Limit bounds what the records may inflate to. It allocates and
// belongs off the cores.
func Recompress(v View, to Codec, level, limit int) (View, protocol.Code) {
	plain, free, err := v.BorrowInflated(limit)
	defer free()
	if err != nil {
		return nil, inflateCode(err)
	}
	greatest, code := greatestTime(v, plain)
	if code != protocol.None {
		return nil, code
	}
	room := smallBuffers.Get().(*[UsualInflated + 1]byte)
	defer smallBuffers.Put(room)
	out, err := deflate(append(room[:0], v[:HeaderSize]...), plain, to, level)
	if err != nil {
		return nil, protocol.UnsupportedCompressionType
	}
	if int64(len(out))-LogOverhead > 1<<31-1 {
		return nil, protocol.MessageTooLarge
	}
	if &out[0] == &room[0] {
		out = slices.Clone(out)
	}
	w := View(out)
	binary.BigEndian.PutUint32(w[posLength:], uint32(len(w)-LogOverhead))
	w[posAttributes+1] = w[posAttributes+1]&^attrCodec | byte(to)
	if !v.IsLogAppendTime() {
		binary.BigEndian.PutUint64(w[posMaxTimestamp:], uint64(greatest))
	}
	w.rehash()
	return w, protocol.None
}

// greatestTime is checkRecords, by the quicker walk where the times do not wrap around.
func greatestTime(v View, plain []byte) (int64, protocol.Code) {
	s, ok := walk(plain, v.Count())
	if first := v.BaseTimestamp(); ok && first >= 0 && s.earliest >= 0 && first+s.latest >= 0 && !v.IsLogAppendTime() {
		return first + s.latest, protocol.None
	}
	return checkRecords(v, plain, nil)
}

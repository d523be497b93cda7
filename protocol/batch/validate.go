package batch

import "millrace/protocol"

// Level says how much of a client's batch is looked at (produce.validation).
type Level int8

// The levels, from the least: what each finds is in docs/COMPATIBILITY.md.
const (
	LevelHeader Level = iota // the header, and of plain records lengths and offsets
	LevelPlain               // every plain record; of compressed ones what shows without inflating
	LevelFull                // every record
)

// Limits are what one Produce request and its topic's configuration allow.
type Limits struct {
	Level         Level
	MaxBytes      int   // max.message.bytes
	Version       int16 // of the Produce request: zstd needs 7
	Now           int64 // ms
	BeforeMax     int64 // message.timestamp.before.max.ms
	AfterMax      int64 // message.timestamp.after.max.ms
	Near          int64 // ms: times of a compressed batch this close to Now are believed
	LogAppendTime bool  // message.timestamp.type: clients' times are not looked at
	Compacted     bool  // cleanup.policy has compact: every record needs a key
}

// zstdVersion is the first Produce version whose clients know zstd (KIP-110).
const zstdVersion = 7

// densest is how many records a byte is believed to stand for. Small batches that claim billions would each fill a
// segment's offsets.
const densest = 4

// One takes the single batch that a partition of a Produce request must hold. None,
// several, or an old format are InvalidRecord, and bytes behind it that are not a
// whole batch are left out, as Kafka does. It looks at length and magic only;
// Validate does the rest.
func One(records []byte, l *Limits) (View, protocol.Code) {
	v, rest, err := Next(records)
	switch {
	case err == ErrLength:
		return nil, protocol.CorruptMessage
	case err == ErrMagic && records[posMagic] > Magic2:
		return nil, protocol.CorruptMessage
	case err != nil:
		return nil, protocol.InvalidRecord
	case v.Codec() == Zstd && l.Version < zstdVersion:
		return nil, protocol.UnsupportedCompressionType
	}
	if _, _, err = Next(rest); err != ErrShort {
		return nil, protocol.InvalidRecord
	}
	return v, protocol.None
}

// Validate checks one batch of a client as Kafka's LogValidator does, as far as that
// takes neither memory nor a codec. Closer means that the batch may only be stored when
// Inspect has looked at it too: something in it needs a codec, a correction of more than
// the header, or an explanation.
//
// The header is corrected in place where Kafka corrects it: flags that are not a
// client's go, and the greatest time becomes that of the records.
func Validate(v View, l *Limits) (code protocol.Code, closer bool) {
	if code = l.header(v); code != protocol.None {
		return code, false
	}
	v.clearFlags()
	plain := v.Codec() == None
	if l.Level == LevelHeader {
		switch {
		case plain && !plainFits(v.RecordBytes(), v.Count()):
			return protocol.InvalidRecord, false
		case !l.LogAppendTime && (!l.fits(v.BaseTimestamp()) || !l.fits(v.MaxTimestamp())):
			return protocol.InvalidTimestamp, false
		}
		return protocol.None, l.Compacted
	}
	if !plain {
		return protocol.None, l.Level == LevelFull || l.Compacted || !l.plausible(v)
	}
	return protocol.None, !l.pass(v, v.RecordBytes())
}

// Glance is Inspect for a core, of batches in LZ4 or snappy: those take a time in proportion to their bytes, and no
// memory but room, to inflate. It says whether the batch is good, and how much of room was needed to tell. Of one that
// is not, or has another codec, or needs more room, Inspect decides.
//
//hot:noalloc
func Glance(v View, l *Limits, room []byte) (good bool, used int) {
	src, dst := v.RecordBytes(), room[:0:len(room)]
	if len(src) > len(room) {
		return false, 0
	}
	switch v.Codec() {
	case LZ4:
		dst, good = usualLZ4(dst, src)
		good = good && !l.breaksLZ4(v)
	case Snappy:
		var err error
		dst, err = inflateSnappy(dst, src, len(room))
		good = err == nil
	default:
		return false, 0
	}
	if !good {
		return false, len(room)
	}
	return l.pass(v, dst), max(len(dst), len(src))
}

// breaksLZ4 looks for what our decoder takes and liblz4 does not. That costs about as much as to inflate.
func (l *Limits) breaksLZ4(v View) bool {
	if l.Level != LevelFull || v.Codec() != LZ4 {
		return false
	}
	_, whole := frameLZ4(v.RecordBytes(), true)
	return !whole
}

// pass says whether a batch's records, without compression, are good beyond doubt. Then it sets their greatest time.
func (l *Limits) pass(v View, plain []byte) bool {
	s, ok := walk(plain, v.Count())
	if !ok || l.Compacted && s.keyless {
		return false
	}
	if l.LogAppendTime {
		return true
	}
	first := v.BaseTimestamp()
	greatest, least := first+s.latest, first+s.earliest
	none := first == NoTimestamp && s.latest == 0 && s.earliest == 0
	if !none && (first < 0 || least < 0 || greatest < first || !l.fits(greatest) || !l.fits(least)) {
		return false
	}
	v.setMaxTimestamp(greatest)
	return true
}

// header checks what the header says of itself.
func (l *Limits) header(v View) protocol.Code {
	switch {
	case v.BaseOffset() != 0:
		return protocol.InvalidRecord
	case len(v) > l.MaxBytes:
		return protocol.MessageTooLarge
	case !v.CheckCRC():
		return protocol.CorruptMessage
	case v.Codec() >= codecCount:
		return protocol.UnsupportedCompressionType
	case v.Codec() == Zstd && l.Version < zstdVersion:
		return protocol.UnsupportedCompressionType
	case v.Count() <= 0 || v.LastOffsetDelta() != v.Count()-1:
		return protocol.InvalidRecord
	case v.IsControl():
		return protocol.InvalidRecord
	case v.ProducerID() > NoProducer && v.BaseSequence() < 0, v.IsTransactional() && v.ProducerID() <= NoProducer:
		return protocol.InvalidRecord
	}
	return protocol.None
}

// fits says whether a client's time lies inside the topic's bounds. The difference wraps
// around, as it does in Kafka.
func (l *Limits) fits(millis int64) bool {
	age := l.Now - millis
	return millis == NoTimestamp || age <= l.BeforeMax && -age <= l.AfterMax
}

// plausible says whether a compressed batch can be what its header says, by what shows
// without inflating it: times that are there, in order and near the present, and a whole
// frame that has room for so many records.
func (l *Limits) plausible(v View) bool {
	if !l.LogAppendTime {
		first, greatest := v.BaseTimestamp(), v.MaxTimestamp()
		if first < 0 || greatest < first || greatest < l.Now-l.Near ||
			greatest > l.Now+l.Near || !l.fits(first) || !l.fits(greatest) {
			return false
		}
	}
	most, whole := frame(v.Codec(), v.RecordBytes())
	return whole && int64(v.Count()) <= min(most/minRecord, densest*int64(len(v)))
}

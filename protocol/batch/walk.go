package batch

import (
	"encoding/binary"
	"math"
)

// minRecord is the smallest record: a byte each for length, attributes, timestamp,
// offset, no key, no value, no headers.
const minRecord = 7

// mostMisses is after how many records in a row without a like one behind them walk looks for no more.
const mostMisses = 3

// leastAlike is the shortest value whose length takes two bytes.
const leastAlike = 64

// span is what walk learns of a batch's records.
type span struct {
	earliest, latest int64 // ms relative to the batch's first time
	keyless          bool  // one has a null key
}

// walk reads every record of a plain batch. It is true only if b is exactly count
// records as a decoder takes them, with the offsets 0, 1, 2 … relative to the batch.
// Where it is false, Inspect says what is wrong: the two are held against each other by
// FuzzRecords. It runs for every batch on a core: it allocates nothing, and has a short
// way for records whose numbers take two bytes at most.
//
//hot:noalloc
func walk(b []byte, count int32) (s span, ok bool) {
	if int64(count)*minRecord > int64(len(b)) {
		return s, false
	}
	at, misses := 0, 0
	s.earliest, s.latest = math.MaxInt64, math.MinInt64
	for i := uint(0); i < uint(count); i++ {
		end, time, keyless := walkShort(b, at, i)
		if end == 0 {
			if end, time, keyless = walkLong(b, at, i); end == 0 {
				return s, false
			}
		} else if misses < mostMisses {
			var n uint
			// The next offset that is a multiple of 64 differs in more than its first byte.
			if end, n = walkAlike(b, at, end, min(uint(count)-1, i|63)-i); n > 0 {
				i, misses = i+n, 0
			} else {
				misses++
			}
		}
		s.latest, s.earliest = max(s.latest, time), min(s.earliest, time)
		s.keyless = s.keyless || keyless
		at = end
	}
	return s, at == len(b)
}

// walkShort reads the i-th record, at b[at:], if its numbers take two bytes at most and it
// has no headers. The end is 0 where that is not so. Branches that are guessed right cost
// less here than numbers that wait for each other.
func walkShort(b []byte, at int, i uint) (end int, time int64, keyless bool) {
	if len(b)-at < 16 {
		return 0, 0, false
	}
	h := (*[16]byte)(b[at:]) // what lies before the key takes nine at most
	size, p := uint(h[0]), 1
	if size >= 0x80 {
		size, p = size&0x7f|uint(h[1])<<7, 2
	}
	end = at + p + int(size>>1)
	p++ // attributes: none are defined, and any are taken
	t := uint(h[p&15])
	p++
	if t >= 0x80 {
		t = t&0x7f | uint(h[p&15])<<7
		p++
	}
	delta := uint(h[p&15])
	p++
	if delta >= 0x80 {
		delta = delta&0x7f | uint(h[p&15])<<7
		p++
	}
	key := uint(h[p&15])
	p += at + 1
	if key != 1 { // −1: null
		if key >= 0x80 {
			key = key&0x7f | uint(h[(p-at)&15])<<7
			p++
		}
		p += int(key >> 1)
	}
	if p+1 >= len(b) {
		return 0, 0, false
	}
	value := uint(b[p])
	p++
	if value >= 0x80 {
		value = value&0x7f | uint(b[p])<<7
		p++
	}
	if value != 1 {
		p += int(value >> 1)
	}
	// A number of more than two bytes has the bit of 1<<14 here; a negative one is odd.
	long := size | t | delta | key | value
	if long >= 1<<14 || delta != i<<1 || size&1 != 0 || key&1 != 0 && key != 1 ||
		value&1 != 0 && value != 1 || p+1 != end || end > len(b) || b[p] != 0 {
		return 0, 0, false
	}
	return end, int64(t>>1) ^ -int64(t&1), key == 1
}

// walkAlike reads up to most records at b[at:] that are like the one before them, which begins at first and which
// walkShort has taken: they have its attributes, its time and the length of its key, the next offsets, values of
// 64 bytes to 8 KiB and no headers. So one comparison checks all that lies between a record's length and its key.
func walkAlike(b []byte, first, at int, most uint) (end int, n uint) {
	h, le := (*[16]byte)(b[first:]), binary.LittleEndian
	delta := 4 + uint(h[3]>>7) // where in the record, if its length takes two bytes
	key := delta + 1 + uint(h[delta]>>7)
	if h[0] < 0x80 || h[key] >= 0x80 {
		return at, 0
	}
	value := int(key) + 1 + int(h[key]>>1) // −1, for null, has no bytes
	mask, step := uint64(1)<<(8*(key-1))-1, uint64(2)<<(8*(delta-2))
	want := le.Uint64(h[2:]) & mask
	lengths, last := uint(1<<32), uint(0) // of record and value, as they were last; where such a record's last byte is
	for ; n < most && len(b)-at >= value+leastAlike; n++ {
		r := b[at:]
		if now := uint(le.Uint16(r)) | uint(le.Uint16(r[value:]))<<16; now != lengths {
			lengths, last = now, 1+twoBytes(now&0xffff)
			if now&0x8081_8081 != 0x0080_0080 || last != uint(value)+2+twoBytes(now>>16) {
				break
			}
		}
		if want += step; le.Uint64(r[2:10])&mask != want || last >= uint(len(r)) || r[last] != 0 {
			break
		}
		at += int(last) + 1
	}
	return at, n
}

// twoBytes is the value of a varint of two bytes that is not negative, the first byte being the lower one of x.
func twoBytes(x uint) uint { return x&0x7f>>1 | x>>8<<6 }

// walkLong is walkShort for any record.
//
//go:noinline
func walkLong(b []byte, at int, i uint) (end int, time int64, keyless bool) {
	c := cursor{b: b[at:]}
	n := c.varint()
	if c.bad || n < 0 || int(n) > len(c.b) {
		return 0, 0, false
	}
	end = len(b) - len(c.b) + int(n)
	c.b = c.b[:n]
	c.int8()
	time = c.varlong()
	delta := c.varint()
	key := c.bytes()
	c.bytes()
	headers := c.varint()
	if c.bad || uint(delta) != i || !skipHeaders(&c, headers) {
		return 0, 0, false
	}
	return end, time, key == nil
}

// plainFits says whether b is exactly count records whose offsets are 0, 1, 2 …
// relative to the batch. Keys, values and headers are not looked at.
func plainFits(b []byte, count int32) bool {
	if int64(count)*minRecord > int64(len(b)) {
		return false
	}
	at := 0
	for i := range uint64(count) {
		size, p := unsignedAt(b, at)
		end := p + int(size>>1)
		if size&1 != 0 || size < 2*(minRecord-1) || end < p || end > len(b) {
			return false
		}
		p++ // attributes
		last := min(p+longBytes, end)
		for p < last && b[p] >= 0x80 {
			p++ // timestamp
		}
		if delta, _ := unsignedAt(b[:end], p+1); p == last || delta != i<<1 {
			return false
		}
		at = end
	}
	return at == len(b)
}

// unsignedAt decodes a varint before its zigzag, and says where it ends. Without one it
// is a number that no length and no offset is.
func unsignedAt(b []byte, at int) (u uint64, end int) {
	if at+1 < len(b) {
		c, d := uint64(b[at]), uint64(b[at+1])
		if c < 0x80 {
			return c, at + 1
		}
		if d < 0x80 {
			return c&0x7f | d<<7, at + 2
		}
	}
	return longUnsignedAt(b, at)
}

//go:noinline
func longUnsignedAt(b []byte, at int) (u uint64, end int) {
	if at < len(b) {
		if u, n := binary.Uvarint(b[at:]); n > 0 && n <= intBytes {
			return u, at + n
		}
	}
	return 1, len(b) + 1
}

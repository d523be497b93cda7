package peer

import (
	"encoding/binary"

	"millrace/protocol"
)

// Codec writes or reads the fields of a message: one function that names them in their order does both.
type Codec struct {
	b       []byte
	reading bool
	short   bool
}

// Reader reads fields.
func Reader(b []byte) *Codec { return &Codec{b: b, reading: true} }

// OK says that all fields were there. More may follow: those of a later version.
func (c *Codec) OK() bool { return !c.short }

// More says whether fields follow that an older version does not send.
func (c *Codec) More() bool { return !c.reading || len(c.b) > 0 }

// Int is a zigzag varint.
func Int[T ~int8 | ~uint8 | ~int16 | ~int32 | ~uint32 | ~int64 | ~uint64 | ~int](c *Codec, v *T) {
	if !c.reading {
		c.b = binary.AppendVarint(c.b, int64(*v))
		return
	}
	x, n := binary.Varint(c.b)
	*v, c.b, c.short = T(x), c.b[max(n, 0):], c.short || n <= 0
}

// Bool is 0 or 1.
func (c *Codec) Bool(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	Int(c, &n)
	*v = n != 0
}

// count is how many things follow, each of a byte at least.
func (c *Codec) count(n int) int {
	if Int(c, &n); c.reading && (n < 0 || n > len(c.b)) {
		c.short, n = true, 0
	}
	return n
}

// String has its length before it. What is read is a copy.
func (c *Codec) String(v *string) {
	if n := c.count(len(*v)); c.reading {
		*v, c.b = string(c.b[:n]), c.b[n:]
	} else {
		c.b = append(c.b, *v...)
	}
}

// Partition is a topic id and a number.
func (c *Codec) Partition(topic *protocol.TopicID, index *int32) {
	if c.reading {
		c.b = c.b[copy(topic[:], c.b):]
	} else {
		c.b = append(c.b, topic[:]...)
	}
	Int(c, index)
}

// List has its length before it.
func List[T any](c *Codec, v *[]T, each func(*T)) {
	n := c.count(len(*v))
	for i := 0; i < n && c.OK(); i++ {
		if c.reading {
			*v = append((*v)[:i], *new(T))
		}
		each(&(*v)[i])
	}
}

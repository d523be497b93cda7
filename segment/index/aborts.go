package index

import (
	"encoding/binary"
	"sort"

	"millrace/internal/invariant"
)

// AbortSize is one entry of .txnindex.
const AbortSize = 34

// Abort is a transaction that was aborted. Its entry stands beside the segment that has the marker.
type Abort struct {
	PID    int64
	First  int64 // base offset of its first batch
	Last   int64 // offset of its marker
	Stable int64 // no later entry tells of a transaction that began below
}

// knowsStable is false where earlier versions said that they did not.
func (a Abort) knowsStable() bool { return a.Stable != a.First }

// Aborts is one segment's .txnindex, or the end of it (Kafka's TransactionIndex): entries of
// version 0 in the order of their markers.
type Aborts struct {
	buf    []byte
	firsts []int64 // the least First of each whole group of entries
}

// abortGroup is how many entries a search passes over at once. While a long transaction is open no entry says that
// the search is over, so each reader of that time goes on to its end.
const abortGroup = 128

// ParseAborts takes a file's bytes over, of the segment [base, end).
func ParseAborts(base int64, b []byte, end int64) (Aborts, error) {
	x := Aborts{buf: b[:len(b):len(b)]}
	if len(b)%AbortSize != 0 {
		return Aborts{}, ErrDamaged
	}
	for i, last := 0, base-1; i < x.Entries(); i++ {
		a := x.At(i)
		if binary.BigEndian.Uint16(b[i*AbortSize:]) != 0 || a.PID < 0 || a.First < 0 || a.First >= a.Last ||
			a.Last <= last || a.Last >= end {
			return Aborts{}, ErrDamaged
		}
		last = a.Last
	}
	x.group()
	return x, nil
}

// Append adds an entry behind the others.
func (x *Aborts) Append(a Abort) {
	n := x.Entries()
	invariant.Check(a.First < a.Last && (n == 0 || x.At(n-1).Last < a.Last))
	x.buf = binary.BigEndian.AppendUint16(x.buf, 0)
	for _, v := range [...]int64{a.PID, a.First, a.Last, a.Stable} {
		x.buf = binary.BigEndian.AppendUint64(x.buf, uint64(v))
	}
	x.group()
}

// group notes the groups that have become whole.
func (x *Aborts) group() {
	for from := len(x.firsts) * abortGroup; from+abortGroup <= x.Entries(); from += abortGroup {
		least := x.At(from).First
		for i := from + 1; i < from+abortGroup; i++ {
			least = min(least, x.At(i).First)
		}
		x.firsts = append(x.firsts, least)
	}
}

// Entries is their number.
func (x *Aborts) Entries() int { return len(x.buf) / AbortSize }

// Bytes is the file form; not to be changed.
func (x *Aborts) Bytes() []byte { return x.buf }

// At is the i-th entry.
func (x *Aborts) At(i int) Abort {
	b := x.buf[i*AbortSize+2:]
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }
	return Abort{field(0), field(1), field(2), field(3)}
}

// Behind is the first entry whose marker lies at offset or behind it.
func (x *Aborts) Behind(offset int64) int {
	return sort.Search(x.Entries(), func(i int) bool { return x.At(i).Last >= offset })
}

// Within appends those of the first n entries that have batches in [from, to). over: no later entry has any, of this
// segment or another.
func (x *Aborts) Within(n int, from, to int64, dst []Abort) (_ []Abort, over bool) {
	for i := x.Behind(from); i < n; i++ {
		if g := i / abortGroup; g < len(x.firsts) && x.firsts[g] >= to {
			i = min((g+1)*abortGroup, n) - 1 // its last one is enough to tell the end
		}
		a := x.At(i)
		if a.First < to {
			dst = append(dst, a)
		}
		if a.knowsStable() && a.Stable >= to {
			return dst, true
		}
	}
	return dst, false
}

// Begun is what a search needs that ends at an offset or below it: the transactions that began below, and the entry
// that rules most out behind itself.
func (x *Aborts) Begun(below int64) (few Aborts) {
	end, stable := -1, int64(0)
	for i := range x.Entries() {
		if a := x.At(i); a.knowsStable() && a.Stable > stable {
			end, stable = i, a.Stable
		}
	}
	for i := range x.Entries() {
		if a := x.At(i); a.First < below || i == end {
			few.Append(a)
		}
	}
	return few
}

// Drop forgets the first n entries, and gives back the room they took. It changes no bytes.
func (x *Aborts) Drop(n int) {
	*x = Aborts{buf: append([]byte(nil), x.buf[n*AbortSize:]...)}
	x.group()
}

// TruncateTo keeps the entries whose markers lie below offset.
func (x *Aborts) TruncateTo(offset int64) {
	n := x.Behind(offset)
	x.buf, x.firsts = x.buf[:n*AbortSize], x.firsts[:n/abortGroup]
}

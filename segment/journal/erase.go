package journal

import (
	"bytes"
	"fmt"
	"slices"

	"millrace/internal/vfs"
)

// age says since when a block of a file has what it has. Young and old change places with each Age.
type age = byte

const (
	zeros age = iota
	ageA
	ageB
)

// eraseStep is the most that one write erases: a commit may have to wait for it.
const eraseStep = 256 << 10

// eraser overwrites with zeros what later commits have not overwritten. A journal that goes round leaves it next to
// nothing.
type eraser struct {
	young, aged age    // of what is committed now, and of what was there at the last Age
	agedTo      uint64 // last commit of that
	witness     Seq    // an entry behind it; 0: none yet
	source      []byte // zeros

	erasing *file // of the write in flight: no commit goes there meanwhile (I6)
	from    int64 // in it
}

// setAge notes it of so many bytes.
func (f *file) setAge(off, n int64, a age) {
	blocks := f.ages[off/block : (off+n)/block]
	for i := range blocks {
		blocks[i] = a
	}
}

// Aged is the last commit that Erase is about: a durable checkpoint must cover it before. 0: there are only those of
// earlier openings.
func (j *Journal) Aged() uint64 { return j.agedTo }

// Erased says that nothing is left for Erase.
func (j *Journal) Erased() bool {
	has := func(f *file) bool { return f != nil && bytes.IndexByte(f.ages, j.aged) >= 0 }
	return !has(j.cur) && !slices.ContainsFunc(j.free, has) && !slices.ContainsFunc(j.used, has)
}

// Age leaves all that has been committed to Erase. It must be Erased, and have no Old files.
func (j *Journal) Age() {
	j.young, j.aged, j.agedTo, j.witness = j.aged, j.young, j.commits, 0
}

// Erasing says that zeros are on their way.
func (j *Journal) Erasing() bool { return j.erasing != nil }

// Erase is the next write of zeros, if one can be made now. It need not be durable: to a start, all is old.
func (j *Journal) Erase() (w Op, ok bool) {
	if j.witness == 0 { // by which a start with an older checkpoint, or none, can tell that commits are missing
		j.witness = j.Append(&Log{dropped: true}, &Entry{Kind: Drop}, nil, 0, 0)
	}
	if j.erasing != nil || j.durable < j.witness {
		return w, false
	}
	files := slices.Concat(j.free, j.used)
	if j.cur != nil && !j.Writing() {
		files = append(files, j.cur)
	}
	for _, f := range files {
		first := bytes.IndexByte(f.ages, j.aged)
		if first < 0 || f == j.flyingIn {
			continue
		}
		n := 1
		for n < eraseStep/block && first+n < len(f.ages) && f.ages[first+n] == j.aged {
			n++
		}
		j.erasing, j.from = f, int64(first)*block
		return Op{Fd: f.f.Fd(), Off: j.from, Mem: j.source[:n*block]}, true
	}
	return w, false
}

// Zeroed takes the result of that write: bytes, or −errno. What it has left, Erase takes again.
func (j *Journal) Zeroed(res int32) error {
	f := j.erasing
	j.erasing = nil
	if res > 0 {
		f.setAge(j.from, floor(int64(res)), zeros)
	} else if err := writeError(res); !again(res) && !vfs.NoSpace(err) {
		return fmt.Errorf("erase %s: %w", f.name, err)
	}
	return nil
}

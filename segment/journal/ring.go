package journal

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/internal/clock"
)

// minRoom is the least that a commit is begun for: header, entry header and some.
const minRoom = 2 * block

// ring are a journal's files. One goes free → cur → used → free.
type ring struct {
	cur      *file
	free     []*file
	used     []*file // oldest first; they wait until a checkpoint covers them (I3)
	old      []*file // of earlier openings, until every core has a checkpoint of this one
	flyingIn *file   // file of the write in flight

	total    int64 // bytes of cur, free and used
	usedSize int64
	freeSize int64
	making   making
	retryAt  clock.Instant // of making, after an error
	want     int64         // the largest request that had to wait for room
	extend   bool          // one more file is wanted, though there is room
	numbered uint64        // files that were made
}

// Dir is where the journal files of a data directory are, if no other is set.
func Dir(dir string) string { return filepath.Join(dir, "journal") }

// Name is the path of a journal file.
func Name(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x.journal", number))
}

// IsName says whether a name is that of a journal file.
func IsName(name string) bool { return strings.HasSuffix(name, ".journal") }

// nextFile takes a free file as the current one. False: there is none.
func (j *Journal) nextFile() bool {
	if j.cur != nil { // also without another: a checkpoint gives it back
		j.used = append(j.used, j.cur)
		j.usedSize += j.cur.size
		j.cur = nil
	}
	if len(j.free) == 0 {
		return false
	}
	f := j.free[0]
	copy(j.free, j.free[1:])
	j.free = j.free[:len(j.free)-1]
	j.freeSize -= f.size
	f.pos, f.out, f.last, f.begun = fileHeaderSize, fileHeaderSize, j.commits, j.now
	j.cur = f
	return true
}

func (r *ring) addFree(f *file) {
	r.free = append(r.free, f)
	r.freeSize += f.size
}

// BehindUsed is the sequence of the first commit behind the files that wait for a checkpoint; 0: there are none.
func (j *Journal) BehindUsed() uint64 {
	if n := len(j.used); n > 0 {
		return j.used[n-1].last + 1
	}
	return 0
}

// Recycle frees the used files whose commits are all below a sequence: nobody needs what they hold (I3). One that a
// slow write is still on its way to stays, with those behind it: the next checkpoint has them.
func (j *Journal) Recycle(below uint64) {
	n := 0
	for n < len(j.used) && j.used[n].last < below {
		n++
	}
	if i := slices.Index(j.used[:n], j.flyingIn); i >= 0 {
		n = i
	}
	for _, f := range j.used[:n] {
		j.usedSize -= f.size
		j.addFree(f)
	}
	k := copy(j.used, j.used[n:])
	clear(j.used[k:])
	j.used = j.used[:k]
}

// Room is how many bytes of entries the files can take before one comes back.
func (j *Journal) Room() int64 {
	n := j.freeSize - int64(len(j.free))*(fileHeaderSize+minRoom)
	if j.cur != nil {
		n += j.cur.left() - minRoom
	}
	return n - j.unsent()
}

// Position is where the next commit goes.
func (j *Journal) Position() (name string, off int64) {
	if j.cur == nil {
		return "", 0
	}
	return j.cur.name, j.cur.pos
}

// Size is what all files hold, and what of it waits for a checkpoint.
func (j *Journal) Size() (total, used int64) { return j.total, j.usedSize }

// Limit is what its files may come to hold.
func (j *Journal) Limit() int64 { return max(j.total, j.o.Max) }

// Short says that a checkpoint is due, to give files back.
func (j *Journal) Short() bool {
	return len(j.used) > 0 && (2*j.usedSize > j.total || j.Exhausted())
}

// Exhausted says that no file is free or on its way, or that a request waits for room.
func (j *Journal) Exhausted() bool { return len(j.free) == 0 && !j.making.on || j.want > j.Room() }

// Need is how much room a payload takes at most.
func (j *Journal) Need(bytes int64) int64 {
	need := bytes + bytes/64 + 2*block
	if bytes >= int64(j.o.ZeroCopyMin) {
		need += 2 * block * (bytes / int64(j.o.ZeroCopyMin)) // it begins and ends within blocks
	}
	return need
}

// HasRoom says whether so much fits. Where it does not, more room is made.
func (j *Journal) HasRoom(need int64) bool {
	if j.Room() >= need {
		return true
	}
	j.want = max(j.want, need)
	return false
}

// Granted notes that a request has what it waited for.
func (j *Journal) Granted(need int64) {
	if need >= j.want {
		j.want = 0
	}
}

// Behind says that so much more would wait in memory for a commit for too long.
func (j *Journal) Behind(bytes int64) bool {
	return j.backlog > 0 && j.backlog+bytes > 2*int64(len(j.gather.mem))
}

// Failing says that no file could be made, a moment ago.
func (j *Journal) Failing() bool { return j.retryAt > j.now }

const (
	FirstFile = 8 << 20  // quickly made, so that a first start is
	maxGrowth = 64 << 20 // of a file made because the ring runs short
	maxFiles  = 0xffff   // that one opening makes: their numbers have 16 bits
	lapFiles  = 16       // a full ring has so many at least where checkpoints go in laps
	quickFill = 10 * time.Second
	retryMake = time.Second / 2

	// A file is prewritten in steps. Nobody waits for most files: small steps with
	// pauses keep the disk free for commits. Where the ring runs out, large ones.
	makeStep  = 256 << 10
	makeHurry = 8 << 20
	makePause = 2 * time.Millisecond
)

// making is a file on its way.
type making struct {
	on      bool
	running bool // a step is
	file    *file
	written int64
	next    clock.Instant // of the next step, unless somebody waits
}

// Made is what a step of making a file answers.
type Made struct {
	file    *file
	written int64
	whole   bool // the file is ready
	listed  bool // the manifest has its number, or may have
	err     error
}

// Make is called every turn, after Commit. It returns the next step of making a file when the ring
// runs short of free ones, nil: nothing is due. stop gives a file up that is on its way. laps: checkpoints give
// files back one by one, so that these should be small.
func (j *Journal) Make(stop, laps bool) func() Made {
	defer j.freeSooner()
	if !j.making.on && (j.Failing() || stop || !j.grow(laps)) {
		return nil
	}
	m := &j.making
	if m.running || j.now < m.next && !j.hurried() && !stop {
		return nil
	}
	m.running = true
	f, at, o := m.file, m.written, &j.o
	if stop {
		return func() Made { return Made{err: f.abandon(o.FS)} }
	}
	n := min(makeStep, f.size-at)
	if j.hurried() {
		n = min(makeHurry, f.size-at)
	}
	return func() Made { return f.make(o, at, n) }
}

// Extend asks for one more file, as far as Max allows.
func (j *Journal) Extend() { j.extend = true }

// grow begins a file if one is needed and there may be more.
func (j *Journal) grow(laps bool) bool {
	limit := max(j.o.Max, 2*j.want+4*int64(len(j.gather.mem)))
	if j.cur != nil { // one from a start with other settings may be all that is allowed, and could never be left
		limit = max(limit, j.cur.size+j.o.File)
	}
	short := len(j.free) == 0 && (j.cur == nil || j.now.Sub(j.cur.begun) < quickFill ||
		j.cur.left() < j.cur.size/2)
	if !short && !j.extend && j.want <= j.Room() {
		return false
	}
	j.extend = false
	size := min(j.total/2, maxGrowth)
	if laps {
		size = min(size, j.o.Max/lapFiles)
	}
	size = max(size, j.o.File, 2*j.want)
	size = floor(min(size, limit-j.total))
	if size < fileHeaderSize+2*minRoom || j.numbered == maxFiles {
		return false
	}
	j.making = making{on: true, file: j.newFile(size)}
	return true
}

// newFile names the next file. An attempt that fails leaves its number to the next one: a full disk sees more attempts
// in a night than there are numbers, and one that came round again would be that of a file in use.
func (j *Journal) newFile(size int64) *file {
	number := uint64(j.o.ID)<<16 | (j.numbered + 1)
	return &file{name: Name(j.o.Dir, number), number: number, size: size, ages: make([]age, size/block)}
}

// hurried says that the ring will soon be, or is, at its end.
func (j *Journal) hurried() bool {
	return j.want > j.Room() || len(j.free) == 0 && (j.cur == nil || j.cur.left() < j.cur.size/2)
}

// Made takes the answer of a step.
func (j *Journal) Made(m Made) error {
	if m.err == nil && m.file != nil && !m.whole {
		j.making.running, j.making.written, j.making.next = false, m.written, j.now.Add(makePause)
		return nil
	}
	j.making = making{}
	if m.listed {
		j.numbered++
	}
	if m.err != nil {
		j.retryAt = j.now.Add(retryMake)
		return m.err
	}
	if m.whole {
		j.total += m.file.size
		j.addFree(m.file)
		j.want = 0
	}
	return nil
}

// Next is when Make has something to do. stop: see there.
func (j *Journal) Next(stop bool) clock.Instant {
	m, at := &j.making, clock.Never
	if j.Failing() {
		at = j.retryAt
	}
	if j.flying == nil && j.gather.entries > 0 {
		at = min(at, j.begins())
	}
	switch {
	case !m.on && j.extend && !stop && !j.Failing():
		return j.now
	case !m.on || m.running:
		return at
	case stop || j.hurried():
		return j.now
	}
	return min(at, m.next)
}

// freeSooner ends the current file early when a request waits for more room than
// the free ones have: a checkpoint can then give it back.
func (j *Journal) freeSooner() {
	if j.want > j.Room() && len(j.used) == 0 && len(j.free) > 0 && j.cur != nil &&
		j.cur.pos > fileHeaderSize && j.gather.n == 0 {
		j.nextFile()
	}
}

func (j *Journal) all() []*file {
	files := slices.Concat(j.free, j.used, j.old)
	if j.cur != nil {
		files = append(files, j.cur)
	}
	if m := &j.making; m.on && m.file.f != nil {
		files = append(files, m.file) // without a header: the next start removes it
	}
	return files
}

package journal

import (
	"fmt"

	"millrace/internal/admin/status"
	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/internal/vfs"
)

// Options of one core's journal. Sizes are in bytes.
type Options struct {
	FS         vfs.FS
	Dir        string   // of the files
	Directory  [16]byte // in every header
	ID         ID
	Cores      int
	Durability Durability
	Pool       *arena.Pool

	File        int64 // of a small file
	Max         int64 // of all files
	ZeroCopyMin int   // payloads from this size on are not copied into the commit

	// List is called by jobs before a file that they made is used: one that is not listed may
	// be there, one that is listed must be. void: it is certain that it is not listed.
	List func(number uint64) (void bool, err error)
}

// commitBytes is the size of a commit's buffer.
func (o *Options) commitBytes() int {
	return int(min(max(ceil(o.File/4), 64<<10), maxCommit))
}

// Journal is the journal of one core. Its methods are called from that core's thread; what they
// return to be run is run elsewhere.
type Journal struct {
	o     Options
	now   clock.Instant
	stats Stats

	groupCommit
	ring
	eraser
	sync syncMode
	pace pace
}

// Stats are figures for the metrics.
type Stats struct {
	Commits     uint64           // journal writes
	TwoSteps    uint64           // of them: made durable by fdatasync afterwards
	CommitBytes uint64           // of all, padding included
	Copied      uint64           // payload bytes: larger ones are written from the logs' memory
	Through     uint64           // bytes that no commit has, since their segments had them for good
	CommitSize  status.Histogram // bytes of one journal write
	CommitTime  status.Histogram // µs until it was durable
}

// Stats are the journal's figures.
func (j *Journal) Stats() Stats { return j.stats }

// Init makes the journal ready for entries. Files are added by Adopt or MakeFirst.
func (j *Journal) Init(o Options) error {
	*j = Journal{o: o, eraser: eraser{young: ageA, aged: ageB, source: arena.Zeros()}}
	for _, b := range []**commitBuf{&j.gather, &j.spare} {
		buf := o.Pool.Get(o.commitBytes())
		if buf == nil {
			return fmt.Errorf("segment: %d bytes of memory are too few for the journal's buffers", o.Pool.Budget())
		}
		*b = &commitBuf{buf: buf, mem: buf.Mem[:o.commitBytes()], pieces: make([]piece, 0, maxPieces)}
	}
	j.vec = make([][]byte, 0, maxPieces)
	return nil
}

// Close closes the files and gives memory back. Nothing may be in flight.
func (j *Journal) Close() (first error) {
	for _, f := range j.all() {
		if err := f.close(); err != nil && first == nil {
			first = err
		}
	}
	for _, b := range []*commitBuf{j.gather, j.flying, j.spare} {
		if b != nil {
			b.release(j.o.Pool)
			j.o.Pool.Release(b.buf)
		}
	}
	*j = Journal{}
	return first
}

// Memory is where a log has its newest bytes. At is the memory from a position on, as far as it is
// in one piece; a block of the log's file begins at a block of it.
type Memory interface {
	At(pos int64) (buf *arena.Buf, mem []byte)
}

// copyFrom copies what lies from pos on.
func copyFrom(m Memory, pos int64, b []byte) {
	for len(b) > 0 {
		_, mem := m.At(pos)
		n := copy(b, mem)
		b, pos = b[n:], pos+int64(n)
	}
}

// Log is what the journal knows of a log.
type Log struct {
	Memory Memory
	Staged int64 // bytes below are in a commit, so that Memory is not asked for them

	// For AppendThrough: bytes below Stored are durable in the log's files, and while it is Storing more will be.
	Stored  int64
	Storing bool

	dropped bool
	waiting int32  // entries that do not yet fit a commit
	commit  uint64 // that has touched it last
	touch   int32  // its place there
}

// Drop says that the log is gone: its entries that wait are dropped, and no commit tells of it.
func (l *Log) Drop() { l.dropped = true }

// Waits says that entries of the log do not yet fit a commit.
func (l *Log) Waits() bool { return l.waiting > 0 }

// Touch is how far a log is durable with a commit.
type Touch struct {
	Log *Log
	End int64 // as Append was told
	Pos int64 // behind the payload
}

// groupCommit gathers entries into commits.
type groupCommit struct {
	gather  *commitBuf
	flying  *commitBuf // nil: no write in flight
	spare   *commitBuf
	queue   queue.Queue[pending]
	backlog int64  // payload bytes in queue
	staged  Seq    // the last entry
	durable Seq    // the last durable one
	number  uint64 // commits begun
	commits uint64 // sequence of the last one that was sent
	shared  int64  // bytes of TakeShare since then

	off     int64 // of flying in its file
	written int   // bytes of flying that are in the file
	padded  int   // bytes of flying to write, with what it gathers
	vec     [][]byte
	syncing bool // flying is written, its sync is due or in flight
	resume  bool // flying has to be gone on with

	issued clock.Instant // when the last commit was sent
	ended  bool          // it is durable: the next turn tells how long it took
}

// pending is an entry that did not fit a commit: its payload waits in the log's memory.
type pending struct {
	log  *Log
	e    Entry
	pos  int64 // of the payload
	end  int64
	done uint32 // payload bytes staged

	through bool // see AppendThrough
}

// Staged is the last entry that there is: when it is durable, everything is.
func (j *Journal) Staged() Seq { return j.staged }

// Durable is the last entry that may be acknowledged.
func (j *Journal) Durable() Seq { return j.durable }

// Sequence is that of the last commit.
func (j *Journal) Sequence() uint64 { return j.commits }

// Committed is how many bytes all commits had.
func (j *Journal) Committed() uint64 { return j.stats.CommitBytes }

// Sent is a commit that was sent off.
type Sent struct {
	Sequence uint64
	Bytes    int // whole blocks
	Flying   bool
	Rests    bool          // the disk has time to spare between such commits
	Follows  clock.Instant // the next one by then, if they go on so
}

// Last is the newest one.
func (j *Journal) Last() Sent {
	return Sent{j.commits, j.padded, j.flying != nil, j.pace.rests(), j.issued.Add(paceOver)}
}

// unsent is how many bytes are in the gathering commit, or wait for one.
func (j *Journal) unsent() int64 { return j.backlog + int64(j.gather.n+j.gather.placed) }

// Quiet says that all entries are durable.
func (j *Journal) Quiet() bool { return !j.Writing() && j.queue.Len() == 0 }

// Writing says that a commit is in flight or gathers.
func (j *Journal) Writing() bool { return j.flying != nil || j.gather.entries > 0 }

// Due says that Commit has something to do at once.
func (j *Journal) Due() bool {
	return j.resume || j.flying == nil && j.now >= j.begins() &&
		(j.gather.entries > 0 || j.mayStage() && j.Room() > 0)
}

// Append stages one entry. Its payload is b, which lies at pos of the log's memory. end is for the
// log's Touch.
//
//hot:noalloc
func (j *Journal) Append(l *Log, e *Entry, b []byte, pos, end int64) Seq {
	j.staged++
	e.Total, e.Seq = uint32(len(b)), j.staged
	if j.queue.Len() == 0 && j.begin() && j.stageWhole(l, e, b, pos) {
		j.whole(l, e.Seq, end, pos+int64(len(b)))
		return e.Seq
	}
	j.enqueue(pending{log: l, e: *e, pos: pos, end: end})
	return j.staged
}

func (j *Journal) enqueue(p pending) {
	j.backlog += int64(p.e.Total)
	p.log.waiting++
	j.queue.Push(p)
	j.fill()
}

// begin makes the gathering commit ready to take entries; false: no file has room.
func (j *Journal) begin() bool {
	b := j.gather
	if b.n > 0 {
		return true
	}
	if j.cur == nil || j.cur.left() < minRoom {
		if !j.nextFile() {
			return false
		}
	}
	j.number++
	b.begin(j.number, j.cur.left())
	return true
}

// stageWhole puts an entry into the gathering commit. False: it does not fit.
func (j *Journal) stageWhole(l *Log, e *Entry, b []byte, pos int64) bool {
	g := j.gather
	if e.Kind == Append && len(b) >= j.o.ZeroCopyMin && g.place(l.Memory, e, pos) {
		return true
	}
	if g.room-g.n < entryHeaderSize+len(b) {
		return false
	}
	e.flags, e.from, e.length = flagFirst, 0, e.Total
	e.put(g.mem[g.n:], b[:min(len(b), batchFirst)])
	bulk.Copy(g.mem[g.n+entryHeaderSize:], b)
	size := entryHeaderSize + len(b)
	bulk.Expect(g.mem[min(g.n+2*size, len(g.mem)):], size) // the entry after the next
	j.stats.Copied += uint64(len(b))
	g.add(len(b), !e.whole())
	return true
}

// whole notes that the last fragment of an entry is in the gathering commit.
func (j *Journal) whole(l *Log, seq Seq, end, pos int64) {
	g := j.gather
	g.entries++
	g.last = seq
	waiting := int(g.entries)
	if j.flying != nil {
		waiting += int(j.flying.entries)
	}
	j.pace.waiting(waiting)
	if l.dropped {
		return
	}
	l.Staged = max(l.Staged, pos)
	if l.commit == g.number && int(l.touch) < len(g.touched) {
		t := &g.touched[l.touch]
		t.End, t.Pos = max(t.End, end), max(t.Pos, pos)
		return
	}
	l.commit, l.touch = g.number, int32(len(g.touched))
	g.touched = append(g.touched, Touch{l, end, pos})
}

// fill moves waiting entries into the gathering commit, in fragments where they are larger than
// what is left of it.
func (j *Journal) fill() {
	for j.mayStage() && j.begin() {
		p, g := j.queue.Front(), j.gather
		left := p.e.Total - p.done
		room := g.room - g.n - entryHeaderSize
		switch {
		case room < 0 || room == 0 && left > 0:
			return
		case p.log.dropped: // nobody waits for it; its sequence still counts
			e := Entry{Kind: Drop, TP: p.e.TP, flags: flagFirst, Seq: p.e.Seq}
			e.put(g.mem[g.n:], nil)
			g.add(0, true)
			g.entries++
			g.last = p.e.Seq
			j.pop(left)
			continue
		case p.through:
			if !j.stageThrough(p) {
				return
			}
		case p.e.Kind == Append && p.done == 0 && int(left) >= j.o.ZeroCopyMin && g.place(p.log.Memory, &p.e, p.pos):
		case p.e.Kind == Append && p.done == 0 && int(left) >= j.o.ZeroCopyMin && g.entries > 0 &&
			int(left) <= len(g.mem)/2:
			return // into the next commit, whole
		case j.fragment(p, min(left, uint32(room))):
			return
		default:
			left = 0 // fragment has counted it
		}
		j.whole(p.log, p.e.Seq, p.end, p.pos+int64(p.e.Total))
		j.pop(left)
	}
}

// pop ends the wait of the first entry, of which so many bytes were not yet staged.
func (j *Journal) pop(left uint32) {
	j.backlog -= int64(left)
	p := j.queue.Pop()
	p.log.waiting--
}

// fragment puts k bytes more of an entry into the gathering commit, and says whether more follow.
func (j *Journal) fragment(p *pending, k uint32) (more bool) {
	g, e := j.gather, &p.e
	e.from, e.length, e.flags = p.done, k, 0
	if p.done == 0 {
		e.flags |= flagFirst
	}
	if more = p.done+k < e.Total; more {
		e.flags |= flagMore
	}
	payload := g.mem[g.n+entryHeaderSize:][:k]
	copyFrom(p.log.Memory, p.pos+int64(p.done), payload)
	j.stats.Copied += uint64(k)
	var first []byte
	if e.whole() {
		first = payload[:batchFirst]
	}
	e.put(g.mem[g.n:], first)
	g.add(int(k), !e.whole())
	p.done += k
	j.backlog -= int64(k)
	if more {
		g.entries++
	}
	return more
}

package journal

import (
	"errors"
	"fmt"
	"syscall"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
)

// maxCommit bounds the length of a commit: the largest buffer.
const maxCommit = 4 << 20

// maxPieces of one write, with what was staged (IOV_MAX).
const maxPieces = 1024

// commitBuf is what one write carries: a header and entries.
type commitBuf struct {
	buf     *arena.Buf
	mem     []byte // of buf
	n       int    // bytes used, header included; 0: not begun
	room    int    // bytes it may use: the buffer, or what is left of the file
	entries uint32
	crc     uint32 // of the entries so far, but for batches
	last    Seq    // last entry that is whole with this commit
	touched []Touch
	number  uint64

	// Large batches are not copied: the write gathers the log's own blocks.
	pieces []piece          // behind what was staged, in the order of their entries
	placed int              // bytes of them
	border int              // from here on mem holds last blocks, which the log still fills
	first  [batchFirst]byte // of the batch being placed
}

// piece is memory that a write gathers.
type piece struct {
	buf *arena.Buf // held for the write; nil: of the commit's own memory
	mem []byte
}

func (b *commitBuf) begin(number uint64, left int64) {
	b.number = number
	b.room = int(min(int64(len(b.mem)), left))
	b.n, b.placed, b.border = commitHeaderSize, 0, len(b.mem)
	b.entries, b.crc = 0, 0
}

// add takes an entry that was put behind the last one: a header and n bytes. summed:
// the bytes have no CRC of their own.
func (b *commitBuf) add(n int, summed bool) {
	end := b.n + entryHeaderSize
	if summed {
		end += n
	}
	b.crc = bulk.CRC(b.crc, b.mem[b.n:end])
	b.n += entryHeaderSize + n
}

// place puts a batch that lies at pos of a log's memory behind the entries. The last
// block is copied, so that nothing in flight ever changes (I4). False: it does not fit.
func (b *commitBuf) place(m Memory, e *Entry, pos int64) bool {
	at, run := e.run()
	if int64(b.room-b.n) < entryHeaderSize+run {
		return false
	}
	from, end := pos-at, pos+int64(e.Total)
	count := len(b.pieces) + 3
	for p := from; p < end; count++ {
		_, mem := m.At(p)
		p += int64(len(mem))
	}
	if count > maxPieces {
		return false
	}
	for from < end {
		buf, mem := m.At(from)
		mem = mem[:min(int64(len(mem)), end-from)]
		whole := floor(int64(len(mem)))
		if whole > 0 {
			buf.Hold()
			b.pieces = append(b.pieces, piece{buf, mem[:whole:whole]})
		}
		if rest := mem[whole:]; len(rest) > 0 {
			b.border -= block
			last := b.mem[b.border : b.border+block]
			clear(last[copy(last, rest):])
			b.pieces = append(b.pieces, piece{nil, last})
		}
		from += int64(len(mem))
	}
	b.placed += int(run)
	b.room -= int(run)
	copyFrom(m, pos, b.first[:])
	e.flags, e.from, e.length = flagFirst|flagOutOfLine, 0, e.Total
	e.put(b.mem[b.n:], b.first[:])
	b.add(0, true)
	return true
}

// release gives the held pieces back.
func (b *commitBuf) release(p *arena.Pool) {
	for i := range b.pieces {
		if buf := b.pieces[i].buf; buf != nil {
			p.Release(buf)
		}
		b.pieces[i] = piece{}
	}
	b.pieces = b.pieces[:0]
}

// Op is what the caller has to do: a write, or a sync of the file.
type Op struct {
	Sync  bool
	Fd    int32
	Off   int64
	From  int32 // where in the commit it begins: for Wrote
	Mem   []byte
	Vec   [][]byte // instead of Mem
	Dsync bool     // durable at completion (RWF_DSYNC)
	Begun int      // bytes of the commit that begins with it, 0: it goes on with one
}

// Commit ends a turn: it sends the gathered commit off if none is in flight, or goes on with the
// one that is. False: there is nothing to do.
func (j *Journal) Commit(now clock.Instant) (w Op, ok bool) {
	j.now = now
	if j.ended {
		j.ended = false
		took := now.Sub(j.issued)
		j.stats.CommitTime.Observe(took.Microseconds())
		j.sync.took(took.Nanoseconds())
		j.pace.took(took)
	}
	if j.flying != nil {
		if !j.resume {
			return w, false
		}
		if j.syncing {
			j.resume = false
			return Op{Sync: true, Fd: j.flyingIn.f.Fd()}, true
		}
		return j.write(), true
	}
	j.fill()
	g := j.gather
	j.pace.bytes = g.n + g.placed
	if g.n == 0 || g.entries == 0 || now < j.begins() {
		return w, false
	}
	j.pace.began(int(g.entries), now.Sub(j.issued))
	j.seal(g)
	w = j.write()
	w.Begun = j.padded
	if mutant.AckEarly {
		j.durable = max(j.durable, g.last)
	}
	j.fill()
	return w, true
}

// begins is when the gathering commit may be sent off; none may be in flight.
func (j *Journal) begins() clock.Instant {
	if j.erasing != nil && j.erasing == j.cur && !mutant.EraseBeside {
		return clock.Never
	}
	return j.pace.next(j.issued, int(j.gather.entries))
}

// seal ends the gathering commit and gives it its place in the file.
func (j *Journal) seal(g *commitBuf) {
	f := j.cur
	j.commits++
	j.shared = 0
	putHeader(g.mem[:g.n], j.o.Directory, &Header{
		Mode: j.o.Durability, Journal: j.o.ID, Sequence: j.commits,
		Entries: g.entries, Cores: uint16(j.o.Cores), body: g.crc, placed: uint32(g.placed / block),
	})
	staged := int(ceil(int64(g.n)))
	clear(g.mem[g.n:staged])
	j.padded = staged + g.placed
	j.flying, j.gather, j.spare = g, j.spare, nil
	j.off, j.written, j.syncing = f.pos, 0, false
	j.flyingIn = f
	f.setAge(f.pos, int64(j.padded), j.young)
	f.pos += int64(j.padded)
	f.last = j.commits
	j.issued = j.now
	j.stats.Commits++
	j.stats.CommitBytes += uint64(j.padded)
	j.stats.CommitSize.Observe(int64(j.padded))
	if j.sync.begin(); j.syncs() && j.sync.inTwo() {
		j.stats.TwoSteps++
	}
}

func (j *Journal) write() Op {
	j.resume = false
	from := int(floor(int64(j.written))) // O_DIRECT takes whole blocks only
	w := Op{
		Fd: j.flyingIn.fd(j.flying.placed > 0), Off: j.off + int64(from), From: int32(from),
		Dsync: j.syncs() && !j.sync.inTwo(),
	}
	if g := j.flying; g.placed == 0 {
		w.Mem = g.mem[from:j.padded]
	} else {
		w.Vec = j.gatherFrom(from)
	}
	return w
}

// gatherFrom is what is to be written of the commit in flight from byte from on.
func (j *Journal) gatherFrom(from int) [][]byte {
	g, v := j.flying, j.vec[:0]
	staged := j.padded - g.placed
	if from < staged {
		v = append(v, g.mem[from:staged])
	}
	at := staged
	for _, p := range g.pieces {
		if end := at + len(p.mem); end > from {
			v = append(v, p.mem[max(from-at, 0):])
		}
		at += len(p.mem)
	}
	invariant.Check(at == j.padded)
	j.vec = v
	return v
}

// syncs: an acknowledgement waits for the device's cache to be flushed.
func (j *Journal) syncs() bool { return syncCommits && j.o.Durability == Fsync }

// Dsync says that this disk has RWF_DSYNC, and is not much quicker without.
func (j *Journal) Dsync() bool { return !j.sync.always }

// Progress is how far the commit in flight has come.
type Progress uint8

const (
	Unfinished Progress = iota // Commit goes on with it
	Written                    // it is in the file, and Commit will have it synced
	Finished                   // it is durable: Finish ends it
)

// Wrote takes the result of a write that began at from: bytes, or −errno. An error is final.
func (j *Journal) Wrote(from, res int32) (Progress, error) {
	switch {
	case again(res):
		j.resume = true
		return Unfinished, nil
	case res <= 0:
		return Unfinished, j.failed("write", res)
	}
	j.written = int(from + res)
	if j.written < j.padded && !mutant.ShortIsWhole {
		j.resume = true // short: go on where it stopped
		return Unfinished, nil
	}
	if j.syncs() && j.sync.inTwo() {
		j.syncing, j.resume = true, true
		return Written, nil
	}
	return Finished, nil
}

// Synced takes the result of a sync.
func (j *Journal) Synced(res int32) (Progress, error) {
	switch {
	case again(res), mutant.RetrySync && res < 0:
		j.resume = true
		return Unfinished, nil
	case res < 0:
		return Unfinished, j.failed("sync", res)
	}
	return Finished, nil
}

// again says whether a completion is no verdict: the same op may be sent again.
func again(res int32) bool {
	return res == -int32(syscall.EAGAIN) || res == -int32(syscall.EINTR)
}

func (j *Journal) failed(what string, res int32) error {
	return fmt.Errorf("%s %s: %w", what, j.flyingIn.name, writeError(res))
}

// writeError is that of a result that is no progress.
func writeError(res int32) error {
	if res >= 0 {
		return errors.New("nothing was written")
	}
	return syscall.Errno(-res)
}

// WriteOut is to be run after a commit that ended: it has the kernel write what it has of many. nil:
// there is no need.
func (j *Journal) WriteOut() func() any {
	f := j.cur
	if f == nil || f.soft == nil || f.pos-f.out < outEach {
		return nil
	}
	soft, from, n := f.soft, f.out, f.pos-f.out
	f.out = f.pos
	return func() any { return soft.WriteOut(from, n) }
}

// Touched are the logs in the commit in flight.
func (j *Journal) Touched() []Touch {
	if j.flying == nil {
		return nil
	}
	return j.flying.touched
}

// Finish ends a commit that is durable: its entries may be acknowledged (I1).
func (j *Journal) Finish() {
	g := j.flying
	j.durable = max(j.durable, g.last)
	clear(g.touched)
	g.touched = g.touched[:0]
	g.n, g.placed, g.entries = 0, 0, 0
	g.release(j.o.Pool)
	j.spare, j.flying, j.flyingIn, j.ended = g, nil, nil, true
	j.fill()
}

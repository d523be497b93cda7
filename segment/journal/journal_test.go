package journal

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// memory is a log's newest bytes, in blocks as a segment file has them.
type memory struct {
	pool *arena.Pool
	bufs []*arena.Buf
	n    int64
}

const piece4 = 4 * block

func (m *memory) At(pos int64) (*arena.Buf, []byte) {
	b := m.bufs[pos/piece4]
	return b, b.Mem[pos%piece4 : min(piece4, m.n-pos/piece4*piece4)]
}

func (m *memory) put(b []byte) {
	for len(b) > 0 {
		if m.n == int64(len(m.bufs))*piece4 {
			m.bufs = append(m.bufs, m.pool.Get(piece4))
		}
		k := copy(m.bufs[m.n/piece4].Mem[m.n%piece4:piece4], b)
		b, m.n = b[k:], m.n+int64(k)
	}
}

// staged is an entry that was appended, as a start must find it.
type staged struct {
	e       Entry
	payload []byte
}

// walk is a journal of which entries, writes and crashes come in random order.
type walk struct {
	t    *testing.T
	rng  *rand.Rand
	fs   *vfs.Mem
	o    Options
	j    Journal
	now  clock.Instant
	logs [3]Log
	all  []staged
	op   *Op
	jobs []func() Made
}

func newWalk(t *testing.T, seed uint64) *walk {
	w := &walk{t: t, rng: rand.New(rand.NewPCG(seed, 1)), fs: vfs.NewMem(seed)}
	w.o = Options{FS: w.fs, Dir: "/journal", Directory: [16]byte{1}, Cores: 1, File: 256 << 10, Max: 2 << 20,
		ZeroCopyMin: []int{1, 1000, 1 << 30}[seed%3], List: func(uint64) (bool, error) { return false, nil }}
	if err := w.fs.MkdirAll(w.o.Dir); err != nil || w.fs.SyncDir("/") != nil {
		t.Fatal(err)
	}
	return w
}

func (w *walk) open(openEpoch uint64) {
	w.o.ID = ID(openEpoch << 16)
	w.o.Pool = arena.New(64 << 20)
	w.all, w.op, w.jobs = nil, nil, nil
	if err := w.j.Init(w.o); err != nil {
		w.t.Fatal(err)
	}
	for i := range w.logs {
		w.logs[i] = Log{Memory: &memory{pool: w.o.Pool}}
	}
	if err := w.j.MakeFirst(256 << 10); err != nil {
		w.t.Fatal(err)
	}
	w.j.SyncAfter(w.rng.IntN(2) == 0)
}

func (w *walk) append() {
	n := w.rng.IntN(len(w.logs))
	l, m := &w.logs[n], w.logs[n].Memory.(*memory)
	e := Entry{Kind: Start, TP: protocol.TopicPartition{Partition: int32(n)}, Offset: int64(len(w.all))}
	var payload []byte
	if w.rng.IntN(8) > 0 {
		var b batch.Builder
		b.Reset(batch.Options{})
		size := w.rng.IntN(3000)
		if w.rng.IntN(10) == 0 {
			size = w.rng.IntN(200_000) // more than a commit takes
		}
		b.Add(1, nil, bytes.Repeat([]byte{byte(len(w.all))}, size), nil)
		v, _ := b.Finish()
		e.Kind, e.Pos, e.Gap, payload = Append, uint32(m.n), w.rng.IntN(3) == 0, bytes.Clone(v)
	}
	if !w.j.HasRoom(w.j.Need(int64(len(payload)))) || w.j.Behind(int64(len(payload))) {
		return
	}
	w.j.Granted(w.j.Need(int64(len(payload))))
	pos := m.n
	m.put(payload)
	if seq := w.j.Append(l, &e, payload, pos, int64(len(w.all)+1)); int(seq) != len(w.all)+1 {
		w.t.Fatalf("entry %d has number %d", len(w.all)+1, seq)
	}
	w.all = append(w.all, staged{e, payload})
}

// turn ends a turn and performs some of what was wanted.
func (w *walk) turn() {
	w.now += 1_000_000
	if op, ok := w.j.Commit(w.now); ok {
		w.op = &op
	}
	if run := w.j.Make(false, false); run != nil {
		w.jobs = append(w.jobs, run)
	}
	if len(w.jobs) > 0 && w.rng.IntN(2) == 0 {
		if err := w.j.Made(w.jobs[0]()); err != nil {
			w.t.Fatal(err)
		}
		w.jobs = w.jobs[1:]
	}
	if w.op == nil || w.rng.IntN(3) == 0 {
		return
	}
	op, was := w.op, w.j.Durable()
	w.op = nil
	p, err := w.perform(op)
	if err != nil {
		w.t.Fatal(err)
	}
	if w.j.Durable() != was {
		w.t.Fatal("durable before the commit is finished")
	}
	if p == Finished {
		for _, t := range w.j.Touched() {
			if t.Pos > t.Log.Staged {
				w.t.Fatalf("durable up to %d, staged up to %d", t.Pos, t.Log.Staged)
			}
		}
		w.j.Finish()
	}
}

func (w *walk) perform(op *Op) (Progress, error) {
	if op.Sync {
		return w.j.Synced(0)
	}
	mem := op.Mem
	if op.Vec != nil {
		mem = bytes.Join(op.Vec, nil)
	}
	if w.rng.IntN(4) == 0 { // a short write
		mem = mem[:max(block, len(mem)/2/block*block)]
	}
	n, err := w.fs.WriteFd(op.Fd, mem, op.Off, true)
	if err != nil {
		w.t.Fatal(err)
	}
	return w.j.Wrote(op.From, int32(n))
}

// chains are what the files have.
func (w *walk) chains() ([]Chain, []string) {
	names, err := w.fs.List(w.o.Dir)
	if err != nil {
		w.t.Fatal(err)
	}
	var files []*File
	for _, name := range names {
		f, err := Scan(w.fs, w.o.Dir+"/"+name, w.o.Directory, false)
		if err != nil {
			w.t.Fatal(err)
		}
		files = append(files, f)
	}
	chains, notes, err := Chains(files, w.o.ID.OpenEpoch(), nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return chains, notes
}

// check reads the files as a start does: what was durable is there, in order, and nothing that
// was never staged.
func (w *walk) check(what string) {
	chains, notes := w.chains()
	if len(notes) > 1 || len(notes) == 1 && !strings.Contains(notes[0], "the last commit") {
		w.t.Fatalf("%s: %v", what, notes)
	}
	found := 0
	r := Replay{FS: w.fs, Directory: w.o.Directory, Wants: func(*Commit, *Entry) (bool, error) { return true, nil },
		Apply: func(_ *Commit, e *Entry, payload []byte) error {
			if found >= len(w.all) {
				return fmt.Errorf("entry %d was never staged", e.Seq)
			}
			want := &w.all[found]
			found++
			if e.Kind != want.e.Kind || e.TP != want.e.TP || e.Offset != want.e.Offset || e.Gap != want.e.Gap ||
				int(e.Seq) != found || !bytes.Equal(payload, want.payload) {
				return fmt.Errorf("entry %d: %+v with %d bytes, staged was %+v", found, e, len(payload), want.e)
			}
			return nil
		}}
	defer r.Close()
	for _, c := range chains {
		for i := range c.Commits {
			if err := r.Commit(&c.Commits[i]); err != nil {
				w.t.Fatalf("%s: %v", what, err)
			}
		}
		r.End()
	}
	if found < int(w.j.Durable()) {
		w.t.Fatalf("%s: %d entries of %d durable ones", what, found, w.j.Durable())
	}
}

// TestWalks: whatever is staged, written short, written in pieces or cut off by a power loss, a
// start finds every durable entry as it was.
func TestWalks(t *testing.T) {
	for seed := range uint64(12) {
		w := newWalk(t, seed)
		for life := range uint64(3) {
			w.open(life + 1)
			for range 60 {
				for range w.rng.IntN(6) {
					w.append()
				}
				w.turn()
			}
			w.fs.Crash()
			w.check(fmt.Sprintf("seed %d, life %d", seed, life+1))
		}
	}
}

// TestDamagedEnd: the last commit may have been torn by a crash or damaged later. It is dropped, and
// that is said.
func TestDamagedEnd(t *testing.T) {
	w := newWalk(t, 1)
	w.open(1)
	for len(w.all) < 20 || w.op != nil || int(w.j.Durable()) < len(w.all) {
		if len(w.all) < 20 {
			w.append()
		}
		w.turn()
	}
	before, notes := w.chains()
	if len(before) != 1 || len(notes) > 0 {
		t.Fatal(before, notes)
	}
	last := before[0].Commits[len(before[0].Commits)-1]
	f, err := w.fs.Open(last.File.Name, vfs.ReadWrite, false)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	at := last.Off + commitHeaderSize + 20
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
	after, notes := w.chains()
	if len(after[0].Commits) != len(before[0].Commits)-1 || len(notes) != 1 || !strings.Contains(notes[0], last.File.Name) {
		t.Error(len(before[0].Commits), len(after[0].Commits), notes)
	}
}

// TestPace: the next commit waits while few do of those who usually wait, and never for long.
func TestPace(t *testing.T) {
	var p pace
	const began = clock.Instant(1_000_000)
	p.waiting(1)
	p.took(200 * time.Microsecond)
	if at := p.next(began, 1); at != began {
		t.Errorf("one who appends alone waits until %d", at-began)
	}
	for range 100 {
		p.waiting(8)
		p.took(200 * time.Microsecond)
	}
	if at := p.next(began, 4); at != began {
		t.Errorf("half of all wait until %d", at-began)
	}
	if rest := p.next(began, 1).Sub(began) - 2*p.mean; rest != 0 || p.mean < 190*time.Microsecond {
		t.Errorf("a mean of %v, and %v beside twice that", p.mean, rest)
	}
	for range 100 {
		p.took(time.Second)
	}
	p.waiting(8)
	if at := p.next(began, 1); at != began.Add(paceMost) {
		t.Errorf("behind a slow disk it waits until %d", at-began)
	}
	for range 100 {
		p.began(1, 0)
	}
	if at := p.next(began, 1); at != began {
		t.Errorf("it waits for those who are gone until %d", at-began)
	}
}

func TestMuchGoesInParts(t *testing.T) {
	const began, entry = clock.Instant(1_000_000), 16 << 10
	for _, c := range []struct {
		entries, peak int
		waits         bool
	}{{8, 40, false}, {7, 40, true}, {8, 31, true}} {
		p := pace{mean: paceMost / 4, peak: c.peak, pipelined: c.entries, bytes: c.entries * entry}
		if waits := p.next(began, c.entries) > began; waits != c.waits {
			t.Errorf("%d of %d entries wait for more: %t", c.entries, c.peak, waits)
		}
	}
}

// TestPatience: clients that send on without waiting have fewer commits, unless their windows are full, or one who waits
// is among them.
func TestPatience(t *testing.T) {
	const began, mean = clock.Instant(1_000_000), 100 * time.Microsecond
	p := pace{mean: mean}
	commit := func(pipelined, entries, waiting int) time.Duration {
		p.waiting(waiting)
		p.pipelined = pipelined
		defer p.began(entries, 0)
		return p.next(began, entries).Sub(began)
	}
	for range paceSure {
		if rest := commit(4, 4, 5); rest != patientTimes*mean {
			t.Fatalf("with more to come it rests for %v", rest)
		}
	}
	if p.timed != paceSure {
		t.Error("the clock is not expected to begin the next")
	}
	if rest := commit(3, 4, 5); rest != 0 || p.timed != 0 {
		t.Errorf("one who waits for his answer waits for %v", rest)
	}
	if rest := commit(5, 5, 5); rest != 0 || p.timed != 0 {
		t.Errorf("full windows wait for %v", rest)
	}
	for range paceForget {
		commit(1, 1, 1)
	}
	if rest := commit(1, 1, 2); rest != 0 {
		t.Errorf("a trickle waits for %v", rest)
	}
}

// A stall leaves many waiting once. Where entries are few, those after it are not held for as many; where they are
// many, they are.
func TestPaceAfterAStall(t *testing.T) {
	const began, took, stalled = clock.Instant(1_000_000), 200 * time.Microsecond, 20
	for apart, held := range map[time.Duration]bool{paceMost / 2: false, paceMost / 5: true} {
		var p pace
		commit := func(entries int, took time.Duration) {
			p.pipelined = entries
			p.began(entries, time.Duration(entries)*apart)
			p.took(took)
		}
		for range 100 {
			commit(1, took)
		}
		commit(1, stalled*apart)
		commit(stalled, took)
		for i := range paceSure {
			p.pipelined = 1
			if rest := p.next(began, 1).Sub(began); rest > 0 != held {
				t.Errorf("entries %v apart: commit %d after the stall waits for %v", apart, i, rest)
			}
			commit(1, took)
		}
	}
}

// The disk rests where most commits are followed by as long a pause as they took, whatever a few of them take.
func TestTheDiskRests(t *testing.T) {
	for _, c := range []struct {
		took, stall time.Duration
		want        bool
	}{
		{paceMost / 3, paceMost / 3, true},
		{paceMost / 3, 20 * paceMost, true},
		{paceMost * 2 / 3, paceMost / 10, false},
	} {
		var p pace
		for i := range 4 * paceVotes {
			took := c.took
			if i%4 == 3 {
				took = c.stall
			}
			p.took(took)
			if p.began(10, max(took, paceMost)); p.rests() != c.want {
				t.Fatalf("%+v: rests is %v after %d", c, !c.want, i)
			}
		}
	}
}

// Commits that the clock begins leave the disk time, though what is written beside them makes them longer than the
// pause; not so those that follow each other at once.
func TestTheDiskRestsUntilTheClock(t *testing.T) {
	for took, want := range map[time.Duration]bool{paceMost * 3 / 4: true, paceMost * 5 / 4: false} {
		var p pace
		for range 4 * paceVotes {
			p.took(took)
			p.waiting(20) // half of them are yet to come
			p.began(10, max(took, paceMost))
		}
		if p.rests() != want {
			t.Errorf("after commits of %v: rests is %v", took, !want)
		}
	}
}

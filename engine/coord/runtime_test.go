package coord

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/compact"
	"millrace/segment/producer"
)

// registry is a machine of some lines: names with values, that are gone an hour after the last
// word about them.
type registry struct {
	parts   map[int32]map[string]string
	open    map[int32]*Undecided
	loading map[int32]bool
	waits   map[Ticket]func(code protocol.Code, out *Effects)
	last    Ticket
	due     clock.Instant
}

func newRegistry() *registry {
	return &registry{parts: map[int32]map[string]string{}, open: map[int32]*Undecided{},
		loading: map[int32]bool{}, waits: map[Ticket]func(protocol.Code, *Effects){}, due: clock.Never}
}

func (m *registry) Loading(p, _ int32) {
	m.parts[p], m.open[p], m.loading[p] = map[string]string{}, new(Undecided), true
}

func (m *registry) Load(p int32, e Entry) {
	if !m.open[p].Take(e) {
		m.apply(p, e)
	}
}

func (m *registry) Marker(p int32, mk Marker) { m.open[p].Decide(mk, func(e Entry) { m.apply(p, e) }) }

func (m *registry) apply(p int32, e Entry) {
	if m.parts[p][string(e.Key)] = string(e.Value); e.Value == nil {
		delete(m.parts[p], string(e.Key))
	}
}

func (m *registry) LoadDone(now clock.Now, p int32, _ *Effects) {
	m.loading[p], m.due = false, now.Mono.Add(time.Hour)
}

func (m *registry) Unload(_ clock.Now, p int32, _ *Effects) { delete(m.parts, p) }

func (m *registry) Appended(_ clock.Now, t Ticket, code protocol.Code, out *Effects) {
	then := m.waits[t]
	delete(m.waits, t)
	then(code, out)
}

func (m *registry) Expire(_ clock.Now, out *Effects) {
	m.due = clock.Never
	for _, p := range slices.Sorted(maps.Keys(m.parts)) {
		for _, name := range slices.Sorted(maps.Keys(m.parts[p])) {
			m.store(p, name, "", out, func(protocol.Code, *Effects) {})
		}
	}
}

func (m *registry) Next() clock.Instant { return m.due }

func (m *registry) store(p int32, name, value string, out *Effects, then func(protocol.Code, *Effects)) {
	m.last++
	e := plain(0, name, value)
	m.waits[m.last] = func(code protocol.Code, out *Effects) {
		if code == protocol.None && m.parts[p] != nil {
			m.apply(p, e)
		}
		then(code, out)
	}
	out.Appends = append(out.Appends, Append{Ticket: m.last, Partition: p, Records: []Record{e.Record}})
}

// set is a request: it is answered when the value is stored.
func (m *registry) set(p int32, token Token, name, value string, out *Effects) {
	answer := func(code protocol.Code, out *Effects) {
		out.Replies = append(out.Replies, Reply{token, &kmsg.HeartbeatResponse{ErrorCode: int16(code)}})
	}
	switch {
	case m.parts[p] == nil:
		answer(protocol.NotCoordinator, out)
	case m.loading[p]:
		answer(protocol.CoordinatorLoadInProgress, out)
	default:
		m.store(p, name, value, out, answer)
	}
}

// world is a core with logs in memory.
type world struct {
	t     *testing.T
	now   clock.Now
	due   []event
	works int
	disk  *vfs.Mem
	logs  map[int32]*memLog
}

type event struct {
	at clock.Instant
	do func()
}

func (w *world) Now() clock.Now                      { return w.now }
func (w *world) After(at clock.Instant, then func()) { w.due = append(w.due, event{at, then}) }
func (w *world) Draining() bool                      { return false }
func (w *world) Fail(err error)                      { w.t.Error(err) }
func (w *world) Work(run func() any, then func(v any)) {
	w.works++
	w.After(w.now.Mono, func() { then(run()) })
}

// run lets time go by.
func (w *world) run(d time.Duration) {
	until := w.now.Mono.Add(d)
	for {
		next := -1
		for i := range w.due {
			if w.due[i].at <= until && (next < 0 || w.due[i].at < w.due[next].at) {
				next = i
			}
		}
		if next < 0 {
			w.now.Mono = until
			return
		}
		e := w.due[next]
		w.due = slices.Delete(w.due, next, next+1)
		w.now.Mono = max(w.now.Mono, e.at)
		e.do()
	}
}

// step lets so many things happen that are due.
func (w *world) step(n int) {
	for range n {
		if i := slices.IndexFunc(w.due, func(e event) bool { return e.at <= w.now.Mono }); i >= 0 {
			next := w.due[i]
			w.due = slices.Delete(w.due, i, i+1)
			next.do()
		}
	}
}

// memLog is a partition; what is appended is committed at once unless it is held.
type memLog struct {
	w        *world
	batches  []batch.View
	end      int64
	purge    compact.Purge
	unstable int64 // so many records at its end
	full     bool
	held     bool
	damaged  bool
	waits    []func()
	read     int // batches, by anybody
}

func (l *memLog) Marks() Marks {
	return Marks{Purge: l.purge, LastStable: l.end - l.unstable, High: l.end}
}

func (l *memLog) Read(offset, end int64, then func([]byte, bool)) {
	var b []byte
	for _, v := range l.batches {
		if v.BaseOffset() >= offset && v.BaseOffset() < end && b == nil {
			b = slices.Clone(v)
			l.read++
		}
	}
	l.w.After(l.w.now.Mono, func() { then(b, !l.damaged) })
}

func (l *memLog) Append(v batch.View, _ producer.Guard, committed func(protocol.Code)) (protocol.Code, bool) {
	if l.full {
		return protocol.None, true
	}
	v = slices.Clone(v)
	v.Stamp(l.end, 0)
	l.batches, l.end = append(l.batches, v), v.NextOffset()
	l.waits = append(l.waits, func() { committed(protocol.None) })
	l.commit()
	return protocol.None, false
}

func (l *memLog) commit() {
	for !l.held && len(l.waits) > 0 {
		then := l.waits[0]
		l.waits = l.waits[1:]
		l.w.After(l.w.now.Mono, then)
	}
}

// node is a core with a registry.
type node struct {
	*Runtime
	m *registry
	w *world
}

func (w *world) node() *node {
	m := newRegistry()
	return &node{New(Options{Topic: "__registry", AppendTimeout: time.Second, SnapshotEach: 2000,
		FS: w.disk, Dir: "/data"}, w, m), m, w}
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, disk: vfs.NewMem(1), logs: map[int32]*memLog{}}
	if err := w.disk.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	for p := range int32(2) {
		w.logs[p] = &memLog{w: w}
	}
	return w
}

func (n *node) own(p int32) { n.Own(protocol.TopicID{7}, p, 2, n.w.logs[p]) }

// set returns where the answer's code will be; −1: there is none yet.
func (n *node) set(p int32, name, value string) *int {
	code := -1
	n.Ask(func(r kmsg.Response) { code = int(r.(*kmsg.HeartbeatResponse).ErrorCode) },
		func(token Token, out *Effects) { n.m.set(p, token, name, value, out) })
	return &code
}

func (n *node) has(p int32) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(n.m.parts[p])) {
		all = append(all, name+"="+n.m.parts[p][name])
	}
	return strings.Join(all, " ")
}

// A machine that knows nothing of groups is loaded, stores, answers when that is committed, waits
// for room, expires, and goes from one core to another.
func TestRuntimeOfAnotherMachine(t *testing.T) {
	w := newWorld(t)
	a, b := w.node(), w.node()
	expect := func(what string, got *int, want int) {
		t.Helper()
		if *got != want {
			t.Fatalf("%s: %d, want %d", what, *got, want)
		}
	}
	expect("before it has the partition", a.set(0, "x", "1"), int(protocol.NotCoordinator))
	a.own(0)
	expect("while it loads", a.set(0, "x", "1"), int(protocol.CoordinatorLoadInProgress))
	w.run(time.Millisecond)
	w.logs[0].held = true
	first := a.set(0, "x", "1")
	w.run(time.Millisecond)
	expect("before it is committed", first, -1)
	w.logs[0].held = false
	w.logs[0].commit()
	w.run(time.Millisecond)
	expect("stored", first, 0)

	w.logs[0].full = true
	second, third := a.set(0, "y", "2"), a.set(0, "z", "3")
	w.run(500 * time.Millisecond)
	a.Retry()
	expect("without room", second, -1)
	w.logs[0].full = false
	a.Retry()
	w.run(time.Millisecond)
	expect("with room", third, 0)
	w.logs[0].full = true
	late := a.set(0, "y", "never")
	w.run(2 * time.Second)
	a.Retry()
	expect("without room for too long", late, int(protocol.RequestTimedOut))
	w.logs[0].full, w.logs[0].held = false, true

	under := a.set(0, "y", "4")
	w.logs[0].full = true
	held := a.set(0, "y", "5")
	a.Leave(0, false)
	expect("held when it goes", held, int(protocol.NotCoordinator))
	expect("afterwards", a.set(0, "x", "1"), int(protocol.NotCoordinator))
	w.logs[0].full, w.logs[0].held = false, false
	w.logs[0].commit()
	w.run(time.Millisecond)
	expect("under way when it went", under, 0)
	b.own(0)
	w.run(time.Millisecond)
	if got := b.has(0); got != "x=1 y=4 z=3" {
		t.Fatalf("on the other core: %s", got)
	}
	w.run(2 * time.Hour)
	if got := b.has(0); got != "" {
		t.Fatalf("after its time: %s", got)
	}
	if a.Owed()+b.Owed() > 0 || a.Waits() || b.Waits() {
		t.Error("something waits for ever")
	}
}

// The machine goes on with what queued behind a batch that is refused. In the log of the next load that would be
// something that the load has not seen.
func TestNoBatchOutlastsItsLoad(t *testing.T) {
	w := newWorld(t)
	n := w.node()
	n.own(0)
	n.own(1)
	w.run(time.Millisecond)
	w.logs[0].full, w.logs[1].full = true, true
	n.set(1, "other", "waits")
	got := protocol.None
	n.Do(func(out *Effects) {
		n.m.store(0, "x", "first", out, func(_ protocol.Code, out *Effects) {
			n.m.store(0, "x", "next", out, func(code protocol.Code, _ *Effects) { got = code })
		})
	})
	n.Leave(0, false)
	if got != protocol.NotCoordinator {
		t.Errorf("the next batch: %v", got)
	}
}

// Markers that come while a partition is loaded count in their order, and none is missed.
func TestRuntimeMarkersInLoad(t *testing.T) {
	for steps := range 8 {
		w := newWorld(t)
		l := w.logs[0]
		var b batch.Builder
		store := func(v batch.View) { l.Append(v, 0, func(protocol.Code) {}) }
		l.store(5, "x", []byte("1"))
		store(batch.EndTxn(&b, batch.Commit, 5, 0, 0, 0))
		l.store(5, "y", []byte("1"))
		w.run(time.Millisecond)
		n := w.node()
		n.own(0)
		w.step(steps)
		store(batch.EndTxn(&b, batch.Abort, 5, 0, 0, 0))
		n.Marker(0, Marker{Producer: 5})
		w.run(time.Millisecond)
		if got := n.has(0); got != "x=1" || len(*n.m.open[0]) > 0 {
			t.Errorf("a marker after %d steps: %q, open %v", steps, got, *n.m.open[0])
		}
	}
}

// A snapshot may be older than a tombstone that compaction has removed since: then it is not
// believed.
func TestRuntimeSnapshotOlderThanTombstone(t *testing.T) {
	w := newWorld(t)
	a := w.node()
	a.own(0)
	for i := range 200 {
		a.set(0, fmt.Sprint("name ", i%3), fmt.Sprint(i))
		w.run(time.Millisecond)
	}
	if a.parts[0].covered == 0 {
		t.Fatal("there is no snapshot")
	}
	a.set(0, "name 1", "")
	w.run(time.Millisecond)
	l, kept := w.logs[0], []batch.View(nil)
	for i, v := range l.batches {
		if n := len(l.batches) - 1; i == n-2 || i == n-3 {
			kept = append(kept, v) // the last of names 0 and 2
		}
	}
	l.batches, l.purge.End = kept, l.end
	b := w.node()
	b.own(0)
	w.run(time.Second)
	if got := b.has(0); got != a.has(0) || strings.Contains(got, "name 1") {
		t.Errorf("%s\nwant %s", got, a.has(0))
	}
}

// store appends a record, in a transaction unless pid is 0.
func (l *memLog) store(pid int64, name string, value []byte) {
	var b batch.Builder
	b.Reset(batch.Options{Transactional: pid > 0, Idempotent: pid > 0, ProducerID: pid})
	b.Add(0, []byte(name), value, nil)
	v, _ := b.Finish()
	l.Append(v, 0, func(protocol.Code) {})
}

// Compaction removes a record and its tombstone at any moment of a load, or of the snapshot that follows it.
func TestRuntimeOvertakenByAPurge(t *testing.T) {
	for steps := range 24 {
		w := newWorld(t)
		l := w.logs[0]
		l.store(0, "deleted", []byte("1"))
		l.store(0, "x", []byte("1"))
		l.store(0, "deleted", nil)
		l.store(0, "x", make([]byte, 3000))
		l.store(0, "x", []byte("2"))
		w.run(time.Millisecond)
		a, b := w.node(), w.node()
		a.own(0)
		w.step(steps)
		l.batches, l.purge = l.batches[3:], compact.Purge{End: 3, Version: 1}
		w.run(time.Second)
		b.own(0)
		if w.run(time.Second); a.has(0) != "x=2" || b.has(0) != "x=2" {
			t.Errorf("after %d steps: %s; at the next start: %s", steps, a.has(0), b.has(0))
		}
	}
}

// A snapshot has a record as committed, and a power loss takes the marker, which lay behind the snapshot's end.
func TestRuntimeSnapshotOutlivesMarker(t *testing.T) {
	w := newWorld(t)
	l := w.logs[0]
	l.store(5, "x", make([]byte, 3000))
	l.store(6, "y", []byte("1"))
	l.Append(batch.EndTxn(new(batch.Builder), batch.Commit, 5, 0, 0, 0), 0, func(protocol.Code) {})
	l.unstable = 2
	a, b := w.node(), w.node()
	a.own(0)
	if w.run(time.Second); a.parts[0].covered != 1 {
		t.Fatal("there is no snapshot")
	}
	l.batches, l.end = l.batches[:2], 2
	b.own(0)
	if w.run(time.Second); b.has(0) != "" {
		t.Error("a record of an open transaction counts")
	}
}

// A start reads the snapshot and little of the log, and finds what the whole log says.
func TestRuntimeSnapshots(t *testing.T) {
	w := newWorld(t)
	a := w.node()
	a.own(0)
	a.own(1)
	w.run(time.Millisecond)
	for i := range 400 {
		a.set(int32(i%2), fmt.Sprint("name ", i%17), fmt.Sprint(i))
		w.run(time.Millisecond)
	}
	want := [2]string{a.has(0), a.has(1)}
	for _, damage := range []bool{false, true} {
		if damage {
			if err := w.disk.WriteFile(a.file(a.parts[0]), []byte("nonsense")); err != nil {
				t.Fatal(err)
			}
		}
		b := w.node()
		w.logs[0].read = 0
		b.own(0)
		b.own(1)
		w.run(time.Second)
		if b.has(0) != want[0] || b.has(1) != want[1] {
			t.Fatalf("damaged: %v: %s\nwant %s", damage, b.has(0), want[0])
		}
		if n := w.logs[0].read; (n > 100) != damage {
			t.Errorf("damaged: %v: %d of 200 batches are read", damage, n)
		}
	}
	a.Leave(0, true)
	w.run(time.Millisecond)
	if _, err := w.disk.ReadFile("/data/groups/" + protocol.TopicID{7}.String() + "-0"); err == nil {
		t.Error("the snapshot outlives its topic")
	}
}

// A partition that cannot be read is always furthest behind. The others get their snapshots all the same.
func TestRuntimeSnapshotsBesideDamage(t *testing.T) {
	w := newWorld(t)
	a := w.node()
	a.own(0)
	a.own(1)
	w.run(time.Millisecond)
	w.logs[0].damaged, w.logs[0].read = true, 0
	for i := range 600 {
		a.set(int32(i%3/2), "name", fmt.Sprint(i))
		w.run(time.Millisecond)
	}
	if a.parts[1].covered == 0 || w.logs[0].read > 1 {
		t.Errorf("the other's snapshot covers %d records, after %d reads of the damage", a.parts[1].covered, w.logs[0].read)
	}
}

// Two cores would write one file: the snapshot of a partition that was given up holds its move, too.
func TestPauseWaitsForTheSnapshotOfAnEarlierLoad(t *testing.T) {
	w := newWorld(t)
	w.logs[0].store(0, "x", make([]byte, 3000))
	w.run(time.Millisecond)
	a := w.node()
	a.own(0)
	for i := 0; a.snaps.of == nil && i < 100; i++ {
		w.step(1)
	}
	if a.Leave(0, false); a.Pause(0) {
		t.Error("it may move")
	}
	if w.run(time.Second); !a.Pause(0) {
		t.Error("it may never move")
	}
}

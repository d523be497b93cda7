package segment

import (
	"syscall"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// history is a log on the disk that nobody writes to, with windows of the usual size. Each offset is a batch with a
// time of its own.
type history struct {
	*rig
	shard *Shard
	log   *Log
	began int64
	files *watchedFS
}

const historyBatches, historyValue = 8000, 5000

// watchedFS counts windows and loads of .timeindex, and takes windows back only when it is told to.
type watchedFS struct {
	loadCounter
	fills, ahead int
	loses        bool
}

type watchedPages struct {
	vfs.Pages
	fs *watchedFS
}

func (f *watchedFS) Pages(name string, size int64, still bool) vfs.Pages {
	return watchedPages{f.FS.Pages(name, size, still), f}
}

func (p watchedPages) Fill(off, n int64, ahead bool) (vfs.Window, error) {
	if p.fs.fills++; ahead {
		p.fs.ahead++
	}
	w, err := p.Pages.Fill(off, n, ahead)
	w.Cost = 0
	return w, err
}

func (p watchedPages) Here([]byte) bool { return !p.fs.loses }

func newHistory(t *testing.T) *history {
	r := newRig(t, 0)
	h := &history{rig: r, began: r.now.Wall, files: &watchedFS{}}
	h.files.FS, h.files.ending = r.fs, partdir.Times
	r.budget, r.o.CacheBytes, r.o.JournalFile, r.o.JournalMax = 256<<20, 1, 4<<20, 32<<20
	r.use, r.o.PageWindow = h.files, vfs.PageWindow
	cfg := DefaultConfig()
	cfg.IndexInterval = 4096
	r.topic(1, 1, cfg)
	r.open()
	h.log = r.log(firstTP)
	h.shard = homeOf(h.log)
	h.grow(historyBatches)
	return h
}

func (h *history) grow(batches int) {
	for range batches {
		h.put(h.log, makeBatch(h.t, 1, historyValue, h.began+h.log.Marks().End, 1))
	}
	h.checkpoint()
	h.now.Mono = h.now.Mono.Add(time.Second)
	h.turn()
}

// fetch is the offset behind one answer.
func (h *history) fetch(from int64, most int) (next int64) {
	h.t.Helper()
	got := batch.View(h.take(h.shard, h.await(h.shard, h.shard.Read(h.log, from, historyBatches, most, false))))
	if len(got) == 0 || got.BaseOffset() != from {
		h.t.Fatalf("%d other bytes for offset %d", len(got), from)
	}
	return from + int64(len(got))/got.WholeSize()
}

// fromDisk is how many bytes are read for something, also ahead.
func (h *history) fromDisk(do func()) int {
	h.settle()
	before := h.shard.Stats().ColdBytes
	do()
	h.settle()
	return int(h.shard.Stats().ColdBytes - before)
}

// A lookup reads little more than it is given, also with the fetch that its client sends ahead, and also where a
// consumer has had windows that are gone.
func TestSeeksReadLittle(t *testing.T) {
	h := newHistory(t)
	seek := func(from int64, most int) {
		t.Helper()
		if n := h.fromDisk(func() { h.fetch(h.fetch(from, most), most) }); n > 2*most+3*checksum.PieceBytes {
			t.Errorf("%d bytes for two answers of %d", n, most)
		}
	}
	for i, most := range []int{1, 20_000, 200_000, 1 << 20} {
		seek(int64(i+1)*1001, most)
	}
	for at := int64(0); at < historyBatches*3/4; {
		at = h.fetch(at, 1<<20)
	}
	h.settle()
	h.files.loses, h.now.Mono = true, h.now.Mono.Add(time.Minute)
	seek(2345, 1)
	h.stop()
}

// Who goes on gets windows, even if each hint is lost before it comes again.
func TestSeekBecomesConsumer(t *testing.T) {
	for _, most := range []int{30_000, 1 << 20} {
		h := newHistory(t)
		for at := int64(1000); at < 1000+3*vfs.PageWindow/historyValue; clear(h.shard.rd.hints[:]) {
			at = h.fetch(at, most)
		}
		if reads := h.shard.Stats().ColdReads; h.files.ahead == 0 || reads > 12 {
			t.Errorf("answers of %d: %d reads, of which the kernel went on with %d", most, reads, h.files.ahead)
		}
		h.stop()
	}
}

// Consumers stop in the midst of a log, each with a window that was read ahead for it.
func TestConsumersThatStopLeaveRoomToReadAhead(t *testing.T) {
	h := newHistory(t)
	const window = vfs.PageWindow / historyValue
	for from := int64(0); h.shard.rd.cache.MayReadAhead(); from += 4 * window {
		if from+2*window > historyBatches {
			t.Fatal("they leave room anyway")
		}
		for at := from; at < from+3*window/2; {
			at = h.fetch(at, 1<<20)
		}
		h.settle()
	}
	if h.elapse(time.Minute); !h.shard.rd.cache.MayReadAhead() {
		t.Error("nothing is read ahead any more")
	}
	h.stop()
}

// What is looked up again and again comes into the page cache, though it is more than buffers hold.
func TestSoughtDataGetsWindows(t *testing.T) {
	h := newHistory(t)
	seeks := func(n int) int {
		return h.fromDisk(func() {
			for range n {
				h.fetch(1+h.rng.Int64N(historyBatches*9/10), 1)
			}
		})
	}
	if seeks(100); h.files.fills > 0 {
		t.Errorf("%d windows for the first lookups", h.files.fills)
	}
	seeks(5000)
	if n := seeks(500); n > 0 || h.files.ahead > 0 {
		t.Errorf("%d bytes for later ones; the kernel read beyond %d windows", n, h.files.ahead)
	}
	h.stop()
}

// .timeindex is read once, and again only for times that were filed since. A search reads one piece of the log.
func TestTimesAreKept(t *testing.T) {
	h := newHistory(t)
	h.files.loads = 0
	search := func(from, to int64, loads int) {
		t.Helper()
		for want := from; want < to; want += 97 {
			var res Result
			n := h.fromDisk(func() { res = h.await(h.shard, h.shard.FindTime(h.log, h.began+want)) })
			if res.Offset != want || n > checksum.PieceBytes*3/2 || h.files.loads != loads {
				t.Fatalf("%+v after %d bytes and %d loads, want offset %d", res, n, h.files.loads, want)
			}
		}
	}
	search(0, historyBatches, 1)
	h.grow(1000)
	search(1, historyBatches-100, 1)
	search(historyBatches+50, historyBatches+1000, 2)
	if n := h.shard.rd.of(h.log.active()).loaded.Bytes(); n > 3*historyBatches {
		t.Errorf("%d bytes are kept", n)
	}
	h.shard.Truncate(h.log, 1000) // other times come to the same offsets
	h.settle()
	h.began += 500
	h.grow(1000)
	h.files.loads = 0
	search(1000, 2000, 1)
	h.stop()
}

// Searches that come together read each file once.
func TestSearchesShareALoad(t *testing.T) {
	for _, ending := range []string{partdir.Times, partdir.Sums} {
		h := newHistory(t)
		h.files.ending, h.files.loads = ending, 0
		var ids []uint32
		for i := range int64(20) {
			ids = append(ids, h.shard.FindTime(h.log, h.began+100*i))
		}
		for i, id := range ids {
			if res := h.await(h.shard, id); res.Offset != int64(100*i) || h.files.loads != 1 {
				t.Fatalf("search %d: %+v after %d loads of %s", i, res, h.files.loads, ending)
			}
		}
		h.stop()
	}
}

// A bad sector in .timeindex fails no consumer who waits for the same load.
func TestUnreadableTimes(t *testing.T) {
	h := newHistory(t)
	h.files.FS = vfs.Faulty(h.fs, &vfs.Rule{Calls: vfs.CallRead, Name: partdir.Times, Err: syscall.EIO})
	search := h.shard.FindTime(h.log, h.began+100)
	h.fetch(200, 1)
	if res := h.await(h.shard, search); res.Code != protocol.KafkaStorageError {
		t.Errorf("%+v", res)
	}
	h.stop()
}

// One request may name searches for minutes. A stop does not wait for them.
func TestStopEndsSearches(t *testing.T) {
	h := newHistory(t)
	var last uint32
	for i := range int64(10 * findsAtOnce) {
		last = h.shard.FindTime(h.log, h.began+i)
	}
	h.shard.Drain()
	var res Result
	if n := h.fromDisk(func() { res = h.await(h.shard, last) }); n > 0 || res.Code != protocol.NotLeaderOrFollower {
		t.Errorf("%+v after %d bytes", res, n)
	}
	h.stop()
}

package segment

import (
	"bytes"
	"testing"

	"millrace/internal/clock"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/manifest"
)

// TestMemoryByEvidence: data that nobody reads is not kept; a reader that is behind makes it worth it.
func TestMemoryByEvidence(t *testing.T) {
	r := newRig(t, 1)
	r.cores = 1
	r.o.JournalFile, r.o.JournalMax = 16<<20, 64<<20
	r.o.CacheBytes, r.budget = 200<<20, 300<<20
	r.topic(1, 1, DefaultConfig())
	r.open()
	s := r.shards[0]
	s.pool.Poison = false
	l := s.Logs()[0]
	v := makeBatch(t, 64, 8000, r.now.Wall, 1)
	const behind = 120 << 20
	write := func(total int, reads bool) {
		for range total / len(v) {
			for s.Admit(len(v)) != Admitted {
				r.turn()
				r.perform(len(r.waiting))
			}
			base, _ := s.AppendLeader(l, v, 1, r.now.Wall)
			r.turn()
			r.perform(len(r.waiting))
			r.now.Mono += clock.Instant(len(v)) * 50 // 20 MB a second
			if from := base - int64(behind/len(v)*64); reads && from >= 0 {
				r.readAll(l, from, from+64, len(v))
			}
		}
	}
	write(120<<20, false)
	if kept := s.Stats().CacheBytes; kept > keptAlways {
		t.Errorf("%d MB are kept that nobody reads", kept>>20)
	}
	write(350<<20, true)
	if kept := s.Stats().CacheBytes; kept < behind {
		t.Errorf("%d MB are kept for a reader that is %d MB behind", kept>>20, behind>>20)
	}
}

// TestABusyLogAmongIdleOnes: thousands of logs take small chunks, but for one that much is written to.
func TestABusyLogAmongIdleOnes(t *testing.T) {
	const logs = 3000
	r := newRig(t, 0)
	r.budget, r.o.JournalFile, r.o.JournalMax = 4<<30, 16<<20, 64<<20
	r.topic(1, logs, DefaultConfig())
	r.open()
	c := &coldLog{rig: r, times: map[int64]int64{}, log: r.log(firstTP)}
	for p := range int32(logs) {
		l := r.log(protocol.TopicPartition{Topic: topicID(1), Partition: p})
		for homeOf(l).Admit(200) != Admitted {
			r.turn()
			r.perform(len(r.waiting))
		}
		homeOf(l).AppendLeader(l, makeBatch(t, 1, 10, r.now.Wall, uint64(p)), 1, r.now.Wall)
	}
	s, largest := homeOf(c.log), 0
	usual := s.mem.largestChunk(c.log)
	for i := range uint64(200) {
		c.append(makeBatch(t, 1, 7000, r.now.Wall, i))
		largest = max(largest, len(c.log.tail.last().mem))
	}
	if usual > 64<<10 || largest < 256<<10 {
		t.Fatalf("chunks of %d bytes for idle logs, of %d for the busy one", usual, largest)
	}
	r.settle()
	r.close()
}

// TestTailsOfHundredsOfBusyLogs: much waits of each, but they do not all take the chunks of a busy one among idle ones.
func TestTailsOfHundredsOfBusyLogs(t *testing.T) {
	const logs, each = 600, 40
	r := newRig(t, 0)
	r.cores, r.budget = 1, 4<<30
	r.o.JournalFile, r.o.JournalMax = 8<<20, 512<<20
	r.topic(1, logs, DefaultConfig())
	r.open()
	s := r.shards[0]
	s.pool.Poison = false
	r.settle()
	s.checkpoint.state = checkpointWriting // as behind a slow disk
	v, empty := makeBatch(t, 1, 15_000, r.now.Wall, 1), int64(0)
	for i := range logs * each {
		for s.Admit(len(v)) != Admitted {
			r.turn()
			r.perform(len(r.waiting))
		}
		if s.AppendLeader(r.log(lapTP(i%logs)), v, 1, r.now.Wall); i%logs == logs-1 {
			rest := int64(0)
			for _, l := range s.Logs() {
				c := l.tail.last()
				rest += int64(len(c.mem) - c.n)
			}
			empty = max(empty, rest)
		}
	}
	if t.Logf("%d MB were empty", empty>>20); empty > tailsUsual/3 {
		t.Fail()
	}
	s.checkpoint.state = checkpointIdle
	r.settle()
	r.close()
}

// TestTailsOfThousandsOfBusyLogs: they take little more than has yet to be written, and less is kept beside them.
func TestTailsOfThousandsOfBusyLogs(t *testing.T) {
	const logs = 8000
	r := newRig(t, 0)
	r.cores = 1
	r.budget, r.o.CacheBytes = 4<<30, 2<<30
	r.o.LapsFrom, r.o.JournalFile, r.o.JournalMax = 1, 8<<20, 384<<20
	r.topic(1, logs, DefaultConfig())
	r.open()
	s := r.shards[0]
	s.pool.Poison = false
	v, next := makeBatch(t, 1, 7000, r.now.Wall, 1), 0
	write := func() {
		for range 64 {
			if s.Admit(len(v)) == Admitted {
				s.AppendLeader(r.log(lapTP(next%logs)), v, 1, r.now.Wall)
				next++
			}
		}
		r.turn()
		r.perform(len(r.waiting))
	}
	r.settle()
	s.checkpoint.state = checkpointWriting // as behind a slow disk: the journal grows to its limit
	for total := int64(0); total < r.o.JournalMax*15/16; total, _ = s.j.Size() {
		write()
	}
	// All logs get the same bytes, so their last chunks fill together: after other numbers of laps 1 to 8 KB are empty.
	s.checkpoint.state, s.checkpoint.first = checkpointIdle, true
	for end := s.checkpoint.number + 2*manifest.Laps; s.checkpoint.number < end; {
		write()
	}
	r.settle()
	empty := s.pool.Held() - s.mem.bytes
	for _, l := range s.Logs() {
		empty -= l.tail.end - l.flushedAbs
	}
	if empty/logs > minChunk || s.mem.bytes > keptAlways/2 {
		t.Errorf("%d bytes for nothing in each log, %d MB are kept", empty/logs, s.mem.bytes>>20)
	}
	if len(s.checkpoint.spare) == 0 {
		t.Error("the laps are too small to have used each other's buffers")
	}
	r.crash(true)
	r.open()
	for i := range logs {
		l, end := r.log(lapTP(i)), int64((next+logs-1-i)/logs)
		got := r.readAll(l, end-1, end, len(v))
		if l.Marks().End != end || !bytes.HasSuffix(got, v[batch.HeaderSize:]) {
			t.Fatalf("log %d ends at %d of %d, with %d bytes", i, l.Marks().End, end, len(got))
		}
	}
	r.close()
}

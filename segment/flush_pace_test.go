package segment

import (
	"testing"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/segment/journal"
)

// A share is of whole blocks, and more than a commit, or segments would fall behind.
func TestSharesFollowCommits(t *testing.T) {
	for _, c := range []struct {
		commit journal.Sent
		need   float64
		share  int
	}{
		{journal.Sent{Bytes: block}, 0, calmPiece},
		{journal.Sent{Bytes: 25 * block}, 3, 100 * block},
		{journal.Sent{Bytes: 25 * block, Rests: true}, 0, 38 * block},
		{journal.Sent{Bytes: 25 * block, Rests: true}, 2.5, 63 * block},
		{journal.Sent{Bytes: busyPiece / 2}, 0, busyPiece},
		{journal.Sent{Bytes: busyPiece / 2}, 6, 3 * busyPiece},
	} {
		p := flushPace{large: busyPiece}
		if share := p.shareOf(c.commit, c.need); share != c.share {
			t.Errorf("%+v: %d bytes", c, share)
		}
	}
}

// What is written between two commits delays the second as much as what is written beside it.
func TestOneShareForEachCommit(t *testing.T) {
	const follows = clock.Instant(1000)
	for _, c := range []struct {
		commit     journal.Sent
		now, renew clock.Instant
		another    bool
	}{
		{journal.Sent{Sequence: 7, Flying: true, Follows: follows}, 2 * follows, clock.Never, false},
		{journal.Sent{Sequence: 7, Follows: follows}, follows - 1, follows, false},
		{journal.Sent{Sequence: 7, Follows: follows}, follows + 1, follows + 1, true}, // no other has come
		{journal.Sent{Sequence: 8, Flying: true, Follows: follows}, 1, clock.Never, true},
	} {
		p := flushPace{beside: 7, sent: 1}
		if p.renewShare(c.commit, c.now); (p.sent == 0) != c.another || p.renew != c.renew {
			t.Errorf("%+v: %d bytes sent, another share at %d", c, p.sent, p.renew)
		}
	}
}

// Logs that are written to alike fill at the same time. Their segments are written all the same in a little beside
// each commit, whether they are few or much waits; and all of it, when the commits end.
func TestLogsThatFillTogether(t *testing.T) {
	for logs, beside := range map[int32]uint64{8: calmPiece, 96: 4 * calmPiece} { // one piece while little waits
		r := newRig(t, 0)
		r.budget, r.o.JournalFile, r.o.JournalMax = 1<<30, 64<<20, 512<<20
		r.topic(1, logs, DefaultConfig())
		r.open()
		s, flushed := r.shards[0], uint64(0)
		v := makeBatch(t, 16, 1000, r.now.Wall, 1)
		var most int64
		for i := int32(0); i < 72*logs; i++ {
			if s.Admit(len(v)) != Admitted {
				t.Fatalf("%d logs: no room after %d batches", logs, i)
			}
			s.AppendLeader(r.log(protocol.TopicPartition{Topic: topicID(1), Partition: i % logs}), v, 1, r.now.Wall)
			if i%4 != 3 {
				continue
			}
			for range 3 { // a disk with time to spare
				r.turn()
				r.perform(len(r.waiting))
				r.now.Mono -= 900_000
			}
			r.now.Mono += 700_000
			if n := s.stats.Flushed - flushed; n > beside || s.fl.running > 0 || s.fl.many {
				t.Fatalf("%d logs: %d bytes beside one commit; in batches: %v", logs, n, s.fl.many)
			}
			debt, _ := s.fl.debt()
			flushed, most = s.stats.Flushed, max(most, debt)
		}
		if flushed == 0 || logs > 8 && most < busyDebt {
			t.Fatalf("%d logs: %d bytes were written, and at most %d waited", logs, flushed, most)
		}
		for s.fl.queue.Len() > 0 {
			if wait := s.Next().Sub(r.now.Mono); len(r.waiting) == 0 && wait > 2*time.Millisecond {
				t.Fatalf("%d logs: the next turn is %v away", logs, wait)
			}
			r.perform(len(r.waiting))
			r.turn()
		}
		r.stop()
		r.close()
	}
}

package segment

import (
	"testing"

	"millrace/internal/clock"
	"millrace/segment/journal"
)

// A piece is of whole blocks, and more than a commit, or segments would fall behind.
func TestPiecesFollowCommits(t *testing.T) {
	for _, c := range []struct {
		commit journal.Sent
		piece  int
	}{
		{journal.Sent{Bytes: block}, calmPiece},
		{journal.Sent{Bytes: 25 * block}, 100 * block},
		{journal.Sent{Bytes: 25 * block, Rests: true}, 38 * block},
		{journal.Sent{Bytes: busyPiece / 2}, busyPiece},
	} {
		f := flusher{large: busyPiece, beside: 1}
		if f.alternate(c.commit, 0); f.piece != c.piece || f.most != 1 {
			t.Errorf("beside %+v: %d pieces of %d bytes, want one of %d", c.commit, f.most, f.piece, c.piece)
		}
	}
}

// What is written between two commits delays the second as much as what is written beside it.
func TestOnePieceForEachCommit(t *testing.T) {
	const follows = clock.Instant(1000)
	for _, c := range []struct {
		commit    journal.Sent
		now, held clock.Instant
		most      int
	}{
		{journal.Sent{Sequence: 7, Flying: true, Follows: follows}, 2 * follows, 0, 0}, // its end makes a turn
		{journal.Sent{Sequence: 7, Follows: follows}, follows - 1, follows, 0},
		{journal.Sent{Sequence: 7, Follows: follows}, follows, 0, 1}, // no other has come
		{journal.Sent{Sequence: 8, Flying: true, Follows: follows}, 1, 0, 1},
	} {
		f := flusher{large: busyPiece, beside: 7}
		f.queue.Push(&Log{})
		if f.alternate(c.commit, c.now); f.most != c.most || f.held != c.held {
			t.Errorf("%+v: %d pieces, held until %d", c, f.most, f.held)
		}
	}
}

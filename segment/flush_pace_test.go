package segment

import (
	"testing"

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
		f := flusher{large: busyPiece}
		if f.alternate(c.commit); f.piece != c.piece || f.most != 1 {
			t.Errorf("beside %+v: %d pieces of %d bytes, want one of %d", c.commit, f.most, f.piece, c.piece)
		}
	}
}

package checksum

import "slices"

// Verifier holds batches that are read one after the other against their sums. Whoever makes new sums of old bytes
// needs one: else damage that no reader would have been given is right from then on. The zero value knows no sums.
type Verifier struct {
	seed  seed
	filed Table
	later []Piece
	piece Piece // of the last batch
	run   Running
}

// NewVerifier knows the pieces of a table, and those that follow them.
func NewVerifier(id ID, filed Table, later ...Piece) Verifier {
	return Verifier{seed: id.seed(), filed: filed, later: slices.Clone(later)}
}

// Batch takes the next whole batch, whose own CRC is right. False: the piece that it ends is damaged. Batches of
// unknown pieces pass, and so do those before the first one that begins a piece.
func (c *Verifier) Batch(v []byte, pos int64) bool {
	if !c.Amid(pos) {
		p, known := c.find(pos)
		if !known || p.Begin != pos {
			return true
		}
		c.piece, c.run = p, c.seed.at(pos)
	}
	c.run.Batch(v)
	end := pos + int64(len(v))
	return end < c.piece.End || end == c.piece.End && c.run.Sum == c.piece.Sum
}

// Amid says that batches before pos cannot be judged without the one there.
func (c *Verifier) Amid(pos int64) bool { return pos < c.piece.End }

// Begin is where to begin for a position to be judged: at its piece, or at 0 if that is unknown.
func (c *Verifier) Begin(pos int64) int64 {
	if p, known := c.find(pos); known {
		return p.Begin
	}
	return 0
}

func (c *Verifier) find(pos int64) (Piece, bool) {
	for len(c.later) > 0 && c.later[0].End <= pos {
		c.later = c.later[1:]
	}
	if len(c.later) > 0 && c.later[0].Begin <= pos {
		return c.later[0], true
	}
	return c.filed.Find(pos)
}

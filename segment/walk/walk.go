package walk

import (
	"errors"
	"fmt"
	"io"

	"millrace/protocol/batch"
	"millrace/segment/manifest"
)

// piece is how much of a log one read takes while it is walked, at least.
const piece = 1 << 20

// Log reads the batches of a log of size bytes whose first offset is base, checks the
// CRC of each and that offsets grow, and returns where they end: at size, before a batch
// that is not whole there, at damage (manifest.CorruptError), or where each returns an error.
func Log(f io.ReaderAt, name string, base, size int64, each func(v batch.View, pos int64) error,
) (valid int64, err error) {
	scan := batch.NewScanner(int(min(size, piece)))
	scan.Open(f, base, size)
	for {
		pos := scan.Pos()
		v, err := scan.Next()
		var bad *batch.Damage
		switch {
		case errors.As(err, &bad):
			return pos, manifest.Corrupt(name, bad.Pos, bad.Rule)
		case err != nil:
			return pos, fmt.Errorf("segment: read %s: %w", name, err)
		case v == nil:
			return pos, nil
		}
		if err := each(v, pos); err != nil {
			return pos, err
		}
	}
}

// Joined is a log whose file has it up to Border. Part follows there.
type Joined struct {
	File   io.ReaderAt // may be nil if Border is 0
	Border int64
	Part   []byte
}

// Size is where Part ends.
func (j *Joined) Size() int64 { return j.Border + int64(len(j.Part)) }

// ReadAt implements io.ReaderAt.
func (j *Joined) ReadAt(b []byte, at int64) (n int, err error) {
	if at < j.Border {
		n, err = j.File.ReadAt(b[:min(int64(len(b)), j.Border-at)], at)
		if err != nil || n == len(b) {
			return n, err
		}
	}
	if n += copy(b[n:], j.Part[at+int64(n)-j.Border:]); n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

package partdir

import (
	"errors"
	"fmt"
	"io/fs"

	"millrace/internal/vfs"
)

// RemoveAborts removes the .txnindex, if any, of a segment that has no aborted transactions any more. Who has only the
// directory, as Kafka's tools and an import, would believe it.
func RemoveAborts(files vfs.FS, dir string, base int64) error {
	if err := files.Remove(File(dir, base, Aborts)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("segment: %w", err)
	}
	return nil
}

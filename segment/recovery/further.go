package recovery

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"millrace/segment/manifest"
)

// openedFile has the number of the last opening, as text, in each data directory but the first.
const openedFile = "opened"

// CheckFurther refuses a further data directory that was in use later than the first, as when that alone comes from a
// backup. The checkpoints would not list what it has got since, and a start removes what they do not list.
func (d *Directory) CheckFurther() error {
	for _, dir := range d.o.Dirs[1:] {
		name := filepath.Join(dir, openedFile)
		text, _ := d.o.FS.ReadFile(name) // it is a guard, and nothing depends on it
		if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil && n > d.seen {
			return manifest.Corrupt(d.o.Dir, -1, fmt.Sprintf("it is of start %d, and %s of start %d: all data "+
				"directories have to be of one moment. To give up what is newer, delete %s", d.seen, dir, n, name))
		}
	}
	return nil
}

// MarkFurther notes the opening for CheckFurther, when the manifest has it.
func (d *Directory) MarkFurther() error {
	for _, dir := range d.o.Dirs[1:] {
		if err := d.o.FS.WriteFile(filepath.Join(dir, openedFile), fmt.Appendln(nil, d.OpenEpoch())); err != nil {
			d.Note(fmt.Sprintf("the start is not noted in %s: %v", dir, err)) // a full disk must not end it
		}
	}
	return nil
}

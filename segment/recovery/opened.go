package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"millrace/segment/manifest"
)

// What may be on another disk than the manifest, and so of another moment, has the number of the last opening as text.
const (
	openedFile        = "opened"         // in each data directory but the first
	journalOpenedFile = "journal.opened" // beside the journal files, which may be in one of those
)

// opened is 0 if the file does not tell: it is a guard, and nothing depends on it.
func (d *Directory) opened(name string) uint64 {
	text, _ := d.o.FS.ReadFile(name)
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// CheckFurther refuses a further data directory that was in use later than the first, as when that alone comes from a
// backup. The checkpoints would not list what it has got since, and a start removes what they do not list.
func (d *Directory) CheckFurther() error {
	for _, dir := range d.o.Dirs[1:] {
		name := filepath.Join(dir, openedFile)
		if n := d.opened(name); n > d.seen {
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

// lastInJournals is the last opening that has made one of the files, or committed to it.
func (d *Directory) lastInJournals() (last uint64) {
	for _, f := range d.Journals {
		last = max(last, f.MadeBy)
		for _, c := range f.Commits {
			last = max(last, c.Journal.OpenEpoch())
		}
	}
	return last
}

func (d *Directory) otherMoment(wayOut string) error {
	return manifest.Corrupt(d.o.Journals, -1, fmt.Sprintf("it is of start %d, and %s of start %d: journal.dir and "+
		"the data directories have to be of one moment. %s", d.journalsOpened, d.o.Dir, d.seen, wayOut))
}

// MarkJournals notes the opening beside the journal files. That comes before the manifest has it, so that no crash
// makes them look older.
func (d *Directory) MarkJournals() error {
	name := filepath.Join(d.o.Journals, journalOpenedFile)
	err := d.o.FS.WriteFile(name, fmt.Appendln(nil, d.OpenEpoch()))
	if err == nil {
		return nil
	}
	d.Note(fmt.Sprintf("the start is not noted in %s: %v", d.o.Journals, err)) // a full disk must not end it
	if err = d.o.FS.Remove(name); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = d.o.FS.SyncDir(d.o.Journals)
	}
	if err != nil {
		return fmt.Errorf("segment: remove %s: %w", name, err)
	}
	return nil
}

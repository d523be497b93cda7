package recovery

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"millrace/internal/parallel"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// ReadJournals scans all journal files, a few at a time. After a clean stop nothing
// in them is needed. They are refused if a copy of the data directory has used them since: a later start would take
// those commits for its own, and what this one needs may be erased.
func (d *Directory) ReadJournals() error {
	dir := d.o.Journals
	names, err := d.o.FS.List(dir)
	if err != nil {
		return fmt.Errorf("segment: list %s: %w", dir, err)
	}
	for _, name := range names {
		if number, ok := strings.CutSuffix(name, ".journal"); ok {
			n, err := strconv.ParseUint(number, 16, 64)
			if err == nil {
				d.Journals = append(d.Journals, &journal.File{Name: filepath.Join(dir, name), Number: n})
			}
		}
	}
	d.journalsOpened = d.opened(filepath.Join(dir, journalOpenedFile))
	later := d.journalsOpened > d.seen // or a start has ended before the manifest had it
	d.o.Progress.Of(int64(len(d.Journals)))
	err = parallel.Do(len(d.Journals), d.o.Workers(4), func(i int) error {
		defer d.o.Progress.Add(1)
		f, err := journal.Scan(d.o.FS, d.Journals[i].Name, d.o.ID, d.Clean && !later)
		if errors.Is(err, syscall.EISDIR) { // whether one is missing, the list says
			d.Note("a directory has a journal file's name, and is left alone: " + d.Journals[i].Name)
			d.Journals[i] = nil
			return nil
		}
		if err != nil {
			return err
		}
		if d.needed(f) == 0 {
			d.o.FS.Uncache(f.Name) // the next file takes its pages: new ones may be dear
		}
		f.Number = d.Journals[i].Number
		d.Journals[i] = f
		return nil
	})
	if err != nil {
		return err
	}
	d.Journals = slices.DeleteFunc(d.Journals, func(f *journal.File) bool { return f == nil })
	if later && d.lastInJournals() > d.seen {
		if d.Clean {
			return d.otherMoment("To give up what is newer, delete the files *.journal there")
		}
		return d.otherMoment("To replay what they still have, delete " + filepath.Join(dir, journalOpenedFile))
	}
	for _, f := range d.Journals {
		for _, c := range f.Commits {
			d.seen = max(d.seen, c.Journal.OpenEpoch())
		}
	}
	var notes []string
	d.Chains, notes, err = journal.Chains(d.Journals, d.Base, d.replay)
	d.Notes = append(d.Notes, notes...)
	for _, c := range d.Chains {
		for i := range c.Commits {
			c.Commits[i].File.Needed = true
		}
	}
	if len(d.Chains) > 0 {
		d.Clean = false
	}
	return err
}

// CheckJournals refuses to start without a journal file that the manifest lists: what only it had
// would be lost without a word. After a clean stop nothing in it is needed.
func (d *Directory) CheckJournals() error {
	was := d.State.JournalDir
	if was == "." {
		was = journal.Dir(d.o.Dir)
	}
	usable := func(f *journal.File) bool { return !f.Unusable }
	if len(d.State.Journals) > 0 && !slices.ContainsFunc(d.Journals, usable) {
		if d.Clean && d.journalsOpened > d.seen { // they were given up, as ReadJournals advises
			return d.makeJournal()
		}
		return fmt.Errorf("segment: %s has no journal file of %s; they were in %s (journal.dir)",
			d.o.Journals, d.o.Dir, was)
	}
	if !d.Clean && was != filepath.Clean(d.o.Journals) && d.neededIn(was) > d.needed(d.Journals...) {
		return fmt.Errorf("segment: %s has an old copy of the journal files; newer ones are in %s (journal.dir)",
			d.o.Journals, was)
	}
	if !d.Clean && d.journalsOpened > 0 && max(d.journalsOpened, d.lastInJournals()) < d.seen {
		return d.otherMoment("To give up what they lack, delete " + filepath.Join(d.o.Journals, journalOpenedFile))
	}
	for _, n := range d.State.Journals {
		bad := manifest.Corrupt(journal.Name(d.o.Journals, n), 0, "missing")
		if i := slices.IndexFunc(d.Journals, func(f *journal.File) bool { return f.Number == n }); i >= 0 {
			f := d.Journals[i]
			if f.Size >= f.Made {
				continue
			}
			bad.Pos, bad.Rule = f.Size, "length"
		}
		if !d.Clean {
			return bad
		}
		d.Notes = append(d.Notes, bad.Error()+": nothing of it is needed after a clean stop")
	}
	return nil
}

// makeJournal makes an empty file, as if of the last opening: should this one end early, the next needs one.
func (d *Directory) makeJournal() error {
	o := journal.Options{FS: d.o.FS, Dir: d.o.Journals, Directory: d.o.ID, ID: manifest.NewJournalID(d.seen, 0)}
	if err := journal.MakeFile(o, journal.FirstFile); err != nil {
		return err
	}
	d.Journals = nil
	return d.ReadJournals()
}

// neededIn counts what a start would replay of the listed files in another directory, as far as they are still there.
func (d *Directory) neededIn(dir string) (commits int) {
	for _, n := range d.State.Journals {
		if f, err := journal.Scan(d.o.FS, journal.Name(dir, n), d.o.ID, false); err == nil {
			commits += d.needed(f)
		}
	}
	return commits
}

// needed counts the commits that no checkpoint covers.
func (d *Directory) needed(files ...*journal.File) (commits int) {
	for _, f := range files {
		for i := range f.Commits {
			if f.Commits[i].Needed(d.Base, d.replay) {
				commits++
			}
		}
	}
	return commits
}

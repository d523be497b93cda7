package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"millrace/internal/vfs"
	"millrace/segment/journal"
)

// The reserve is space for the next starts: on a full disk each still needs a journal file for every core, and a new
// manifest. It is a file of zeros that nobody reads. A start takes half of it: what that leaves free goes to segments.
type reserve struct {
	have bool
	busy bool // a job makes it
}

// reserveRoom is how many times its size must be free for the reserve to be made: what
// is left belongs to records first.
const reserveRoom = 2

func reserveName(journals string) string { return filepath.Join(journals, "reserve") }

// reserves are the directories that have one: where the data is, and where the journal
// files are.
func (o *Options) reserves() []string {
	return slices.Compact([]string{filepath.Clean(journal.Dir(o.Dir)), filepath.Clean(o.journalDir())})
}

func (o *Options) reserveSize(cores int) int64 {
	return 2 * startRoom(cores, min(o.JournalFile, journal.FirstFile))
}

func startRoom(cores int, file int64) int64 { return int64(cores)*file + 16*block }

// StartRoom is how much space a start of so many cores wants for its journals: with less it
// makes do with smaller ones.
func StartRoom(cores int) int64 { return startRoom(cores, journal.FirstFile) }

// yieldReserve takes from the reserve if the disk has less left than this start may need.
func (op *opening) yieldReserve() error {
	for _, dir := range op.o.reserves() {
		disk, err := op.o.FS.Space(dir)
		if err != nil || disk.Free >= op.o.reserveSize(op.cores)/2 {
			continue // what is missing will say so itself
		}
		err = halveReserve(op.o.FS, reserveName(dir), startRoom(op.cores, minJournalFile))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("segment: %w", err)
		}
	}
	return nil
}

// halveReserve removes all of it where half would be less than least, or the file system cannot cut it.
func halveReserve(files vfs.FS, name string, least int64) error {
	if f, err := files.Open(name, vfs.ReadWrite, false); err == nil {
		size, err := f.Size()
		halved := err == nil && size/2 >= least && f.Truncate(floor(size/2)) == nil
		if f.Close() == nil && halved {
			return nil
		}
	}
	return files.Remove(name)
}

// keepReserve has the reserve made when it is missing and there is room for it.
func (s *Shard) keepReserve() {
	r := &s.reserve
	if s.core != 0 || r.have || r.busy {
		return
	}
	r.busy = true
	files, dirs, size := s.o.FS, s.o.reserves(), s.o.reserveSize(s.cores)
	s.job(jobReserve, nil, func() any {
		have := true
		for _, dir := range dirs {
			have = makeReserve(files, dir, size) && have
		}
		return have
	})
}

// makeReserve says whether the reserve is there. Without space there is none: that is
// no error.
func makeReserve(files vfs.FS, dir string, size int64) bool {
	name := reserveName(dir)
	if info, err := files.Stat(name); err == nil && info.Size() == size {
		return true
	}
	if disk, err := files.Space(dir); err != nil || disk.Free < reserveRoom*size {
		return false
	}
	f, err := files.Open(name, vfs.Create, false)
	if err != nil {
		return false
	}
	err = f.Truncate(0) // one of another size
	if err == nil {
		err = f.Preallocate(0, size)
	}
	if errors.Join(err, f.Close()) != nil {
		_ = files.Remove(name)
		return false
	}
	return true
}

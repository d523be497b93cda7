package relocate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"unsafe"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/partdir"
)

const (
	future, ready = "-future", "-ready"
	bufferBytes   = 256 << 10
)

// Copy is one of a partition's directory. One job at a time may use it.
type Copy struct {
	Files    vfs.FS
	Owners   *partdir.Owners
	Of       protocol.TopicPartition
	From, To string // the directory, and what it is to be
	Tag      string // that no other copy of the partition has had: what is left of those may still be deleted

	buffer []byte
}

// Piece is what to copy of a segment.
type Piece struct {
	Base     int64
	From, To int64 // of its .log, in whole blocks; the file may end before To
	Last     bool  // with it go the size of the .log, and the files beside it
}

func (c *Copy) named(ending string) string {
	return filepath.Join(filepath.Dir(c.To), fmt.Sprintf("%s.%d.%s%s", c.Of.Topic, c.Of.Partition, c.Tag, ending))
}

// Future is where the copy grows: it is to be deleted if nothing comes of it.
func (c *Copy) Future() string { return c.named(future) }

// past is where the original is after Switch.
func (c *Copy) past() string { return partdir.DeletedPath(c.From, c.Tag) }

// Add copies a piece, durably but for the names of its files.
func (c *Copy) Add(p Piece) error {
	if err := c.Files.MkdirAll(c.Future()); err != nil {
		return err
	}
	for _, ending := range partdir.Endings {
		from, to := partdir.File(c.From, p.Base, ending), partdir.File(c.Future(), p.Base, ending)
		if ending != partdir.Log && !p.Last {
			break
		}
		span := p
		info, err := c.Files.Stat(from)
		if errors.Is(err, fs.ErrNotExist) && (ending != partdir.Log || p.To == 0) {
			err = c.Files.RemoveAll(to) // a segment of that base may have had one
		} else if err == nil {
			if ending != partdir.Log {
				span.From, span.To = 0, info.Size()
			}
			err = c.file(from, to, span, info.Size())
		}
		if err != nil {
			return fmt.Errorf("relocate: copy %s: %w", from, err)
		}
	}
	return nil
}

// Remove takes segments out of the copy.
func (c *Copy) Remove(bases []int64) error {
	for _, base := range bases {
		for _, ending := range partdir.Endings {
			if err := c.Files.RemoveAll(partdir.File(c.Future(), base, ending)); err != nil {
				return fmt.Errorf("relocate: %w", err)
			}
		}
	}
	return nil
}

// file reads past the page cache, as segments are written: it neither finds old pages there nor leaves any.
func (c *Copy) file(from, to string, p Piece, size int64) (err error) {
	src, err := c.Files.Open(from, vfs.ReadOnly, true)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := c.Files.Open(to, vfs.Create, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dst.Close()) }()
	if err := dst.Truncate(min(p.From, size)); err != nil {
		return err
	}
	end := min(p.To, size)
	for at := p.From; at < end; at += bufferBytes {
		want := min(bufferBytes, end-at)
		mem := c.memory(want)
		if n, err := src.ReadAt(mem, at); int64(n) < want {
			return errors.Join(io.ErrUnexpectedEOF, err)
		}
		if _, err := dst.WriteAt(mem[:want], at); err != nil {
			return err
		}
	}
	if p.Last && size > end { // its log counts on what was allocated ahead
		if err := dst.Preallocate(end, size-end); vfs.NoSpace(err) {
			return err
		}
		if err := dst.Truncate(size); err != nil {
			return err
		}
	}
	return dst.Sync()
}

// memory is whole blocks for so many bytes, aligned for O_DIRECT.
func (c *Copy) memory(bytes int64) []byte {
	const mask = vfs.BlockSize - 1
	if c.buffer == nil {
		b := make([]byte, bufferBytes+mask)
		c.buffer = b[-uintptr(unsafe.Pointer(&b[0]))&mask:]
	}
	return c.buffer[:(bytes+mask)&^mask]
}

// Complete makes the copy whole and durable, while the original does not change: it adds the last pieces, and
// removes segments that have none of the bases.
func (c *Copy) Complete(last []Piece, bases map[int64]bool) error {
	if _, err := c.Files.Stat(c.To); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("relocate: %s: %w", c.To, cmp.Or(err, fs.ErrExist))
	}
	// A log that has written nothing has no directory.
	err := c.Owners.In(c.Files, c.From, c.Of.Topic, true, func() error { return c.Files.MkdirAll(c.Future()) })
	for i := 0; i < len(last) && err == nil; i++ {
		err = c.Add(last[i])
	}
	if err != nil {
		return err
	}
	names, err := c.Files.List(c.Future())
	for i := 0; i < len(names) && err == nil; i++ {
		if base, is := partdir.BaseOf(names[i]); is && !bases[base] {
			err = c.Files.Remove(filepath.Join(c.Future(), names[i]))
		}
	}
	if err != nil {
		return err
	}
	return c.Files.WriteFile(filepath.Join(c.Future(), partdir.Metadata), partdir.EncodeID(c.Of.Topic))
}

// Switch puts a complete copy in the place of the original. After an error only a start can tell where the
// partition is.
func (c *Copy) Switch() error {
	if err := rename(c.Files, c.Future(), c.named(ready)); err != nil {
		return err
	}
	err := c.Owners.In(c.Files, c.From, c.Of.Topic, false, func() error { return rename(c.Files, c.From, c.past()) })
	if err != nil {
		return err
	}
	return c.Owners.MoveIn(c.Files, c.named(ready), c.To)
}

// Remains are to be deleted after Switch: the original, or the copy if its topic was deleted meanwhile.
func (c *Copy) Remains() []string { return []string{c.Future(), c.named(ready), c.past()} }

func rename(files vfs.FS, from, to string) error {
	if err := files.Rename(from, to); err != nil {
		return err
	}
	return files.SyncDir(filepath.Dir(to))
}

// Recover ends what a crash has interrupted (I2), if a name that a start finds in one of the roots is a copy's. It
// returns the name that it has then: its partition's, or that of a deleted directory. nameOf is "" for a partition
// that there is not. vacate moves away what has the partition's name in this root, and is not its directory.
func Recover(files vfs.FS, roots []string, root, name string, nameOf func(protocol.TopicPartition) string,
	vacate func(name string) error) (now string, err error) {
	tp, is := parseName(name)
	if !is {
		return name, nil
	}
	now = nameOf(tp)
	takes := strings.HasSuffix(name, ready) && now != ""
	for i := 0; i < len(roots) && takes; i++ {
		if takes, err = lacks(files, filepath.Join(partdir.Root(roots[i]), now), tp.Topic); err != nil {
			return "", err
		}
	}
	if !takes {
		now = partdir.DeletedPath(name, "copy")
	} else if _, err := files.Stat(filepath.Join(partdir.Root(root), now)); err == nil {
		if err := vacate(now); err != nil {
			return "", err
		}
	}
	return now, rename(files, filepath.Join(partdir.Root(root), name), filepath.Join(partdir.Root(root), now))
}

// lacks says that a topic has no such directory, and makes that durable: a process that was killed may not have.
func lacks(files vfs.FS, dir string, id protocol.TopicID) (bool, error) {
	have, ok, err := partdir.ReadID(files, dir)
	if err != nil || ok && have == id {
		return false, err
	}
	return true, files.SyncDir(filepath.Dir(dir))
}

// Ready says whose whole copy a directory is, by its name.
func Ready(name string) (tp protocol.TopicPartition, is bool) {
	tp, is = parseName(name)
	return tp, is && strings.HasSuffix(name, ready)
}

// parseName says whose copy a directory is. A partition's own name ends in a number.
func parseName(name string) (tp protocol.TopicPartition, is bool) {
	if !strings.HasSuffix(name, future) && !strings.HasSuffix(name, ready) {
		return tp, false
	}
	id, rest, _ := strings.Cut(name, ".")
	var err error
	if tp.Topic, err = protocol.ParseTopicID(id); err == nil {
		_, err = fmt.Sscanf(rest, "%d.", &tp.Partition)
	}
	return tp, err == nil
}

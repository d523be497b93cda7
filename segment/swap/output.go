package swap

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/compact"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// Output writes the new segments of a round (compact.Output).
type Output struct {
	Place
	Numbers  *atomic.Uint64 // gives generations
	Interval int64          // index.interval.bytes

	gen  uint64
	base int64
	side beside.Files
	rec  manifest.Segment // of the segment that was written last
	f    vfs.File
	buf  []byte
	at   int64 // of the file's end
}

// bufferSize is how much of a new segment is written at once.
const bufferSize = 512 << 10

// Begin is part of compact.Output.
func (o *Output) Begin(base int64) error {
	o.gen, o.base, o.at = o.Numbers.Add(1), base, 0
	o.buf = o.buf[:0]
	o.side = beside.New(o.id())
	f, err := o.create(partdir.Log)
	if err != nil {
		return err
	}
	o.f = f
	return nil
}

func (o *Output) id() checksum.ID {
	return checksum.ID{Topic: o.Log.Topic, Partition: o.Log.Partition, Base: o.base}
}

func (o *Output) create(ending string) (f vfs.File, err error) {
	name := filepath.Join(o.Dir, Name(o.base, ending, o.gen))
	err = o.in(func() (err error) {
		f, err = o.Files.Open(name, vfs.Create, false)
		return err
	})
	if err == nil {
		if err = f.Truncate(0); err != nil {
			_ = f.Close()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w", ErrOutput, name, err)
	}
	return f, nil
}

// Batch is part of compact.Output.
func (o *Output) Batch(v batch.View, pos int64) error {
	o.buf = append(o.buf, v...)
	o.side.Append(v, pos, o.Interval)
	if len(o.buf) < bufferSize {
		return nil
	}
	return o.flush()
}

func (o *Output) flush() error {
	if len(o.buf) > 0 {
		if _, err := o.f.WriteAt(o.buf, o.at); err != nil {
			return fmt.Errorf("%w %s: %w", ErrOutput, o.f.Name(), err)
		}
	}
	o.at += int64(len(o.buf))
	o.buf = o.buf[:0]
	return nil
}

// End is part of compact.Output.
func (o *Output) End(g *compact.Group) error {
	if err := o.flush(); err != nil {
		return err // Abort closes the file
	}
	err := o.finish(o.f, nil)
	o.f = nil
	if err != nil {
		return err
	}
	o.rec = manifest.Segment{Base: g.Base, End: g.End, Size: g.Size, FirstMax: g.First, OnDisk: true, Gaps: true}
	for _, e := range o.side.Whole(o.id(), &o.rec) {
		f, err := o.create(e.Ending)
		if err != nil {
			return err
		}
		if err := o.finish(f, e.Data); err != nil {
			return err
		}
	}
	return nil
}

// Swap is a new segment on its way into the log. The mark is set when the log has it and its files
// have their names.
type Swap struct {
	Generation uint64
	Segment    manifest.Segment
	Mark       manifest.Mark
}

// Swap begins that of the segment that was written last, whose first batch was appended at a time.
func (o *Output) Swap(created int64) *Swap {
	w := &Swap{Generation: o.gen, Segment: o.rec}
	w.Segment.Created = created
	return w
}

// Generation is that of the segment that was written last.
func (o *Output) Generation() uint64 { return o.gen }

// finish writes a file's content, makes it durable and closes it.
func (o *Output) finish(f vfs.File, data []byte) error {
	var err error
	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	if err == nil && !mutant.CleanUnsynced {
		err = f.Sync()
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		return fmt.Errorf("%w %s: %w", ErrOutput, f.Name(), err)
	}
	return nil
}

// Abort is part of compact.Output. What it cannot remove the next Open does.
func (o *Output) Abort() {
	if o.f != nil {
		_ = o.f.Close()
		o.f = nil
	}
	_ = o.Discard(o.base, o.gen)
}

// Discard removes the files of a new segment that nobody wants any more. No other log has files of that generation, so
// it does not ask whose the directory is: that takes a descriptor, for want of which the round may have failed.
func (p *Place) Discard(base int64, gen uint64) error { return remove(p.Files, p.Dir, base, gen) }

func remove(files vfs.FS, dir string, base int64, gen uint64) error {
	for _, ending := range partdir.Endings {
		err := files.Remove(filepath.Join(dir, Name(base, ending, gen)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

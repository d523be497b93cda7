package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/epoch"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/producer"
	"millrace/segment/walk"
)

// shortening makes of a log's record that of the same log with an earlier end: what a
// checkpoint would say if the batches above had never been appended. It runs on a helper, reads
// files and changes none of the record. They are as the record says: whole, but for the last part of a
// block, which is in the record.
type shortening struct {
	files  vfs.FS
	owners *partdir.Owners
	log    *Log // a bare one, that names the files
	rec    *manifest.Record
	aside  bool // the log was set aside, and is cut to Nothing
}

// errThere ends a walk.
var errThere = errors.New("")

// errSum ends it at a batch whose piece has another sum.
var errSum = errors.New("sum")

// cut makes the log end at to. Of a batch that holds the offset nothing stays.
func (x *shortening) cut(to int64) error {
	r := x.rec
	if x.aside {
		if err := x.clearStale(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if to == Nothing {
		r.Start, r.High, r.End, r.Segments, r.Tail, r.Pending = 0, 0, 0, nil, nil, nil
		r.Producers, r.Epochs = new(producer.State).Encode(nil), new(epoch.Cache).Encode(nil)
	}
	if to >= r.End || to == Nothing {
		return nil
	}
	n, from := len(r.Segments), int64(0) // segment and position of the first batch that goes
	for n > 0 && r.Segments[n-1].Base >= to {
		n--
	}
	var last *seg
	if n > 0 && r.Segments[n-1].End > to {
		var err error
		if last, err = x.cutSegment(n-1, to); err != nil {
			return err
		}
		n, from, to = n-1, last.size, last.end
	}
	if err := x.producers(n, from, to); err != nil {
		return err
	}
	if to <= r.Start { // perhaps within a batch, whose last records went, too
		n, last, to = 0, nil, r.Start
	}
	var epochs epoch.Cache
	if err := epochs.Decode(r.Epochs); err != nil {
		return err
	}
	epochs.TruncateEnd(to)
	r.Epochs = epochs.Encode(nil)
	segs, tail, pending := r.Segments[:n:n], []byte(nil), []byte(nil)
	if last != nil && last.end > last.base { // with no batch, when all up to there were compacted away
		var err error
		if tail, err = x.lastPart(n, last.size); err != nil {
			return err
		}
		segs, pending = append(segs, last.record()), last.side.AppendPending(nil)
	}
	r.Segments, r.Tail, r.Pending = segs, tail, pending
	r.End, r.High = to, min(r.High, to)
	return nil
}

// clearStale removes the files of segments that the record does not rely on, whose names may be used again. A start
// does that for all logs but those that it sets aside.
func (x *shortening) clearStale() error {
	wanted, dir := map[string]bool{}, x.log.dir()
	for _, g := range x.rec.Segments {
		for _, ending := range partdir.Endings {
			wanted[partdir.FileName(g.Base, ending)] = g.OnDisk
		}
	}
	return x.owners.In(x.files, dir, x.log.TP.Topic, false, func() error {
		names, err := x.files.List(dir)
		for _, name := range names {
			if err == nil && partdir.OfSegment(name) && !wanted[name] {
				err = x.files.Remove(filepath.Join(dir, name))
			}
		}
		return err
	})
}

// cutSegment is what is left of a segment that goes in part. It is the active one again, so
// what stands beside it goes on behind the last entry that stays, and the few batches since
// then are entered as if they were appended now.
func (x *shortening) cutSegment(k int, to int64) (*seg, error) {
	g, pending := x.log.segFrom(&x.rec.Segments[k]), []byte(nil)
	g.phase = phaseActive
	log := g.extent()
	if k == len(x.rec.Segments)-1 {
		pending, log.Rest = x.rec.Pending, x.rec.Tail
		log.Written -= int64(len(log.Rest))
	}
	again, err := g.side.Cut(x.files, x.log.dir(), log, to, pending, g.onDisk)
	if err != nil {
		return nil, err
	}
	end, behind := to, false // also when compaction left nothing right below
	g.size, g.end = 0, g.base
	err = x.walk(k, again.From, func(v batch.View, pos int64) error {
		stays := v.NextOffset() <= to
		if !stays {
			end = min(end, v.BaseOffset())
		}
		// No CRC covers an offset: the first that goes is believed if it follows the last that stays, or by its sum.
		switch {
		case !stays && !again.Old.Amid(pos) && (behind || v.BaseOffset() == g.end):
			return errThere
		case !again.Old.Batch(v, pos):
			return errSum
		case stays:
			again.Append(v, pos, x.log.cfg.IndexInterval)
			g.size, g.end = pos+int64(len(v)), v.NextOffset()
		}
		behind = !stays
		return nil
	})
	g.end = end
	return g, err
}

// producers takes the state of the producers back. The first batch that goes is at from of the
// k-th segment.
func (x *shortening) producers(k int, from, to int64) error {
	var p producer.State
	if err := p.Decode(x.rec.Producers); err != nil {
		return err
	}
	uncertain := p.Truncate(to)
	for ; uncertain > 0 && k < len(x.rec.Segments); k, from = k+1, 0 {
		err := x.walk(k, from, func(v batch.View, _ int64) error {
			if !v.IsControl() && p.Cut(v.ProducerID(), v.ProducerEpoch(), v.BaseSequence()) {
				uncertain--
			}
			if uncertain == 0 {
				return errThere
			}
			return nil
		})
		if bad := (*CorruptError)(nil); errors.As(err, &bad) {
			break // it goes anyway; those that were not found are as sure as their windows say
		}
		if err != nil {
			return err
		}
	}
	if mutant.TruncateForgets {
		p = producer.State{}
	}
	x.rec.Producers = p.Encode(nil)
	return nil
}

// lastPart is what lies behind the last whole block of a segment that ends at size.
func (x *shortening) lastPart(k int, size int64) ([]byte, error) {
	f, err := x.open(k)
	if err != nil {
		return nil, err
	}
	defer f.close()
	b := make([]byte, size-floor(size))
	if n, err := f.ReadAt(b, floor(size)); n < len(b) {
		return nil, fmt.Errorf("segment: read %s: %w", f.name, err)
	}
	return b, nil
}

// walk calls each for the batches of a segment from a position on, until it returns an error;
// errThere is none.
func (x *shortening) walk(k int, from int64, each func(v batch.View, pos int64) error) error {
	f, err := x.open(k)
	if err != nil {
		return err
	}
	defer f.close()
	size := x.rec.Segments[k].Size - from
	valid, err := walk.Log(io.NewSectionReader(f, from, size), f.name, x.rec.Segments[k].Base, size,
		func(v batch.View, pos int64) error { return each(v, from+pos) })
	var bad *CorruptError
	switch {
	case errors.Is(err, errThere):
		return nil
	case errors.Is(err, errSum):
		return manifest.Corrupt(f.name, from+valid, err.Error())
	case errors.As(err, &bad):
		return manifest.Corrupt(f.name, from+bad.Pos, bad.Rule)
	case err == nil && valid < size:
		return manifest.Corrupt(f.name, from+valid, "length")
	}
	return err
}

// segmentBytes are those of a segment's file, and behind them the part of a block that the
// record has.
type segmentBytes struct {
	name string
	file vfs.File // nil: there is none yet
	walk.Joined
}

func (x *shortening) open(k int) (*segmentBytes, error) {
	g := x.log.segFrom(&x.rec.Segments[k])
	f := &segmentBytes{name: partdir.File(x.log.dir(), g.base, partdir.Log), Joined: walk.Joined{Border: g.size}}
	if !g.sealed() {
		f.Border, f.Part = g.size-int64(len(x.rec.Tail)), x.rec.Tail
	}
	if f.Border == 0 {
		return f, nil
	}
	// The topic may be deleted by now, and another one have the directory.
	err := x.owners.In(x.files, x.log.dir(), x.log.TP.Topic, false, func() (err error) {
		f.file, err = x.files.Open(f.name, vfs.ReadOnly, false)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("segment: open %s: %w", f.name, err)
	}
	f.File = f.file
	return f, nil
}

func (f *segmentBytes) close() {
	if f.file != nil {
		_ = f.file.Close()
	}
}

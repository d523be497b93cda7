package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/segment/manifest"
)

// Commit is one whole commit found in a journal file.
type Commit struct {
	Header
	File *File
	Off  int64
}

// File is one journal file after its scan.
type File struct {
	Name     string
	Size     int64
	Number   uint64
	Commits  []Commit
	broken   []Commit // whole to judge by their headers, and by their sums not
	Made     int64    // size when it was made, by its header
	MadeBy   uint64   // number of the opening that made it
	Unusable bool     // without a header: its making was cut short
	Needed   bool     // a start replays commits of it
}

// Scan finds every whole commit in a file: the ones of its present use, and
// what is left of earlier uses. headOnly looks at the file header alone.
func Scan(fs vfs.FS, name string, id [16]byte, headOnly bool) (*File, error) {
	f, err := fs.Open(name, vfs.ReadOnly, false)
	if err != nil {
		return nil, fmt.Errorf("segment: open %s: %w", name, err)
	}
	defer f.Close()
	if !headOnly && !mutant.ReplayUnsynced {
		// A write of a killed process may be readable and yet not durable: what is
		// replayed must not go with the next power loss.
		if err := f.Sync(); err != nil {
			return nil, fmt.Errorf("segment: sync %s: %w", name, err)
		}
	}
	size, err := f.Size()
	if err != nil {
		return nil, fmt.Errorf("segment: size of %s: %w", name, err)
	}
	sc := &File{Name: name, Size: floor(size)}
	buf := min(sc.Size, maxCommit+1<<20)
	if headOnly {
		buf = fileHeaderSize
	}
	w := window{f: f, size: sc.Size, buf: make([]byte, buf)}
	if sc.Size < fileHeaderSize+minRoom {
		sc.Unusable = true
		return sc, nil
	}
	head, err := w.at(0, block)
	if err != nil {
		return nil, fmt.Errorf("segment: read %s: %w", name, err)
	}
	switch rule := checkFileHeader(head, id); rule {
	case "":
		sc.Number, sc.Made, sc.MadeBy = le.Uint64(head[24:]), floor(int64(le.Uint64(head[32:]))), le.Uint64(head[40:])
	case "magic", "crc":
		sc.Unusable = true // prewriting was cut short: nothing was ever committed to it
	default:
		return nil, manifest.Corrupt(name, 0, rule)
	}
	for off := int64(fileHeaderSize); off < sc.Size && !headOnly; {
		n, err := sc.commitAt(&w, off, id)
		if err != nil {
			return nil, err
		}
		off += n
	}
	if sc.Unusable && len(sc.Commits) > 0 {
		return nil, manifest.Corrupt(name, 0, "file header")
	}
	return sc, nil
}

// commitAt notes a whole commit at off and returns how far to go on.
func (sc *File) commitAt(w *window, off int64, id [16]byte) (int64, error) {
	b, err := w.at(off, block)
	if err != nil {
		return 0, fmt.Errorf("segment: read %s: %w", sc.Name, err)
	}
	h, ok := parseHeader(b, id)
	if !ok {
		return block, nil
	}
	if h.version != formatVersion {
		return 0, manifest.Corrupt(sc.Name, off, "version")
	}
	if h.Size() > min(maxCommit, sc.Size-off) {
		return block, nil
	}
	if b, err = w.at(off, h.Size()); err != nil {
		return 0, fmt.Errorf("segment: read %s: %w", sc.Name, err)
	}
	if !checkBody(&h, b) && !mutant.TrustTail {
		sc.broken = append(sc.broken, Commit{h, sc, off})
		return block, nil
	}
	sc.Commits = append(sc.Commits, Commit{h, sc, off})
	return h.Size(), nil
}

// window reads a file forward in large pieces.
type window struct {
	f    vfs.File
	size int64
	buf  []byte
	from int64
	n    int64
}

// at returns [off, off+n) of the file; n is at most the buffer.
func (w *window) at(off, n int64) ([]byte, error) {
	if off < w.from || off+n > w.from+w.n {
		want := min(int64(len(w.buf)), w.size-off)
		k, err := w.f.ReadAt(w.buf[:want], off)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		w.from, w.n = off, int64(k)
		if off+n > w.from+w.n {
			return nil, io.ErrUnexpectedEOF
		}
	}
	return w.buf[off-w.from : off-w.from+n], nil
}

// Chain is the part of one journal that has to be replayed, in order.
type Chain struct {
	Journal ID
	Commits []Commit
}

// Needed says that no checkpoint covers the commit. base and replay are as for Chains.
func (c *Commit) Needed(base uint64, replay map[ID]uint64) bool {
	return c.Journal.OpenEpoch() >= base && (c.Sequence >= replay[c.Journal] || mutant.StaleLap)
}

// Chains orders the commits that are still needed. replay says from which sequence
// on, by journal; journals of boots before base are not needed at all. notes are
// for the report.
func Chains(files []*File, base uint64, replay map[ID]uint64) (all []Chain, notes []string, err error) {
	var refs []Commit
	for _, f := range files {
		for _, c := range f.Commits {
			if c.Needed(base, replay) {
				refs = append(refs, c)
			}
		}
	}
	slices.SortStableFunc(refs, func(a, b Commit) int {
		return cmp.Or(cmp.Compare(a.Journal, b.Journal), cmp.Compare(a.Sequence, b.Sequence))
	})
	for len(refs) > 0 {
		j := refs[0].Journal
		n := 0
		for n < len(refs) && refs[n].Journal == j {
			n++
		}
		next := max(replay[j], 1)
		if mutant.StaleLap {
			next = refs[0].Sequence
		}
		c, note, err := oneChain(j, refs[:n], next)
		if err != nil {
			return nil, nil, err
		}
		if note != "" {
			notes = append(notes, note)
		}
		all = append(all, c)
		refs = refs[n:]
	}
	return all, append(notes, dropped(files, base, replay, all)...), nil
}

// dropped tells of last commits that are not whole. Nobody can say whether a crash tore them, so that
// none of their entries was acknowledged, or whether they were damaged later.
func dropped(files []*File, base uint64, replay map[ID]uint64, all []Chain) (notes []string) {
	for _, f := range files {
		for _, b := range f.broken {
			next := max(replay[b.Journal], 1)
			for _, c := range all {
				if n := len(c.Commits); c.Journal == b.Journal && n > 0 {
					next = c.Commits[n-1].Sequence + 1
				}
			}
			if b.Journal.OpenEpoch() >= base && b.Sequence == next {
				notes = append(notes, fmt.Sprintf("%s: the last commit, at %d, is torn or damaged: dropped",
					f.Name, b.Off))
			}
		}
	}
	return notes
}

// oneChain checks that no commit is missing before another. Under fsync one write
// is in flight per journal, so a later one proves that the missing one was durable:
// damage. Under write, after a power loss, it may be a legal hole: cut there.
func oneChain(j ID, refs []Commit, next uint64) (c Chain, note string, err error) {
	c.Journal = j
	for i, r := range refs {
		if r.Sequence == next {
			c.Commits = append(c.Commits, r)
			next++
			continue
		}
		if r.Sequence < next {
			continue // a copy of one that we have
		}
		file, pos := r.File.Name, int64(fileHeaderSize)
		if i > 0 {
			prev := refs[i-1]
			if prev.File == r.File || prev.Off+prev.Size() < prev.File.Size-minRoom {
				file, pos = prev.File.Name, prev.Off+prev.Size()
			}
		}
		if mutant.PastHole {
			c.Commits = append(c.Commits, r)
			next = r.Sequence + 1
			continue
		}
		if r.Mode == Fsync {
			return c, "", manifest.Corrupt(file, pos,
				fmt.Sprintf("commit %d is missing, %d is there", next, r.Sequence))
		}
		return c, fmt.Sprintf("%s: cut at %d: commit %d is missing, %d later ones are dropped",
			file, pos, next, len(refs)-i), nil
	}
	return c, "", nil
}

package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"millrace/internal/framed"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// Options say what is shown.
type Options struct {
	Verify bool  // only findings, notes and what a directory is
	Deep   bool  // records, and entries of journals
	Values bool  // keys and values too
	From   int64 // offset: earlier batches and records are not shown
	Limit  int   // batches of a segment that are shown, 0: all
	Topic  string
	Also   []string // further data directories, with partitions only
}

// Tool looks at paths, one after the other.
type Tool struct {
	files    vfs.FS
	o        Options
	put      func(Item)
	findings int
	names    map[protocol.TopicID]string
}

// New makes a tool that gives what it finds to put.
func New(files vfs.FS, o Options, put func(Item)) *Tool {
	return &Tool{files: files, o: o, put: put, names: map[protocol.TopicID]string{}}
}

// Findings is how much damage was found so far.
func (t *Tool) Findings() int { return t.findings }

// bad gives a finding.
func (t *Tool) bad(file string, pos int64, rule string, args ...any) {
	t.findings++
	t.put(newItem("damage", "file", file, "position", pos, "rule", fmt.Sprintf(rule, args...)))
}

// failed gives err as a finding, if there is one: damage, or a file that cannot be read.
func (t *Tool) failed(file string, err error) bool {
	var c *segment.CorruptError
	switch {
	case err == nil:
		return false
	case errors.As(err, &c):
		t.bad(c.File, max(c.Pos, 0), "%s", c.Rule)
	case errors.Is(err, fs.ErrNotExist):
		t.bad(file, 0, "missing")
	default:
		t.bad(file, 0, "%s", err)
	}
	return true
}

func (t *Tool) note(file, format string, args ...any) {
	t.put(newItem("note", "file", file, "note", fmt.Sprintf(format, args...)))
}

// show gives an item unless only damage is asked for.
func (t *Tool) show(kind string, parts ...any) {
	if !t.o.Verify {
		t.put(newItem(kind, parts...))
	}
}

// ErrUnknown says that a path is nothing that the tool knows.
var ErrUnknown = errors.New("neither a data directory, nor a partition's directory, nor a file of one")

// Path looks at a data directory, a partition's directory or a file.
func (t *Tool) Path(path string) error {
	info, err := t.files.Stat(path)
	if err != nil {
		return fmt.Errorf("inspect: %w", err)
	}
	if !info.IsDir() {
		return t.file(path)
	}
	for _, name := range []string{"meta.properties", "journal", "checkpoint"} {
		if _, err := t.files.Stat(filepath.Join(path, name)); err == nil {
			return t.directory(path)
		}
	}
	names, err := t.files.List(path)
	if err != nil {
		return fmt.Errorf("inspect: %w", err)
	}
	for _, n := range names {
		if strings.HasSuffix(n, ".log") {
			return t.partition(path, names)
		}
	}
	return fmt.Errorf("inspect: %s: %w", path, ErrUnknown)
}

// file looks at a file of its own, by the directory id that it names itself.
func (t *Tool) file(path string) error {
	name := filepath.Base(path)
	t.show("file", "name", path)
	_, isCheckpoint := manifest.ParseCheckpointName(name)
	base, isSegment := partdir.BaseOf(name)
	switch ending := filepath.Ext(name); {
	case name == "manifest":
		t.manifestFile(path)
	case isCheckpoint:
		t.checkpoint(path, nil)
	case journal.IsName(name):
		id := t.idOf(path)
		if j, err := journal.Scan(t.files, path, id, false); !t.failed(path, err) {
			t.journal(j, id, 0)
		}
	case isSegment && ending == ".log":
		t.log(path, base, false)
	case isSegment && ending == ".index":
		t.index(path, base)
	case isSegment && ending == ".timeindex":
		t.timeIndex(path, base)
	case isSegment && ending == ".txnindex":
		t.aborts(path, base)
	case isSegment && ending == ".sums":
		t.sums(path)
	default:
		return fmt.Errorf("inspect: %s: %w", path, ErrUnknown)
	}
	return nil
}

// idOf is the directory id that a journal names.
func (t *Tool) idOf(path string) [16]byte {
	head := make([]byte, 24)
	if f, err := t.files.Open(path, vfs.ReadOnly, false); err == nil {
		_, _ = f.ReadAt(head, 0) // the scan tells what is wrong
		_ = f.Close()
	}
	return framed.DirectoryID(head)
}

// read is a whole file; nil after a finding.
func (t *Tool) read(path string) []byte {
	b, err := t.files.ReadFile(path)
	if t.failed(path, err) {
		return nil
	}
	if b == nil {
		b = []byte{}
	}
	return b
}

// list gives the names in a directory; none when it is not there.
func (t *Tool) list(dir string) []string {
	names, err := t.files.List(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		t.failed(dir, err)
	}
	return names
}

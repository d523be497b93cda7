package partdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// TestDerivedNames: whatever a partition's directory is called, what is named after it fits,
// and no two have one name.
func TestDerivedNames(t *testing.T) {
	seen := map[string]bool{}
	for n := 1; n <= 249; n++ {
		for _, partition := range []string{"-0", "-7", "-12345", "-99999"} {
			for _, last := range []string{"a", "b"} {
				dir := strings.Repeat("a", n-1) + last + partition
				for _, id := range []byte{1, 2} {
					name := filepath.Base(DeletedPath("/d/"+dir, protocol.TopicID{id}.String()))
					if len(name) > max(len(dir), derivedMost) || !IsDeleted(name) || seen[name] {
						t.Fatalf("%s: %s", dir, name)
					}
					seen[name] = true
				}
			}
		}
	}
}

func FuzzNames(f *testing.F) {
	f.Add("topic-1")
	f.Add("a-b--1")
	f.Fuzz(func(t *testing.T, dir string) {
		if topic, p, ok := ParseName(dir); ok && (topic == "" || p < 0) {
			t.Fatalf("%q: %q %d", dir, topic, p)
		}
	})
}

// TestOwners: who finds a directory of its partition's name takes it, waits until it hears that its
// topic is gone, or puts away what nobody owns.
func TestOwners(t *testing.T) {
	const dir = "/d/log/t-0"
	me, other := protocol.TopicID{1}, protocol.TopicID{2}
	for _, c := range []struct {
		what  string
		begin func(o *Owners, files vfs.FS) error
		err   error
		names []string // in /d/log afterwards
	}{
		{"nothing", func(*Owners, vfs.FS) error { return nil }, nil, []string{"t-0"}},
		{"its own", func(o *Owners, files vfs.FS) error { return o.In(files, dir, me, true, nothing) }, nil, []string{"t-0"}},
		{"of a topic that there is", func(o *Owners, files vfs.FS) error {
			o.Know(other)
			return o.In(files, dir, other, true, nothing)
		}, ErrReplaced, []string{"t-0"}},
		{"of a deleted topic", func(o *Owners, files vfs.FS) error {
			o.Know(other)
			err := o.In(files, dir, other, true, nothing)
			o.Drop(other)
			return err
		}, nil, []string{"t-0", "t-0." + other.String() + "-delete"}},
		{"of a topic that never was", func(o *Owners, files vfs.FS) error {
			return errors.Join(files.MkdirAll(dir), files.WriteFile(filepath.Join(dir, Metadata), EncodeID(other)))
		}, nil, []string{"t-0"}},
		{"a file", func(_ *Owners, files vfs.FS) error { return files.WriteFile(dir, nil) }, nil, []string{"t-0", "t-0.0.stray"}},
	} {
		files := vfs.NewMem(1)
		o := &Owners{}
		o.Know(me)
		if err := errors.Join(files.MkdirAll("/d/log"), c.begin(o, files)); err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}
		if err := o.In(files, dir, me, true, nothing); !errors.Is(err, c.err) || err != nil && c.err == nil {
			t.Errorf("%s: %v", c.what, err)
		}
		if names, err := files.List("/d/log"); err != nil || !slices.Equal(names, c.names) {
			t.Errorf("%s: %q, %v", c.what, names, err)
		}
		if id, ok, err := ReadID(files, dir); c.err == nil && (id != me || !ok || err != nil) {
			t.Errorf("%s: it is %v's: %v", c.what, id, err)
		}
		if c.err != nil {
			continue
		}
		// Its metadata may be lost: who relies on its files knows whose it is, unless the topic is deleted.
		err := errors.Join(files.Remove(filepath.Join(dir, Metadata)), o.In(files, dir, me, false, nothing))
		if id, _, _ := ReadID(files, dir); err != nil || id != me {
			t.Errorf("%s: the metadata was not made anew: %v", c.what, err)
		}
		o.Drop(me)
		err = files.Remove(filepath.Join(dir, Metadata))
		if err != nil || !errors.Is(o.In(files, dir, me, false, nothing), fs.ErrNotExist) {
			t.Errorf("%s: taken without its metadata: %v", c.what, err)
		}
	}
}

func nothing() error { return nil }

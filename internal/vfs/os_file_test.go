package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Where there is no fallocate a file is opened once more, by its name.
func TestZerosSpareASuccessor(t *testing.T) {
	name := filepath.Join(t.TempDir(), "0.log")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := OS().Open(name, ReadWrite, false)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = errors.Join(f.(*osFile).writeZeros(2), os.Remove(name), os.WriteFile(name, []byte("records"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	err = f.(*osFile).writeZeros(100)
	if got, _ := os.ReadFile(name); string(got) != "records" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%q, %v", got, err)
	}
}

package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Whoever writes to the device learns of a bad block, wherever in a long write it lies.
func TestLongWritesFail(t *testing.T) {
	const size = 4 << 20
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	needs := func(err error) {
		if err != nil {
			t.Skip("needs root, FUSE and loop devices:", err)
		}
	}
	image := filepath.Join(t.TempDir(), "image")
	must(os.WriteFile(image, make([]byte, size), 0o600))
	disk, err := openVolatileDisk(image)
	must(err)
	defer disk.close()
	fuse, err := serveFuse(disk, filepath.Join(t.TempDir(), scratchPrefix))
	needs(err)
	defer fuse.close()
	device, keep, err := attachLoop(fuse.path())
	needs(err)
	defer func() { must(errors.Join(unix.Close(keep), waitDetached(device))) }()
	undo, err := limitRequests(device)
	needs(err)
	defer func() { must(undo()) }()
	fd, err := unix.Open(device, unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	must(err)
	defer unix.Close(fd)
	mem, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	must(err)
	defer func() { must(unix.Munmap(mem)) }()
	_ = unix.Madvise(mem, unix.MADV_HUGEPAGE) // as the broker's memory: few pieces make long requests
	clear(mem)

	for bad := int64(0); bad < size/diskBlock; bad += 50 {
		disk.fail(&badBlocks{writes: true, extents: []extent{{bad, bad + 1}}})
		if n, err := unix.Pwrite(fd, mem, 0); err == nil && n == size {
			t.Errorf("block %d fails, and the write does not", bad)
		}
	}
}

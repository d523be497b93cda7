package arenatest

import (
	"os"
	"runtime/debug"
	"syscall"
	"testing"
)

// Faulty is a copy of b of which only the first sound bytes can be read. The others fault, which from now on
// is a panic in this goroutine, as it is on a core.
func Faulty(t testing.TB, b []byte, sound int) []byte {
	t.Helper()
	debug.SetPanicOnFault(true)
	page := os.Getpagesize()
	at := page - sound%page // so that they end with a page
	mem, err := syscall.Mmap(-1, 0, at+len(b), syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Munmap(mem) })
	copy(mem[at:], b)
	if err := syscall.Mprotect(mem[at+sound:], syscall.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	return mem[at:]
}

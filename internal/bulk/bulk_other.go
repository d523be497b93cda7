//go:build !amd64

package bulk

import (
	"hash/crc32"
	"unsafe"
)

func crc(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

func sumBlocks(Sums, []byte) int { return 0 }

func copyBlocks(_, _ []byte) int { return 0 }

func fence() {}

func expect([]byte) {}

func ask(unsafe.Pointer, uintptr) {}

func askToRead([]byte) {}

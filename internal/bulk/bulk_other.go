//go:build !amd64

package bulk

import "unsafe"

func crcBlocks(sum uint32, _ []byte) (uint32, int) { return sum, 0 }

func copyBlocks(_, _ []byte) int { return 0 }

func fence() {}

func expect([]byte) {}

func ask(unsafe.Pointer, uintptr) {}

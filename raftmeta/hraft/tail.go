package hraft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"slices"
)

// raft-wal ends its newest segment at the first frame that it cannot read: a crash has torn the last
// write. Damage further up looks the same to it, and what was committed behind that would be gone
// without a word. One write is in flight at a time: a whole one behind the end is the proof.
//
// A frame of raft-wal (0.4) has type u8, three zeros and u32 length, or the CRC-32C of all since the
// last commit if it is one; payloads are padded to eight bytes.
const (
	walHead    = 32 // of a segment
	walFrame   = 8
	walEntry   = 1
	walIndex   = 2
	walCommit  = 3
	walPadding = walFrame - 1
)

// checkTail refuses a newest segment that has whole writes behind its end. torn: there is a part of one.
func checkTail(name string) (torn bool, _ error) {
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // listed, but not yet created
	}
	if err != nil {
		return false, fmt.Errorf("hraft: %w", err)
	}
	end, stop := walEnd(b)
	starts := []int{stop + walFrame} // where the next write begins if the frame at stop was a commit
	for at := end; at+walFrame <= len(b); at += walFrame {
		if isCommit(b[at:]) {
			starts = append(starts, at+walFrame)
		}
	}
	for _, from := range starts {
		if from > end && from < len(b) && isWhole(b, from) {
			return false, fmt.Errorf("%w: %s: what was written at %d is there, and something before it is not",
				ErrDamaged, name, from)
		}
	}
	return slices.ContainsFunc(b[min(max(end, walHead), len(b)):], func(c byte) bool { return c != 0 }), nil
}

func isCommit(b []byte) bool { return b[0] == walCommit && b[1]|b[2]|b[3] == 0 }

// walEnd is where the last whole write ends that raft-wal comes to, and where it stops.
func walEnd(b []byte) (end, stop int) {
	ends := []int{0}
	at := walHead
	for at+walFrame <= len(b) && b[at] >= walEntry && b[at] <= walCommit {
		if b[at] == walCommit {
			at += walFrame
			ends = append(ends, at)
			continue
		}
		at += walFrame + (int(binary.LittleEndian.Uint32(b[at+4:]))+walPadding)&^walPadding
	}
	n := len(ends) - 1
	if n > 0 && crc32.Checksum(b[ends[n-1]:ends[n]-walFrame], castagnoli) != binary.LittleEndian.Uint32(b[ends[n]-4:]) {
		n--
	}
	return ends[n], at
}

// isWhole says whether a write that begins there ends with its checksum.
func isWhole(b []byte, from int) bool {
	sum := uint32(0)
	for at := from; at+walFrame <= len(b); at += walFrame {
		if at > from && isCommit(b[at:]) && binary.LittleEndian.Uint32(b[at+4:]) == sum {
			return true
		}
		sum = crc32.Update(sum, castagnoli, b[at:at+walFrame])
	}
	return false
}

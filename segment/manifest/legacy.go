package manifest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// Before there was a manifest five files said what is in it. A start reads them once; when the
// manifest is durable they go, the mark of openings first: without it the others mean nothing.

// Magics of those files.
const (
	oldMarkMagic  = 0x5442524d // "MRBT", journal/boot: openings
	oldListMagic  = 0x534c4a4d // "MJLS", checkpoint/journals: numbers of journal files
	oldMovesMagic = 0x564f4d4d // "MMOV", checkpoint/moves: a checkpoint of the logs that moved
	oldCleanMagic = 0x4e4c434d // "MCLN", checkpoint/cleaner: swaps and first dirty offsets

	oldVersion   = 2
	oldMarkSize  = 44
	oldListHead  = 32
	oldCleanHead = 48
)

func oldPaths(dir string) [5]string {
	return [5]string{
		filepath.Join(dir, "journal", "boot"), filepath.Join(dir, "journal", "place"),
		filepath.Join(Dir(dir), "journals"), filepath.Join(Dir(dir), "moves"), filepath.Join(Dir(dir), "cleaner"),
	}
}

// RemoveOld removes what the manifest has taken the place of.
func RemoveOld(files vfs.FS, dir string) error {
	for _, path := range oldPaths(dir) {
		if err := files.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("segment: remove %s: %w", path, err)
		}
	}
	return nil
}

// ReadOld makes the state of those files, nil: there is no mark of openings.
func ReadOld(files vfs.FS, dir string, directory [16]byte) (*State, error) {
	s := &State{Logs: map[protocol.TopicPartition]Log{}}
	for i, read := range []func([]byte, [16]byte) string{s.oldMark, s.oldPlace, s.oldList, s.oldMoves, s.oldClean} {
		path := oldPaths(dir)[i]
		b, err := files.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			if i == 0 {
				return nil, nil
			}
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("segment: %w", err)
		}
		if rule := read(b, directory); rule != "" {
			return nil, Corrupt(path, -1, rule)
		}
	}
	return s, nil
}

func (s *State) oldMark(b []byte, directory [16]byte) string {
	switch {
	case len(b) != oldMarkSize:
		return "length"
	case le.Uint32(b) != oldMarkMagic:
		return "magic"
	case le.Uint16(b[4:]) > oldVersion:
		return "version"
	case le.Uint32(b[40:]) != checksum(b[:40]):
		return "crc"
	case [16]byte(b[8:24]) != directory:
		return "directory id"
	}
	s.OpenEpoch, s.Complete = le.Uint64(b[24:]), le.Uint64(b[32:])
	return ""
}

func (s *State) oldPlace(b []byte, _ [16]byte) string {
	s.JournalDir = strings.TrimSpace(string(b))
	return ""
}

// oldList: without the list, nothing is known to be missing.
func (s *State) oldList(b []byte, directory [16]byte) string {
	n := len(b) - 4
	if n < oldListHead || (n-oldListHead)%8 != 0 || le.Uint32(b[n:]) != checksum(b[:n]) ||
		le.Uint32(b) != oldListMagic || [16]byte(b[8:24]) != directory {
		return ""
	}
	for b = b[oldListHead:n]; len(b) > 0; b = b[8:] {
		s.Journals = append(s.Journals, le.Uint64(b))
	}
	return ""
}

func (s *State) oldMoves(b []byte, directory [16]byte) string {
	h, body, rule := openRecords(b, oldMovesMagic, directory)
	if rule != "" {
		return rule
	}
	list, _, rule := parseRecords(body, h.Logs, h.Format)
	for i := range list {
		if !list[i].movable() {
			return "record"
		}
		s.Logs[list[i].TP] = Log{Record: &list[i], mark: new(Mark)}
	}
	s.Generation = h.Generation
	return rule
}

func (s *State) oldClean(b []byte, directory [16]byte) string {
	if len(b) < oldCleanHead {
		return "length"
	}
	sum := crc32.Update(checksum(b[:44]), castagnoli, make([]byte, 4))
	sum = crc32.Update(sum, castagnoli, b[oldCleanHead:])
	switch {
	case le.Uint32(b) != oldCleanMagic:
		return "magic"
	case le.Uint32(b[44:]) != sum:
		return "crc"
	case le.Uint16(b[4:]) != 1 || le.Uint16(b[6:]) != SegmentSize:
		return "version"
	case le.Uint64(b[24:]) != uint64(len(b)):
		return "length"
	case [16]byte(b[8:24]) != directory:
		return "directory id"
	}
	n := le.Uint32(b[32:])
	for b = b[oldCleanHead:]; n > 0; n-- {
		tp, l, rest, ok := nextLog(b, 1) // with no record: the flag was always 0
		if !ok || l.Record != nil {
			return "record"
		}
		l.Record, l.mark = s.Logs[tp].Record, s.Logs[tp].mark
		s.Logs[tp], b = l, rest
	}
	if len(b) != 0 {
		return "records"
	}
	return ""
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

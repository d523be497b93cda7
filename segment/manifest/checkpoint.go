package manifest

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"

	"millrace/internal/framed"
	"millrace/internal/vfs"
)

// The checkpoint of one core: a head, one record per log, a CRC.

const (
	checkpointMagic   = 0x504b434d // "MCKP"
	checkpointVersion = 8          // docs/FORMATS.md says what the older ones lack

	// HeadSize is where the records begin.
	HeadSize = 80
)

// Head says whose state a checkpoint is, and which commits it leaves to the journal.
type Head struct {
	Format     uint16 // version of it, when read
	OpenEpoch  uint64
	Core       uint16
	Cores      uint16
	Clean      bool   // it was written by a clean stop
	Emptied    bool   // its laps have all logs, and it has none any more
	Replay     uint64 // first commit of the journal that is still needed
	Journal    JournalID
	Logs       uint32
	Generation uint64 // of the manifest when it was begun
	Lap        uint8  // whose logs it has
	Number     uint64 // counts those of its core and opening
}

// Write makes a checkpoint durable: records, in pieces, the first of which has room for the head.
func (h *Head) Write(files vfs.FS, dir string, directory [16]byte, parts ...[]byte) error {
	h.Put(parts[0])
	name := CheckpointPath(dir, h.OpenEpoch, int(h.Core), h.Lap)
	parts = framed.SealParts(parts, checkpointMagic, checkpointVersion, directory)
	if err := files.WriteFile(name, parts...); err != nil {
		return fmt.Errorf("segment: write %s: %w", name, err)
	}
	return nil
}

// Put fills the first HeadSize bytes.
func (h *Head) Put(b []byte) {
	clear(b[:HeadSize])
	if h.Clean {
		b[6] = 1
	} else if h.Emptied {
		b[6] = 2
	}
	b[7] = h.Lap
	le.PutUint64(b[24:], h.OpenEpoch)
	le.PutUint16(b[32:], h.Core)
	le.PutUint16(b[34:], h.Cores)
	le.PutUint32(b[36:], h.Logs)
	le.PutUint64(b[40:], uint64(h.Journal))
	le.PutUint64(b[48:], h.Replay)
	le.PutUint64(b[64:], h.Generation)
	le.PutUint64(b[72:], h.Number)
}

// ParseCheckpoint reads a whole file. It says which rule is broken and where, "" for none.
func ParseCheckpoint(b []byte, directory [16]byte) (h Head, records []Record, pos int64, rule string) {
	h, body, rule := openRecords(b, checkpointMagic, directory)
	if rule != "" {
		return h, nil, 0, rule
	}
	records, rest, rule := parseRecords(body, h.Logs, h.Format)
	return h, records, int64(len(b) - framed.Trailer - len(rest)), rule
}

// openRecords checks a file that begins with a Head.
func openRecords(b []byte, magic uint32, directory [16]byte) (h Head, records []byte, rule string) {
	body, format, rule := framed.Open(b, magic, checkpointVersion, directory)
	if rule != "" {
		return h, nil, rule
	}
	if len(body) < HeadSize {
		return h, nil, "length"
	}
	h = Head{
		Format: format, OpenEpoch: le.Uint64(b[24:]), Core: le.Uint16(b[32:]), Cores: le.Uint16(b[34:]),
		Clean: b[6] == 1, Emptied: b[6] == 2, Logs: le.Uint32(b[36:]), Journal: JournalID(le.Uint64(b[40:])),
		Replay: le.Uint64(b[48:]), Generation: le.Uint64(b[64:]),
	}
	if format >= 6 {
		h.Lap, h.Number = b[7], le.Uint64(b[72:])
	}
	if h.Lap > Laps {
		return h, nil, "lap"
	}
	return h, body[HeadSize:], ""
}

// parseRecords reads n records and nothing behind them.
func parseRecords(b []byte, n uint32, format uint16) (list []Record, rest []byte, rule string) {
	if uint64(n)*recordFixed3 > uint64(len(b)) {
		return nil, b, "records"
	}
	list = make([]Record, 0, n)
	for range n {
		r, rest, ok := NextRecord(b, format)
		if !ok {
			return list, b, "record"
		}
		list, b = append(list, r), rest
	}
	if len(b) != 0 {
		return list, b, "records"
	}
	return list, nil, ""
}

// Dir is the directory of the checkpoints, and of the manifest.
func Dir(dir string) string { return filepath.Join(dir, "checkpoint") }

// CheckpointPath is the file of one core in one opening, or that of one of its laps.
func CheckpointPath(dir string, openEpoch uint64, core int, lap uint8) string {
	name := fmt.Sprintf("%016x-%04x", openEpoch, core)
	if lap != Whole {
		name += fmt.Sprintf("-%d", lap)
	}
	return filepath.Join(Dir(dir), name)
}

// ParseCheckpointName says of which opening such a file is.
func ParseCheckpointName(name string) (openEpoch uint64, ok bool) {
	m := checkpointName.FindStringSubmatch(name)
	if m == nil {
		return 0, false
	}
	openEpoch, err := strconv.ParseUint(m[1], 16, 64)
	return openEpoch, err == nil
}

var checkpointName = regexp.MustCompile(`^([0-9a-f]{16})-[0-9a-f]{4}(-[1-8])?$`)

// Named says whether a file with this head should have that name.
func (h *Head) Named(path string) bool {
	return filepath.Base(path) == filepath.Base(CheckpointPath("", h.OpenEpoch, int(h.Core), h.Lap))
}

// RemoveLaps removes the files of the laps before a whole checkpoint. Those that stay do no harm.
func (h *Head) RemoveLaps(files vfs.FS, dir string) {
	for lap := range uint8(Laps) {
		_ = files.Remove(CheckpointPath(dir, h.OpenEpoch, int(h.Core), 1+lap))
	}
}

// Outdoes says that this is the last lap of the first round after a whole checkpoint.
func (h *Head) Outdoes(whole *Head) bool { return h.Lap != Whole && h.Number == whole.Number+Laps }

// Empty writes a whole checkpoint again without its records, which nobody needs after that round. They would stay
// until the next stop, with the last bytes of logs that are long deleted.
func (h Head) Empty(files vfs.FS, dir string, directory [16]byte) error {
	h.Logs, h.Clean, h.Emptied = 0, false, true
	return h.Write(files, dir, directory, make([]byte, HeadSize))
}

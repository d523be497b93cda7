package manifest

import (
	"fmt"
	"path/filepath"
	"strings"

	"millrace/internal/framed"
	"millrace/internal/vfs"
)

// The checkpoint of one core: a head, one record per log, a CRC.

const (
	checkpointMagic   = 0x504b434d // "MCKP"
	checkpointVersion = 5          // 4 knows no manifest, 3 no versions of logs, 2 no sums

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
	Replay     uint64 // first commit of the journal that is still needed
	Journal    JournalID
	Logs       uint32
	Generation uint64 // of the manifest when it was begun
}

// Write makes a checkpoint durable: records, in pieces, the first of which has room for the head.
func (h *Head) Write(files vfs.FS, dir string, directory [16]byte, parts ...[]byte) error {
	h.Put(parts[0])
	name := CheckpointPath(dir, h.OpenEpoch, int(h.Core))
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
	}
	le.PutUint64(b[24:], h.OpenEpoch)
	le.PutUint16(b[32:], h.Core)
	le.PutUint16(b[34:], h.Cores)
	le.PutUint32(b[36:], h.Logs)
	le.PutUint64(b[40:], uint64(h.Journal))
	le.PutUint64(b[48:], h.Replay)
	le.PutUint64(b[64:], h.Generation)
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
		Clean: b[6] == 1, Logs: le.Uint32(b[36:]), Journal: JournalID(le.Uint64(b[40:])),
		Replay: le.Uint64(b[48:]), Generation: le.Uint64(b[64:]),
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

// CheckpointPath is the file of one core in one opening.
func CheckpointPath(dir string, openEpoch uint64, core int) string {
	return filepath.Join(Dir(dir), fmt.Sprintf("%016x-%04x", openEpoch, core))
}

// ParseCheckpointName splits such a file's name.
func ParseCheckpointName(name string) (openEpoch uint64, core int, ok bool) {
	a, b, found := strings.Cut(name, "-")
	if !found || len(a) != 16 || len(b) != 4 {
		return 0, 0, false
	}
	_, err1 := fmt.Sscanf(a, "%x", &openEpoch)
	_, err2 := fmt.Sscanf(b, "%x", &core)
	return openEpoch, core, err1 == nil && err2 == nil
}

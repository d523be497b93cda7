package partdir

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol"
)

const (
	// Endings of a segment's files, which are named by its base offset.
	Log     = ".log"
	Index   = ".index"
	Times   = ".timeindex"
	Aborts  = ".txnindex" // only of a segment with markers of aborted transactions
	Sums    = ".sums"
	Deleted = ".deleted"

	// Metadata is the file that has the topic id, as Kafka writes it.
	Metadata   = "partition.metadata"
	deletedDir = "-delete" // TOPIC-PARTITION.ID-delete, as Kafka names it

	// derivedMost is how long a name may get that is made of a partition's directory's: what all
	// file systems take (eCryptfs has the least). One that was longer at first fits, too.
	derivedMost = 143
)

// Root has the partitions of a data directory.
func Root(dir string) string { return filepath.Join(dir, "log") }

// Name is what a partition's directory is called.
func Name(topic string, partition int32) string { return topic + "-" + strconv.Itoa(int(partition)) }

// Path is a partition's directory.
func Path(dir, topic string, partition int32) string {
	return filepath.Join(Root(dir), Name(topic, partition))
}

// File is a file of the segment with that base offset.
func File(dir string, base int64, ending string) string {
	return filepath.Join(dir, FileName(base, ending))
}

// FileName is the same without its directory.
func FileName(base int64, ending string) string { return fmt.Sprintf("%020d%s", base, ending) }

// BaseOf is the base offset in the name of a segment's file, of any ending. False: it is none.
func BaseOf(name string) (int64, bool) {
	digits, _, _ := strings.Cut(name, ".")
	base, err := strconv.ParseInt(digits, 10, 64)
	return base, len(digits) == 20 && err == nil && base >= 0
}

// Segment says where the files of one are, and whose.
type Segment struct {
	Dir   string
	Topic protocol.TopicID
	Base  int64
}

// File is the one with that ending.
func (s *Segment) File(ending string) string { return File(s.Dir, s.Base, ending) }

// ParseName splits TOPIC-PARTITION.
func ParseName(name string) (topic string, partition int32, ok bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 {
		return "", 0, false
	}
	n, err := strconv.ParseInt(name[i+1:], 10, 32)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != name[i+1:] {
		return "", 0, false
	}
	return name[:i], int32(n), true
}

// Derived is the name of something that has to do with a partition's directory: the name of
// that with an ending. A topic of 249 characters leaves no room for one, so the name is cut
// then, and a sum of all of it tells it from others.
func Derived(name, ending string) string {
	most := max(len(name), derivedMost)
	if len(name)+len(ending) <= most {
		return name + ending
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	ending = fmt.Sprintf("~%016x%s", h.Sum64(), ending)
	return name[:most-len(ending)] + ending
}

// DeletedPath is where the directory of a deleted topic's partition goes before it is removed.
func DeletedPath(dir, id string) string {
	return filepath.Join(filepath.Dir(dir), Derived(filepath.Base(dir), "."+id+deletedDir))
}

// IsDeleted says whether a directory has such a name.
func IsDeleted(name string) bool {
	return strings.HasSuffix(name, deletedDir) && strings.Contains(name, ".")
}

// endings are those of a segment's files. The log goes first: what is left of the
// others names nothing then.
var Endings = [...]string{Log, Index, Times, Aborts, Sums}

// OfSegment says whether a name has one of them.
func OfSegment(name string) bool { return slices.Contains(Endings[:], filepath.Ext(name)) }

// EncodeID is the content of Metadata.
func EncodeID(id protocol.TopicID) []byte {
	return fmt.Appendf(nil, "version: 0\ntopic_id: %s", id)
}

// ReadID reads a partition.metadata. ok is false when there is none, or it was
// torn by a crash before anything relied on it.
func ReadID(files vfs.FS, dir string) (id protocol.TopicID, ok bool, err error) {
	b, err := files.ReadFile(filepath.Join(dir, Metadata))
	if errors.Is(err, fs.ErrNotExist) {
		return id, false, nil
	}
	if err != nil {
		return id, false, fmt.Errorf("partdir: %s: %w", dir, err)
	}
	for line := range bytes.Lines(b) {
		word, rest, found := strings.Cut(strings.TrimSpace(string(line)), ":")
		if found && word == "topic_id" {
			id, err := protocol.ParseTopicID(strings.TrimSpace(rest))
			return id, err == nil, nil
		}
	}
	return id, false, nil
}

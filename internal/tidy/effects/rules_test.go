package effects

import (
	"strings"

	"golang.org/x/tools/go/ssa"
)

// permitted are the effects that a turn may have: how the names of who and what begin, and why.
var permitted = []struct{ who, what, why string }{
	{"(*engine.Core).readMessages", "(*sync/atomic.", "the queue from another core, as far as Gather saw it"},
	{"(*engine.spscQueue).take", "(*sync/atomic.", "the same"},
	{"(*engine.spscQueue).push", "(*sync/atomic.", "the queue to another core, which looks at it in a later turn"},
	{"(*engine.groupsAnswer).takes", "(*sync/atomic.", "the size of an answer that several cores fill"},

	{"internal/arena.mmap", "golang.org/x/sys/unix.MmapPtr", "takes addresses; memory comes at its first touch"},
	{"(*internal/arena.Pool).remap", "golang.org/x/sys/unix.MremapPtr", "moves addresses in place of megabytes"},

	{"internal/bulk.", "internal/bulk.", "loops in assembly, which only compute"},
	{"engine/sasl/scram.sum", "a call of nobody knows whom: invoke h.Write", "of SHA-2 or of its HMAC"},

	{"(*segment", "(*sync/atomic.", "what the shards of a directory share: a failed disk, files that may be used " +
		"again. Whatever value it has at the moment is right, and a simulation runs one core at a time"},
	{"(*segment.shared).", "(*sync.Mutex).", "for a moment when a topic comes or goes; nobody holds it longer"},
	{"(*segment/partdir.Owners).", "(*sync.Mutex).", "the same"},
}

// pure are packages beside ours whose functions compute and do nothing else.
var pure = []string{
	"bytes", "cmp", "container", "encoding", "errors", "hash", "iter", "maps", "math", "math/bits", "net/netip", "path",
	"reflect", "regexp", "slices", "sort", "strconv", "strings", "unicode", "unsafe",
	"github.com/twmb/franz-go/pkg/kmsg", "github.com/klauspost/compress", "github.com/pierrec/lz4",
	"github.com/cespare/xxhash", "crypto/hmac", "crypto/sha256", "crypto/sha512", "crypto/subtle",
}

// mixed are packages that do more, and how the names of those functions begin that only compute.
var mixed = []string{
	"fmt.Sprint", "fmt.Errorf", "fmt.Append", "(time.", "time.UnixMilli", "(syscall.Errno).", "(log/slog.Level).", "log/slog.Int", "log/slog.String",
	"(io/fs.",
	"(net.IP).", "net.JoinHostPort", "net.SplitHostPort", "(*math/rand/v2.", "math/rand/v2.New",
	"path/filepath.Join", "path/filepath.Base", "path/filepath.Clean", "path/filepath.Dir",
	"internal/reflectlite.", "(internal/reflectlite.", "(*internal/reflectlite.",
	"(*sync.Pool).", "(*sync.Once).", // memory used again, and what is computed once
}

// whole says whether a package is pure.
func whole(path string) bool {
	for _, p := range pure {
		if path == p || strings.HasPrefix(path, p+"/") {
			return !strings.HasPrefix(path, "math/rand") && path != "path/filepath"
		}
	}
	return false
}

// computes says of a function that is not ours that it does nothing else.
func computes(f *ssa.Function) bool {
	if whole(pathOf(f)) {
		return true
	}
	name := f.String()
	for _, s := range mixed {
		if strings.HasPrefix(name, s) {
			return true
		}
	}
	return false
}

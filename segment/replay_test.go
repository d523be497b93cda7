package segment

import (
	"strings"
	"sync"
	"testing"

	"millrace/internal/vfs"
)

// cachedJournals knows which journal files the page cache has.
type cachedJournals struct {
	vfs.FS
	mu    sync.Mutex
	has   map[string]bool
	twice int // came from the disk again
}

type cachedJournal struct {
	vfs.File
	of *cachedJournals
}

func (c *cachedJournals) Open(name string, mode vfs.Mode, direct bool) (vfs.File, error) {
	f, err := c.FS.Open(name, mode, direct)
	if err == nil && mode == vfs.ReadOnly && strings.HasSuffix(name, ".journal") {
		f = cachedJournal{f, c}
	}
	return f, err
}

func (c *cachedJournals) Uncache(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.has[name] = false
}

func (f cachedJournal) ReadAt(p []byte, off int64) (int, error) {
	f.of.mu.Lock()
	defer f.of.mu.Unlock()
	if has, had := f.of.has[f.Name()]; had && !has {
		f.of.twice++
	}
	f.of.has[f.Name()] = true
	return f.File.ReadAt(p, off)
}

// A start reads journals from the disk once, and leaves nothing of them in the page cache unless cores share them.
func TestReplayFreesThePageCache(t *testing.T) {
	for _, cores := range []int{2, 3} {
		r := newRig(t, 0)
		r.cores = 2
		r.topic(1, 4, DefaultConfig())
		r.open()
		for i := range 500 {
			r.put(r.shards[i%2].list[i/2%2], makeBatch(t, 1, 5000, r.now.Wall, 1))
			r.settle()
		}
		r.crash(false)
		files := &cachedJournals{FS: r.fs, has: map[string]bool{}}
		r.use, r.cores = files, cores
		if r.open(); r.rep.Replayed == 0 || files.twice > 0 {
			t.Errorf("%d cores: %d bytes replayed, %d files read twice", cores, r.rep.Replayed, files.twice)
		}
		for name, has := range files.has {
			if has && cores == 2 {
				t.Errorf("%s stays", name)
			}
		}
		r.stop()
	}
}

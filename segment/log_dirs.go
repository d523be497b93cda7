package segment

import "slices"

// Partitions may be spread over several data directories; the first has the journals and
// checkpoints, too. A partition is where its directory is (relocation.go). One that has none yet,
// because all of it is in the journal, goes where the fewest are.

// logDirs counts the partitions of each data directory, under the shared lock.
type logDirs struct {
	dirs  []string
	count []int
}

func (o *Options) logDirs() []string { return append([]string{o.Dir}, o.Also...) }

// takeLogDir gives the data directory with the fewest partitions one more.
func (sh *shared) takeLogDir() string {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := &sh.logDirs
	least := 0
	for i, n := range r.count {
		if n < r.count[least] {
			least = i
		}
	}
	r.count[least]++
	return r.dirs[least]
}

// countLogDir notes n partitions more, or fewer, in a data directory.
func (sh *shared) countLogDir(dir string, n int) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for i, d := range sh.logDirs.dirs {
		if d == dir {
			sh.logDirs.count[i] += n
		}
	}
}

// placeLogs gives the logs their data directories: where their files are, or else a new place.
func (op *opening) placeLogs() error {
	if err := op.dir.CheckDirs(); err != nil {
		return err
	}
	op.shards[0].rm.Add(op.dir.Doomed...)
	sh := op.shards[0].shared
	for _, s := range op.shards {
		for _, l := range s.list {
			if l.root = op.dir.Places[l.dirName()]; l.root != "" {
				sh.countLogDir(l.root, 1)
			}
		}
	}
	for _, s := range op.shards {
		for _, l := range s.list {
			if l.root == "" {
				l.root = sh.takeLogDir()
				l.unmounted = slices.ContainsFunc(l.segs, func(g *seg) bool { return g.onDisk })
			}
		}
	}
	return nil
}

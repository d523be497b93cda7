package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime"

	"millrace/engine"
	"millrace/internal/cli"
	"millrace/internal/vfs"
	"millrace/raftmeta/hraft"
	"millrace/segment"

	"golang.org/x/sys/unix"
)

// What the process may have is shared out here: memory, descriptors, disk. What is too little
// to serve anybody is refused at the start, with the number needed.

const (
	// leastCore is the off-heap memory without which a core cannot take a message of
	// message.max.bytes' default beside its journal's buffers; leastProcess is what everything
	// takes together.
	leastCore    = 16 << 20
	leastProcess = 64 << 20

	// Descriptors: of the process itself, of each core, and the fewest segments and connections.
	ownFiles   = 40
	coreFiles  = 4
	leastFiles = 8

	// firstTopics is what must be free where a broker begins, beside the first journals and
	// what metadata keeps free.
	firstTopics = 32 << 20
	diskShare   = 4 // 1/4 of the disk is for journals, unless journal.max.bytes says more
)

// checkMemory refuses fewer bytes than the cores need.
func checkMemory(usable int64, cores int) error {
	if need := max(leastProcess, int64(cores)*leastCore*memoryShare); usable < need {
		return cli.Failed("%s of memory may be used, %d core(s) need %s: "+
			"raise the limit (of the container, or ulimit -v)%s",
			megabytes(usable), cores, megabytes(need), fewerCores(cores))
	}
	return nil
}

func fewerCores(cores int) string {
	if cores > 1 {
		return ", or take fewer --cores"
	}
	return ""
}

func megabytes(n int64) string { return fmt.Sprintf("%d MiB", n>>20) }

// shareFiles divides the descriptors that the process may have between segments and
// connections.
func shareFiles(limit uint64, cores int) (segments, connections int, err error) {
	own := ownFiles + coreFiles*cores
	least := own + leastFiles*cores + leastFiles
	n := int(min(limit, 1<<30))
	if n < least {
		return 0, 0, cli.Failed("%d open files are allowed, %d core(s) need %d: "+
			"ulimit -n %d, or LimitNOFILE=%d in the unit%s", n, cores, least, least, least, fewerCores(cores))
	}
	segments = min(max((n-own)/5*3, leastFiles*cores), 16<<10)
	return segments, n - own - segments, nil
}

// checkDisk refuses to begin a data directory where it could not be gone on with.
func checkDisk(dir string, cores int, space func(dir string) (vfs.Space, error)) error {
	if _, err := os.Stat(engine.QuorumDir(dir)); err == nil {
		return nil // begun: whoever has data must be able to get at it
	}
	need := hraft.MinFree + segment.StartRoom(cores) + firstTopics
	if disk, err := space(existing(dir)); err == nil && disk.Free < need {
		return cli.Failed("Too little room: %s.\n%s", shortOf(dir, disk.Free, need), makeRoom)
	}
	return nil
}

// existing is the directory, or the nearest above it that is there.
func existing(dir string) string {
	for {
		_, err := os.Stat(dir)
		if up := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && up != dir {
			dir = up
			continue
		}
		return dir
	}
}

// journalRoom is how much journals may take by default on the disk of a directory.
func journalRoom(dir string, least int64) int64 {
	disk, err := vfs.OS().Space(existing(dir))
	if err != nil {
		return math.MaxInt64
	}
	return max(disk.Total/diskShare, least)
}

// fit shares out what this process may have, once its limits are raised.
func (r *runner) fit() error {
	c := &r.engine
	if err := checkDisk(c.DataDir, c.Cores, vfs.OS().Space); err != nil {
		return err
	}
	var l unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &l) == nil {
		segments, connections, err := shareFiles(l.Cur, c.Cores)
		if err != nil {
			return err
		}
		c.OpenFiles, c.ConnectionRoom = segments, connections
		if connections < c.MaxConnections {
			level := slog.LevelDebug
			if c.Static["max.connections"] != "" || connections < 1000 {
				level = slog.LevelWarn
			}
			r.log.Log(context.Background(), level,
				"the limit of open files allows fewer connections than max.connections",
				"open_files", l.Cur, "max.connections", c.MaxConnections, "allowed", connections)
			c.MaxConnections = connections
		}
	}
	if n := runtime.NumCPU(); c.Cores > n {
		r.log.Warn("more cores than processors: they wait for each other", "cores", c.Cores, "processors", n)
	}
	if usable := ownMemory().usable; c.MemoryBytes > usable {
		r.log.Warn("memory.bytes is more than this process may use: it may be killed for it",
			"memory.bytes", c.MemoryBytes, "usable", usable)
	}
	return nil
}

package main

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"millrace/internal/cli"
	"millrace/internal/vfs"
	"millrace/raftmeta"
	"millrace/raftmeta/hraft"
	"millrace/segment"
)

// isFull says that a start has ended for want of room.
func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		errors.Is(err, raftmeta.ErrNoSpace)
}

const makeRoom = "Delete or move other files on that disk, enlarge it, or choose another directory " +
	"(--data, journal.dir)"

func shortOf(dir string, free, need int64) string {
	return fmt.Sprintf("%s has %d MB free, a start needs %d MB there", dir, free/1e6, need/1e6+1)
}

// fullDisk says where room is missing, and how much a start wants there.
func (r *runner) fullDisk(err error) error {
	type place struct {
		dir  string
		need int64
	}
	journals := segment.StartRoom(r.engine.Cores)
	places := []place{{r.engine.DataDir, hraft.MinFree + journals}}
	if r.engine.JournalDir != "" {
		places = []place{{r.engine.DataDir, hraft.MinFree}, {r.engine.JournalDir, journals}}
	}
	var short []string
	for _, p := range places {
		if disk, e := vfs.OS().Space(p.dir); e == nil && disk.Free < p.need {
			short = append(short, shortOf(p.dir, disk.Free, p.need))
		}
	}
	if len(short) == 0 { // a quota, or somebody has made room meanwhile
		short = []string{"the disk that holds " + r.engine.DataDir + " is full"}
	}
	return cli.Failed("%w\nToo little room: %s.\n%s. Nothing that was acknowledged is lost", err,
		strings.Join(short, "; "), makeRoom)
}

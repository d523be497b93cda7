package vfs

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Space is that of a file system, in bytes.
type Space struct {
	Free  int64 // to this user
	Total int64
}

// gauge asks file systems for their space. Monitoring does so all the time, and a mount that hangs would keep the
// thread of every question: no new one is put while one is overdue.
type gauge struct {
	statfs   func(dir string, st *unix.Statfs_t) error
	patience time.Duration
	overdue  sync.Map // by directory
}

var disks = gauge{statfs: unix.Statfs, patience: time.Second}

func (osFS) Space(dir string) (Space, error) { return disks.space(dir) }

func (g *gauge) space(dir string) (Space, error) {
	if _, hangs := g.overdue.Load(dir); hangs {
		return Space{}, pathError("statfs", dir, os.ErrDeadlineExceeded)
	}
	var st unix.Statfs_t
	done := make(chan error, 1)
	go func() { done <- g.statfs(dir, &st) }()
	select {
	case err := <-done:
		s := Space{Free: int64(st.Bavail) * st.Bsize, Total: int64(st.Blocks) * st.Bsize}
		return s, pathError("statfs", dir, err)
	case <-time.After(g.patience):
		g.overdue.Store(dir, true)
		go func() {
			<-done
			g.overdue.Delete(dir)
		}()
		return Space{}, pathError("statfs", dir, os.ErrDeadlineExceeded)
	}
}

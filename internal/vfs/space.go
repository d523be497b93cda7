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
// thread of every question: no new one is put while one is overdue, and the last answer stands.
type gauge struct {
	statfs  func(dir string, st *unix.Statfs_t) error
	overdue sync.Map // by directory
	last    sync.Map // gauged by directory
}

// spaceWait is how long an answer may take; firstSpaceWait, if there is no older one.
const spaceWait, firstSpaceWait = time.Second, 10 * time.Second

var disks = gauge{statfs: unix.Statfs}

func (osFS) Space(dir string) (Space, error) { return disks.space(dir) }

type gauged struct {
	Space
	err error
}

func (g *gauge) space(dir string) (Space, error) {
	patience := spaceWait
	stored, _ := g.last.Load(dir)
	answer, known := stored.(gauged)
	if !known {
		patience, answer.err = firstSpaceWait, os.ErrDeadlineExceeded
	}
	if _, hangs := g.overdue.Load(dir); !hangs {
		done := make(chan gauged, 1)
		go func() { done <- g.ask(dir) }()
		select {
		case answer = <-done:
		case <-time.After(patience):
			g.overdue.Store(dir, true)
			go func() {
				<-done
				g.overdue.Delete(dir)
			}()
		}
	}
	return answer.Space, pathError("statfs", dir, answer.err)
}

func (g *gauge) ask(dir string) gauged {
	var st unix.Statfs_t
	err := g.statfs(dir, &st)
	answer := gauged{Space{Free: int64(st.Bavail) * st.Bsize, Total: int64(st.Blocks) * st.Bsize}, err}
	g.last.Store(dir, answer)
	return answer
}

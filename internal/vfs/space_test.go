package vfs

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestMountThatHangsIsAskedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		back := make(chan struct{})
		g := gauge{patience: time.Second, statfs: func(dir string, st *unix.Statfs_t) error {
			if dir == "/hangs" {
				asked.Add(1)
				<-back
			}
			st.Bavail, st.Blocks, st.Bsize = 1, 3, 512
			return nil
		}}
		begun := time.Now()
		for range 100 {
			if _, err := g.space("/hangs"); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error(err)
			}
		}
		if s, err := g.space("/other"); s != (Space{512, 1536}) || err != nil {
			t.Errorf("another mount: %v, %v", s, err)
		}
		if took := time.Since(begun); asked.Load() != 1 || took != time.Second {
			t.Errorf("asked %d times in %v", asked.Load(), took)
		}
		close(back)
		synctest.Wait()
		if s, err := g.space("/hangs"); s.Free != 512 || err != nil {
			t.Errorf("when it is back: %v, %v", s, err)
		}
	})
}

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
		var asked atomic.Uint64
		answer := make(chan error)
		g := gauge{statfs: func(dir string, st *unix.Statfs_t) error {
			if st.Blocks, st.Bsize = 100, 512; dir == "/hangs" {
				st.Bavail = asked.Add(1)
				return <-answer
			}
			return nil
		}}
		hangs := func(wait time.Duration, want Space, wantErr, next error) {
			t.Helper()
			begun, before := time.Now(), asked.Load()
			for range 100 {
				if s, err := g.space("/hangs"); s != want || !errors.Is(err, wantErr) {
					t.Errorf("%v, %v", s, err)
				}
			}
			if s, err := g.space("/other"); s.Total != 51200 || err != nil {
				t.Errorf("another mount: %v, %v", s, err)
			}
			if took := time.Since(begun); asked.Load() != before+1 || took != wait {
				t.Errorf("asked %d times in %v", asked.Load()-before, took)
			}
			answer <- next
			synctest.Wait()
		}
		hangs(firstSpaceWait, Space{}, os.ErrDeadlineExceeded, nil)
		hangs(spaceWait, Space{Free: 512, Total: 51200}, nil, unix.EIO)
		hangs(spaceWait, Space{Free: 1024, Total: 51200}, unix.EIO, nil)
		close(answer)
		if s, err := g.space("/hangs"); s.Free != 4*512 || err != nil {
			t.Errorf("when it is back: %v, %v", s, err)
		}
	})
}

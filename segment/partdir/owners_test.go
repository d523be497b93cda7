package partdir

import (
	"fmt"
	"testing"
	"testing/synctest"

	"millrace/internal/vfs"
	"millrace/protocol"
)

func TestJobThatHangsHoldsOnlyItsDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Owners
		files, back, entered := vfs.NewMem(1), make(chan struct{}), make(chan int, 1000)
		in := func(n int, f func()) {
			err := o.In(files, fmt.Sprint("/t-", n), protocol.TopicID{1}, true, func() error { f(); return nil })
			if err != nil {
				t.Error(err)
			}
		}
		go in(0, func() { <-back })
		synctest.Wait()
		for n := range cap(entered) {
			go in(n, func() { entered <- n })
		}
		synctest.Wait()
		if len(entered) != cap(entered)-1 {
			t.Errorf("%d have entered", len(entered))
		}
		close(back)
		synctest.Wait()
		if len(entered) != cap(entered) {
			t.Error("its own directory is still held")
		}
	})
}

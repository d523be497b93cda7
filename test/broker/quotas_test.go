package broker

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/wire"
)

// visit is 1 for a new connection that is served.
func visit(p *Process) int {
	c, err := wire.Dial(p.Addr, 30*time.Second)
	if err != nil {
		return 0
	}
	defer c.Close()
	if _, err := c.Ask(kmsg.NewPtrApiVersionsRequest()); err != nil {
		return 0
	}
	return 1
}

// A listener that has stopped accepting for its rate begins again.
func TestAcceptingPauses(t *testing.T) {
	onEngines(t, func(t *testing.T, io string) {
		p := Start(t, "", "--io", io, "--set", "listener.name.plaintext.max.connection.creation.rate=100")
		began := time.Now()
		var all sync.WaitGroup
		var served atomic.Int64
		for range 100 {
			all.Go(func() { served.Add(int64(visit(p))) })
		}
		if all.Wait(); served.Load() != 100 || visit(p) != 1 || time.Since(began) < 500*time.Millisecond {
			t.Errorf("%d connections in %v", served.Load(), time.Since(began))
		}
		p.Stop(t)
	})
}

package admin

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"millrace/internal/admin/status"
)

// crowded notes whether it was ever asked twice at a time.
type crowded struct {
	inside atomic.Int32
	was    atomic.Bool
}

func (c *crowded) Explain(string) (*status.GroupState, error) {
	if c.inside.Add(1) > 1 {
		c.was.Store(true)
	}
	runtime.Gosched()
	c.inside.Add(-1)
	return new(status.GroupState), nil
}

func TestGroupsAreExplainedInTurn(t *testing.T) {
	var c crowded
	var all sync.WaitGroup
	serve := explain(&c)
	for range 200 {
		all.Go(func() {
			w := httptest.NewRecorder()
			if serve(w, httptest.NewRequest(http.MethodGet, "/v1/groups/g", nil)); w.Code != http.StatusOK {
				t.Error(w.Code)
			}
		})
	}
	if all.Wait(); c.was.Load() {
		t.Error("several snapshots at a time")
	}
}

package admin

import (
	"errors"
	"net/http"
	"time"

	"millrace/internal/admin/status"
)

// Explainer says what a group waits for. Without such a group the error is ErrNotThere.
type Explainer interface {
	Explain(group string) (*status.GroupState, error)
}

// explain serves one request at a time, and then leaves the cores alone for as long: each takes a snapshot (I3).
func explain(e Explainer) http.HandlerFunc {
	turn := make(chan struct{}, 1)
	inTurn := func(group string) (*status.GroupState, error) {
		defer func(began time.Time) { time.AfterFunc(time.Since(began), func() { <-turn }) }(time.Now())
		return e.Explain(group)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case turn <- struct{}{}:
		case <-r.Context().Done():
			answer(w, http.StatusServiceUnavailable, refusal{r.Context().Err().Error()})
			return
		}
		s, err := inTurn(r.PathValue("group"))
		switch {
		case errors.Is(err, ErrNotThere):
			answer(w, http.StatusNotFound, refusal{err.Error()})
		case err != nil:
			answer(w, http.StatusServiceUnavailable, refusal{err.Error()})
		default:
			answer(w, http.StatusOK, s)
		}
	}
}

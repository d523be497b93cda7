package admin

import (
	"errors"
	"net/http"
	"strings"

	"millrace/internal/admin/access"
)

// guard puts the gate before everything but the probes. Paths that are not the API's are the console's, which asks
// the gate for each of its pages.
func guard(g *access.Gate, api, console http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 { // only a handshake notices that it was revoked
			w.Header().Set("Connection", "close")
		}
		path, need := r.URL.Path, access.Admin
		switch {
		case isProbe(path):
			if !g.Allows(r, access.Figures) {
				w = terse{w}
			}
			api.ServeHTTP(w, r)
			return
		case strings.HasPrefix(path, "/debug/"):
		case console != nil && path != "/metrics" && !strings.HasPrefix(path, "/v1/"):
			console.ServeHTTP(w, r)
			return
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			need = access.Figures
		}
		if no := g.Check(w, r, need); no != nil {
			answer(w, no.Status, refusal{no.Why})
			return
		}
		if need < access.Admin {
			api.ServeHTTP(w, r)
			return
		}
		who, o := g.Who(r), &outcome{ResponseWriter: w}
		api.ServeHTTP(o, r)
		g.Record(who, r, "", o.failed)
	})
}

func isProbe(path string) bool {
	return path == "/healthz" || path == "/readyz" || path == "/v1/status/ready"
}

// terse gives strangers a probe's status without its reasons, which name topics and files.
type terse struct{ http.ResponseWriter }

func (terse) Write(b []byte) (int, error) { return len(b), nil }

// outcome notes whether a request failed.
type outcome struct {
	http.ResponseWriter
	failed error
}

func (o *outcome) Unwrap() http.ResponseWriter { return o.ResponseWriter }

func (o *outcome) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		o.failed = errors.New(http.StatusText(status))
	}
	o.ResponseWriter.WriteHeader(status)
}

// reload reads tokens and certificates again. What cannot be read stays as it was.
func reload(o Options) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		err := o.Gate.Reload()
		if o.Reload != nil {
			err = errors.Join(err, o.Reload())
		}
		if err != nil {
			answer(w, http.StatusUnprocessableEntity, refusal{err.Error()})
			return
		}
		answer(w, http.StatusOK, map[string]bool{"reloaded": true})
	}
}

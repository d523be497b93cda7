package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"millrace/internal/admin/access"
	"millrace/internal/admin/status"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Limits of the server. A scrape of a large broker takes milliseconds, so every
// time-out is far above need and only there against clients that hang.
const (
	headerTimeout  = 5 * time.Second
	readTimeout    = 10 * time.Second
	writeTimeout   = 60 * time.Second // a pprof profile takes 30 s by default
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 16 << 10
	maxScrapes     = 4
)

// SeriesSetting is the name of the setting that Options.MaxSeries comes from.
const SeriesSetting = "metrics.max.series"

// DefaultMaxSeries is enough for the lag of 10 000 group × topic × partition triples,
// and keeps an answer below five megabytes.
const DefaultMaxSeries = 10_000

// Options of a server.
type Options struct {
	Addr      string // HOST:PORT; port 0 picks a free one
	Source    status.Source
	Groups    Explainer // nil: groups are not explained
	Mover     Mover     // nil: partitions cannot be moved
	Pprof     bool
	MaxSeries int // of each family; 0 = DefaultMaxSeries
	Log       *slog.Logger
	Level     *slog.LevelVar // of the log; nil: it cannot be changed

	TLS      *tls.Config  // nil: plain HTTP
	Gate     *access.Gate // nil: its zero value
	Reload   func() error // reads certificates again; may be nil
	DiskFree func() int64 // bytes; nil: no forecast
	// Console makes what serves all other paths, given the routes without their gate; may be nil.
	Console func(o *Observer, api http.Handler) http.Handler
}

// Server is a running admin server.
type Server struct {
	http *http.Server
	addr string
	done chan error
	end  context.CancelFunc // of marks, and of responses that have no end
}

// Start listens and serves until Stop.
func Start(o Options) (*Server, error) {
	l, err := net.Listen("tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("admin: listen %s: %w", o.Addr, err)
	}
	if o.TLS != nil {
		l = tls.NewListener(l, o.TLS)
	}
	ctx, end := context.WithCancel(context.Background())
	s := &Server{addr: l.Addr().String(), done: make(chan error, 1), end: end}
	o.Gate = cmp.Or(o.Gate, new(access.Gate))
	src := newShared(o)
	api := routes(o, src)
	var console http.Handler
	if o.Console != nil {
		console = o.Console(src.observer, api)
	}
	open := &conns{loose: make(map[net.Conn]bool)}
	s.http = &http.Server{
		Handler:           open.protect(o.Gate, guard(o.Gate, api, console)),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         open.changed,
		ConnContext:       withConn,
		ErrorLog:          slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
	}
	go func() { s.done <- s.http.Serve(l) }()
	go src.mark(ctx.Done())
	return s, nil
}

// Addr is the address in use, with the real port.
func (s *Server) Addr() string { return s.addr }

// Stop ends the server: requests under way have until ctx ends.
func (s *Server) Stop(ctx context.Context) error {
	s.end()
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	if serr := <-s.done; !errors.Is(serr, http.ErrServerClosed) {
		return fmt.Errorf("admin: serve: %w", serr)
	}
	return err
}

// Handler is the server's routes, without their gate.
func Handler(o Options) http.Handler { return routes(o, newShared(o)) }

func routes(o Options, src *shared) http.Handler {
	if o.MaxSeries == 0 {
		o.MaxSeries = DefaultMaxSeries
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		&collector{src: src, maxSeries: o.MaxSeries, log: o.Log},
	)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", index)
	mux.HandleFunc("GET /healthz", probe(o.Source.Healthy, nil))
	mux.HandleFunc("GET /readyz", probe(ready(o.Source), o.Source.Aside))
	mux.HandleFunc("GET /v1/status/ready", probe(ready(o.Source), o.Source.Aside))
	mux.HandleFunc("GET /v1/status", statusJSON(src))
	mux.HandleFunc("GET /v1/partitions", partitionsJSON(src))
	mux.HandleFunc("GET /v1/overview", src.observer.serve)
	if o.Gate != nil {
		mux.HandleFunc("POST /v1/reload", reload(o))
	}
	if o.Mover != nil {
		mux.HandleFunc("POST /v1/partitions/move", move(o.Mover, o.Log))
	}
	if o.Groups != nil {
		mux.HandleFunc("GET /v1/groups/{group}", explain(o.Groups))
	}
	if o.Level != nil {
		mux.HandleFunc("GET /v1/log-level", showLevel(o.Level))
		mux.HandleFunc("PUT /v1/log-level", setLevel(o.Level, o.Log))
	}
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes,
		ErrorHandling:       promhttp.ContinueOnError,
		Timeout:             writeTimeout / 2,
	}))
	if o.Pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
	return mux
}

// ready is stricter than alive: a broker whose disk has failed is not ready.
func ready(s status.Source) func() error {
	return func() error {
		if err := s.Healthy(); err != nil {
			return err
		}
		return s.Ready()
	}
}

// mostAside is how many partitions an answer names.
const mostAside = 100

// probe answers with ok or the reason why not. Partitions that are set aside are no reason: the
// others are served.
func probe(check func() error, aside func() []string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		if err := check(); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintln(w, err)
			return
		}
		fmt.Fprintln(w, "ok")
		if aside == nil {
			return
		}
		for i, name := range aside() {
			if i == mostAside {
				fmt.Fprintln(w, "…")
				return
			}
			fmt.Fprintln(w, "partition set aside:", name)
		}
	}
}

func index(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprint(w, "millrace admin\n\n/healthz\n/readyz\n/metrics\n/v1/status\n/v1/partitions\n/v1/log-level\n")
}

func statusJSON(src *shared) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		snap, recent, err := src.get()
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()})
			return
		}
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		_ = enc.Encode(summary(snap, recent))
	}
}

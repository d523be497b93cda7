package watch

import (
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/view"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// clientTimeout bounds reading a request and writing its response.
const clientTimeout = 10 * time.Second

// Server shows the load that was begun last. It is a result.Observer.
type Server struct {
	Addr string // where it listens
	http http.Server

	mu   sync.Mutex
	name string
	load view.LiveOptions
	phase
}

// phase is the sum of the warm-up's intervals so far, or of the measurement's.
type phase struct {
	warmup    bool
	run       result.Run // its intervals are only appended to
	errors    int64
	latencies map[result.Kind]*hdrhistogram.Histogram
}

// Listen serves at HOST:PORT until Close.
func Listen(addr string) (*Server, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("watch: %w", err)
	}
	s := &Server{Addr: l.Addr().String()}
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(s.collect))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /{$}", s.page)
	s.http = http.Server{Handler: mux, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout}
	go func() { _ = s.http.Serve(l) }()
	return s, nil
}

// Close stops serving; on nil it does nothing.
func (s *Server) Close() {
	if s != nil {
		_ = s.http.Close()
	}
}

// Begin forgets the previous load. The name becomes the label "load" of the metrics.
func (s *Server) Begin(name string, load view.LiveOptions) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name, s.load = name, load
	s.enter(load.Warmup > 0)
}

func (s *Server) enter(warmup bool) {
	s.phase = phase{warmup: warmup, latencies: map[result.Kind]*hdrhistogram.Histogram{},
		run: result.Run{Name: s.name, Load: s.load.Load, Rate: s.load.Rate}}
}

// Interval implements result.Observer.
func (s *Server) Interval(v result.Interval) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.Warmup != s.warmup {
		s.enter(v.Warmup) // W1
	}
	windows := map[result.Kind]result.Window{}
	for kind, w := range v.Latencies {
		if h, err := result.Decode(w.Histogram); err == nil {
			if s.latencies[kind] == nil {
				s.latencies[kind] = result.NewHistogram()
			}
			s.latencies[kind].Merge(h)
		}
		w.Histogram = "" // or every view of the page would decode all of them, beside the load
		windows[kind] = w
	}
	v.At, v.Latencies = s.run.Seconds, windows
	s.run.Intervals = append(s.run.Intervals, v)
	s.run.Seconds += v.Seconds
	s.errors += v.Errors
	result.Add(&s.run.Counts, &v.Counts)
}

func (s *Server) page(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	run, load, warmup := s.run, s.load, s.warmup
	run.Latencies = map[result.Kind]result.Summary{}
	for kind, h := range s.latencies {
		run.Latencies[kind] = result.Summarize(h)
	}
	s.mu.Unlock()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	_ = view.Running(w, &run, load, warmup) // it fails when the browser has left
}

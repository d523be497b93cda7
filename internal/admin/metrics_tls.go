package admin

import "millrace/internal/admin/status"

func (e *emitter) tls(listeners []status.TLS) {
	for _, l := range listeners {
		for result, n := range map[string]uint64{"full": l.Full, "resumed": l.Resumed, "failed": l.Failed} {
			e.counter("millrace_tls_handshakes_total", "TLS handshakes, by how they ended.", float64(n),
				"listener", l.Listener, "result", result)
		}
		for kind, at := range l.Expires {
			e.gauge("millrace_tls_expiry_timestamp_seconds", "When the first certificate, authority or CRL expires.",
				float64(at.Unix()), "listener", l.Listener, "kind", kind)
		}
		stale := 0.0
		if l.Stale {
			stale = 1
		}
		e.gauge("millrace_tls_reload_failed", "1 while the files cannot be loaded, and earlier ones are in use.", stale,
			"listener", l.Listener)
	}
}

package admin

import "millrace/internal/admin/status"

func (e *emitter) logins(l *status.Logins, id string) {
	outcomes := func(name, help string, o status.Outcomes) {
		e.counter(name, help, float64(o.Succeeded), "core", id, "result", "success")
		e.counter(name, help, float64(o.Failed), "core", id, "result", "failure")
	}
	outcomes("millrace_authentications_total", "SASL logins.", l.First)
	outcomes("millrace_reauthentications_total", "SASL logins that renew a session.", l.Again)
	e.gauge("millrace_connections_unauthenticated", "Connections in their TLS handshake or first login.",
		float64(l.Unauthenticated), "core", id)
	closed := func(reason string, n uint64) {
		e.counter("millrace_authentication_closes_total", "Connections closed for want of a valid session.",
			float64(n), "core", id, "reason", reason)
	}
	closed("timeout", l.TimedOut)
	closed("evicted", l.Evicted)
	closed("expired", l.Expired)
	closed("revoked", l.Revoked)
}

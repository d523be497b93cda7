package status

// Throttle counts how often connections had to wait for a quota, and for how long in all.
type Throttle struct{ Times, Nanos uint64 }

// Add counts one wait.
func (t *Throttle) Add(nanos int64) {
	t.Times++
	t.Nanos += uint64(nanos)
}

// Throttles name the quotas in the order of Core.Throttled: the kinds of engine/quota, then new connections.
var Throttles = [...]string{"produce", "fetch", "request", "controller_mutation", "connection_creation"}

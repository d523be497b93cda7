package configdef

import (
	"math"
	"strconv"
	"strings"

	"millrace/raftmeta"
)

// limitsListener says whether a name is a limit of connections under a listener's prefix (KIP-402, KIP-612).
func limitsListener(name string) bool {
	rest, prefixed := strings.CutPrefix(name, listenerPrefix)
	listener, rest, _ := strings.Cut(rest, ".")
	return prefixed && listener == strings.ToLower(listener) && limitsConnections(rest)
}

// limitsConnections says whether a name is a limit for all addresses together.
func limitsConnections(name string) bool {
	return name == "max.connections" || name == "max.connection.creation.rate"
}

// ListenerLimit is such a limit. It does not fall back to the broker's, which holds beside it.
func (r *Resolver) ListenerLimit(m *raftmeta.Image, listener, name string) int {
	return int(r.Limit(m, listenerPrefix+strings.ToLower(listener)+"."+name))
}

// Limit is a number that is set for this broker or for all; math.MaxInt64 when it is not.
func (r *Resolver) Limit(m *raftmeta.Image, name string) int64 {
	s, _, _ := r.lookup(r.view(m), name)
	if n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64); err == nil {
		return n
	}
	return math.MaxInt64
}

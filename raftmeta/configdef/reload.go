package configdef

import (
	"strings"

	"millrace/raftmeta"
)

// Reloads says whether a change sets a listener's ssl.* on this broker to the value that it has. That is Kafka's way
// to have certificates read again (KIP-226). Secrets never do: the answer would confirm a guess.
func (r *Resolver) Reloads(res raftmeta.Resource, w Wanted) bool {
	d := anyBroker(w.Name)
	if res.Type != raftmeta.ResourceBroker || res.Name != r.node || w.Value == nil ||
		d == nil || d.name == w.Name || !ofTLS(d.name) || d.Sensitive() {
		return false
	}
	now, given := r.static[w.Name]
	if !given {
		now, given = r.static[d.name]
	}
	return given && now == strings.TrimSpace(*w.Value)
}

func ofTLS(name string) bool { return strings.HasPrefix(name, "ssl.") }

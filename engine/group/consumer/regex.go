package consumer

import (
	"slices"

	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/internal/pattern"
	"millrace/protocol"
)

// matchPause is between two times that regexes are matched, at least, in milliseconds. A group whose regexes are
// all new does not wait, as in Kafka: a consumer that subscribes anew would have nothing to read meanwhile.
const matchPause = 10_000

// MatchJob is the matching of a group's regexes with the names of all topics.
type MatchJob struct {
	regexes   []string
	catalog   Catalog
	describes func(topic string) bool
	at        int64
}

func checkRegex(regex string) protocol.Code {
	if regex == "" {
		return protocol.None
	}
	if pattern.Check(regex) != nil {
		return protocol.InvalidRegularExpression
	}
	return protocol.None
}

// regexChanged sees to the regexes of the group when a member may have changed its own, and says
// whether that changes what is subscribed to already. What is still to be matched raises the group
// epoch later, once.
func (t *Turn) regexChanged(c Client, was string, wants *record.Member) (changed bool) {
	g := t.g
	if was != wants.Regex {
		if was != "" && g.patterns[was] == 0 {
			t.drop(record.KindRegex, was)
		}
		changed = wants.Regex == "" || g.regexes[wants.Regex] != nil
	}
	if wants.Classic != nil { // its join does not say which topics it may know of
		return changed
	}
	paused := len(g.regexes) > 0 && g.matched > 0 && clock.Within(t.Now, g.matched, matchPause+1)
	if len(g.patterns) == 0 || g.matching != nil || paused {
		return changed
	}
	if len(g.regexes) == len(g.patterns) && g.matchedAt >= t.Catalog.Version &&
		clock.Within(t.Now, g.matched, t.RegexRefresh+1) {
		return changed
	}
	t.Match = &MatchJob{regexes: sorted(g.patterns), catalog: t.Catalog, describes: c.Describes, at: t.Now}
	g.matching, g.matched, g.matchedAt = t.Match, t.Now, t.Catalog.Version
	return changed
}

// Run matches: a regex means whole names. Only topics that the member may know of are found. It
// is pure, and may take milliseconds. Regexes are left out once what was found takes most bytes.
func (r *MatchJob) Run(most int) map[string]*record.Regex {
	found := make(map[string]*record.Regex, len(r.regexes))
	for _, regex := range r.regexes {
		whole, err := pattern.Whole(regex)
		if err != nil {
			continue // it was checked before it was stored
		}
		v := &record.Regex{Version: r.catalog.Version, At: r.at}
		for name := range r.catalog.Names {
			if whole.MatchString(name) && (r.describes == nil || r.describes(name)) {
				v.Topics = append(v.Topics, name)
			}
		}
		slices.Sort(v.Topics)
		found[regex] = v
		if most -= regexSize(regex, v); most < 0 {
			break
		}
	}
	return found
}

func regexSize(regex string, v *record.Regex) int {
	if v == nil {
		return 0
	}
	return size(record.Key{Kind: record.KindRegex, ID: regex}, v)
}

// Matched takes what a helper has found for the regexes, as far as there is memory. The others are matched again
// after the pause.
func (t *Turn) Matched(j *MatchJob, found map[string]*record.Regex) {
	g, raise, grown := t.g, false, 0
	if g.matching != j {
		return
	}
	g.matching = nil
	for _, regex := range sorted(found) {
		old, v := g.regexes[regex], found[regex]
		if g.patterns[regex] == 0 || old != nil && slices.Equal(old.Topics, v.Topics) {
			continue
		}
		more := regexSize(regex, v) - regexSize(regex, old)
		if more > 0 && !t.Spare(grown+more) {
			g.matchedAt = -1
			continue
		}
		grown += more
		raise = true // even if nothing matches: who subscribed to it may have targets of its last regex
		t.set(record.KindRegex, regex, v)
	}
	for _, regex := range j.regexes {
		if g.patterns[regex] > 0 && g.regexes[regex] == nil { // left out: others are to get its members' targets
			t.set(record.KindRegex, regex, &record.Regex{Version: j.catalog.Version, At: j.at})
			raise, g.matchedAt = true, -1
		}
	}
	if g.joined > 0 {
		t.follow(raise)
	}
}

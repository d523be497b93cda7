package coord

// Allowance says how many bytes of the heap a coordinator may hold. What it loads is never refused, so it may begin
// above its limit.
type Allowance struct {
	loaded int // bytes after the last load, or the least since
}

// reserve is the part of a limit that is left to what is there already: 1/8.
const reserve = 8

// Loaded notes what is held at the end of a load.
func (a *Allowance) Loaded(held int) { a.loaded = held }

// Most is what may be held with a group or id that is new, or with more for one that is there.
func (a *Allowance) Most(limit, held int, isNew bool) int {
	a.loaded = min(a.loaded, held)
	switch {
	case isNew:
		return limit - limit/reserve
	case a.loaded > limit: // what a higher limit has let in must not shut out those that are there
		return a.loaded + limit/reserve
	}
	return limit
}

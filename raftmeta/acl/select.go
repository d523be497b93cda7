package acl

import (
	"iter"
	"slices"
)

// Select lists the ACLs that a Known filter selects, sorted by type, name, pattern type and entry.
func (s *Set) Select(f Filter) []Binding { return slices.Collect(s.selected(f)) }

// SelectEach is Select for each of some filters. Not ok: their lists are longer than most together. Filters without a
// name share one walk, since each would pass the whole set.
func (s *Set) SelectEach(filters []Filter, most int) (lists [][]Binding, ok bool) {
	lists = make([][]Binding, len(filters))
	add := func(i int, b Binding) bool {
		lists[i] = append(lists[i], b)
		most--
		return most >= 0
	}
	var nameless sieve
	for i, f := range filters {
		if f.AnyName {
			nameless.add(f, i)
			continue
		}
		for b := range s.selected(f) {
			if !add(i, b) {
				return nil, false
			}
		}
	}
	if len(nameless.shapes) == 0 {
		return lists, true
	}
	for b := range s.selected(Everything()) {
		for _, shape := range nameless.shapes {
			for _, i := range nameless.places[shape.of(b)] {
				if !add(i, b) {
					return nil, false
				}
			}
		}
	}
	return lists, true
}

// sieve finds the filters without a name that select an ACL, by one lookup for each of their shapes.
type sieve struct {
	shapes []shape // 64 at most
	places map[shaped][]int
}

// shape says which elements a filter asks for.
type shape struct{ typ, kind, principal, host, operation, permission bool }

// shaped is those elements of a filter or an ACL; the others are zero.
type shaped struct {
	shape
	Binding
}

func (v *sieve) add(f Filter, place int) {
	asks := shape{f.Type != AnyResource, f.Kind >= Literal, !f.AnyPrincipal, !f.AnyHost,
		f.Operation != AnyOperation, f.Permission != AnyPermission}
	if v.places == nil {
		v.places = map[shaped][]int{}
	}
	if !slices.Contains(v.shapes, asks) {
		v.shapes = append(v.shapes, asks)
	}
	key := asks.of(f.Binding)
	v.places[key] = append(v.places[key], place)
}

func (s shape) of(b Binding) shaped {
	return shaped{s, Binding{
		Pattern{Type: only(s.typ, b.Type), Kind: only(s.kind, b.Kind)},
		Entry{only(s.principal, b.Principal), only(s.host, b.Host), only(s.operation, b.Operation),
			only(s.permission, b.Permission)},
	}}
}

func only[T any](asked bool, v T) (zero T) {
	if asked {
		return v
	}
	return zero
}

// selected yields what Select lists.
func (s *Set) selected(f Filter) iter.Seq[Binding] {
	return func(yield func(Binding) bool) {
		for t := Topic; t <= User; t++ {
			if (f.Type == AnyResource || f.Type == t) && !s.trees[t].walk(t, &f, yield) {
				return
			}
		}
	}
}

// walk is false when yield was.
func (n *node) walk(t ResourceType, f *Filter, yield func(Binding) bool) bool {
	if n == nil || !f.AnyName && !n.begins(f.Name) && !n.begins(Wildcard) {
		return true
	}
	for p := (Pattern{t, n.name, Literal}); p.Kind <= Prefixed; p.Kind++ {
		if !f.takesPattern(p) {
			continue
		}
		for _, e := range f.candidates(*n.entries(p.Kind)) {
			if f.takesEntry(e) && !yield(Binding{p, e}) {
				return false
			}
		}
	}
	for _, c := range n.children {
		if !c.walk(t, f, yield) {
			return false
		}
	}
	return true
}

// candidates are those of a pattern's entries that are for the filter's principal: one resource may have thousands.
func (f *Filter) candidates(sorted []Entry) []Entry {
	if f.AnyPrincipal {
		return sorted
	}
	return ofPrincipal(sorted, f.Principal)
}

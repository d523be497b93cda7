package acl

import (
	"slices"
	"strings"

	"millrace/internal/mutant"
)

// Set is ACLs, in one persistent radix tree of names for each resource type: the way to a name passes all its
// prefixes, and a change copies that way alone, so that there is no index to rebuild. The zero value is empty.
type Set struct {
	trees [User + 1]*node
	n     int
}

// node is a name that has ACLs, or at which others part.
type node struct {
	name              string
	literal, prefixed []Entry // sorted
	next              string  // of each child the byte that follows name, ascending
	children          []*node
}

// Len is the number of ACLs.
func (s *Set) Len() int { return s.n }

// With is s and list, all of which must be Concrete.
func (s *Set) With(list []Binding) *Set {
	return s.edit(list, func(old, given []Entry) []Entry {
		all := slices.Concat(old, given)
		slices.SortFunc(all, byEntry)
		return slices.Compact(all)
	})
}

// Without is s less list, all of which must be Concrete.
func (s *Set) Without(list []Binding) *Set {
	return s.edit(list, func(old, given []Entry) []Entry {
		left := slices.DeleteFunc(slices.Clone(old), func(e Entry) bool {
			_, found := slices.BinarySearchFunc(given, e, byEntry)
			return found
		})
		if mutant.OneACLLeft {
			return left[:min(len(left), 1)]
		}
		return left
	})
}

// edit merges, pattern by pattern, the entries that s has with those of list.
func (s *Set) edit(list []Binding, merge func(old, given []Entry) []Entry) *Set {
	next := *s
	list = slices.Clone(list)
	slices.SortFunc(list, byBinding)
	for len(list) > 0 {
		p, given := list[0].Pattern, []Entry(nil)
		for ; len(list) > 0 && list[0].Pattern == p; list = list[1:] {
			given = append(given, list[0].Entry)
		}
		next.trees[p.Type] = next.trees[p.Type].edit(p.Name, func(n *node) {
			entries := n.entries(p.Kind)
			next.n -= len(*entries)
			*entries = merge(*entries, given)
			next.n += len(*entries)
		})
	}
	if next.n == s.n {
		return s // I1
	}
	return &next
}

func (n *node) entries(k PatternType) *[]Entry {
	if k == Prefixed {
		return &n.prefixed
	}
	return &n.literal
}

// edit is the tree n after change has had a copy of the node of name.
func (n *node) edit(name string, change func(*node)) *node {
	c := &node{name: name}
	if n != nil {
		shared := 0
		for shared < min(len(name), len(n.name)) && name[shared] == n.name[shared] {
			shared++
		}
		if *c = *n; shared < len(n.name) {
			*c = node{name: name[:shared], next: n.name[shared : shared+1], children: []*node{n}}
		}
	}
	if len(c.name) == len(name) {
		change(c)
	} else {
		c.editChild(name, change)
	}
	switch {
	case len(c.literal)+len(c.prefixed) > 0 || len(c.children) > 1:
		return c
	case len(c.children) == 1:
		return c.children[0]
	}
	return nil
}

func (n *node) editChild(name string, change func(*node)) {
	next, children := []byte(n.next), slices.Clone(n.children)
	i, found := slices.BinarySearch(next, name[len(n.name)])
	if !found {
		next, children = slices.Insert(next, i, name[len(n.name)]), slices.Insert(children, i, nil)
	}
	if children[i] = children[i].edit(name, change); children[i] == nil {
		next, children = slices.Delete(next, i, i+1), slices.Delete(children, i, i+1)
	}
	n.next, n.children = string(next), children
}

// begins says whether n is there, and its name a prefix of name.
func (n *node) begins(name string) bool { return n != nil && strings.HasPrefix(name, n.name) }

// toward is the only child that may begin name, nil if there is none.
func (n *node) toward(name string) *node {
	if len(name) > len(n.name) {
		if i := strings.IndexByte(n.next, name[len(n.name)]); i >= 0 {
			return n.children[i]
		}
	}
	return nil
}

// wildcard is the entries of a tree that are for all names.
func (n *node) wildcard() []Entry {
	for ; n.begins(Wildcard); n = n.toward(Wildcard) {
		if n.name == Wildcard {
			return n.literal
		}
	}
	return nil
}

// Package spare keeps what is free for who needs one next, so that a steady state allocates nothing.
package spare

import "millrace/internal/invariant"

// Structs are those that nobody uses. Each comes back as it was given.
type Structs[T any] []*T

// Get takes one, or makes one.
func (s *Structs[T]) Get() *T {
	n := len(*s)
	if n == 0 {
		return new(T)
	}
	v := (*s)[n-1]
	(*s)[n-1], *s = nil, (*s)[:n-1]
	return v
}

// Put gives one back.
func (s *Structs[T]) Put(v *T) { *s = append(*s, v) }

// Slots give things numbers, from 1 on, until each is taken back.
type Slots[T any] struct {
	all  []slot[T] // by number−1
	free uint32    // number of the first one that is, 0: none
	used int
}

type slot[T any] struct {
	v    T
	used bool
	next uint32 // free one
}

// Put gives v a number.
func (s *Slots[T]) Put(v T) (number uint32) {
	s.used++
	if s.free == 0 {
		s.all = append(s.all, slot[T]{v: v, used: true})
		return uint32(len(s.all))
	}
	number = s.free
	x := &s.all[number-1]
	s.free = x.next
	*x = slot[T]{v: v, used: true}
	return number
}

// At is what has a number. It moves with the next Put.
func (s *Slots[T]) At(number uint32) *T {
	x := &s.all[number-1]
	invariant.Check(x.used)
	return &x.v
}

// Take ends the use of a number.
func (s *Slots[T]) Take(number uint32) T {
	v := *s.At(number)
	s.all[number-1] = slot[T]{next: s.free}
	s.free = number
	s.used--
	return v
}

// Len is how many have a number.
func (s *Slots[T]) Len() int { return s.used }

// Most is how many had one at the same time, ever.
func (s *Slots[T]) Most() int { return len(s.all) }

// All yields what has a number.
func (s *Slots[T]) All(yield func(*T) bool) {
	for i := range s.all {
		if s.all[i].used && !yield(&s.all[i].v) {
			return
		}
	}
}

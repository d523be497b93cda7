package spare

import "math/bits"

// Largest is the size beyond which Sized keeps nothing.
const Largest = smallest << (classes - 1)

const smallest, classes = 8, 12

// Sized is Structs for those whose arrays grow with their use. Each serves uses of its size again, within a factor of
// two: else every one of thousands would in time be as large as the largest.
type Sized[T any] struct {
	Most int // of the sizes that are kept together, the smallest apart

	of   [classes]Structs[T]
	kept int
}

func classOf(size int) int { return bits.Len(uint(max(size, 1)-1) / smallest) }

// Get takes one for a use of that size, or makes one.
func (s *Sized[T]) Get(size int) *T {
	if size > Largest {
		return new(T)
	}
	return s.take(classOf(size))
}

func (s *Sized[T]) take(class int) *T {
	if class > 0 && len(s.of[class]) > 0 {
		s.kept -= smallest << class
	}
	return s.of[class].Get()
}

// Put gives one back, with the size that it was got for. Beyond Most those of other sizes go first: their time may be
// over.
func (s *Sized[T]) Put(v *T, size int) {
	if size > Largest {
		return
	}
	class := classOf(size)
	if s.of[class].Put(v); class == 0 {
		return
	}
	s.kept += smallest << class
	for other := classes - 1; other > 0 && s.kept > s.Most; other-- {
		if other != class {
			s.trim(other)
		}
	}
	s.trim(class)
}

func (s *Sized[T]) trim(class int) {
	for s.kept > s.Most && len(s.of[class]) > 0 {
		s.take(class)
	}
}

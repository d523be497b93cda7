package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// anyFilter has few values for each element, so that it meets others.
func anyFilter(dice *rand.Rand) Filter {
	pick := func(of ...string) string { return of[dice.IntN(len(of))] }
	return Filter{Binding{
		Pattern{AnyResource + ResourceType(dice.IntN(3)), pick("*", "a", "ab", "abc", "b"),
			AnyPattern + PatternType(dice.IntN(4))},
		Entry{pick("", "User:*", "User:a", "User:b"), pick("", "*", "::1"), AnyOperation + Operation(dice.IntN(3)),
			AnyPermission + Permission(dice.IntN(3))},
	}, dice.IntN(2) == 0, dice.IntN(2) == 0, dice.IntN(2) == 0}
}

func TestSelectAgainstAScan(t *testing.T) {
	dice := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		var all []Binding
		for range dice.IntN(1000) {
			if b := anyFilter(dice).Binding; b.Concrete() {
				all = append(all, b)
			}
		}
		set := new(Set).With(all)
		slices.SortFunc(all, byBinding)
		all = slices.Compact(all)
		var filters []Filter
		var want [][]Binding
		for range dice.IntN(40) {
			f := anyFilter(dice)
			list := slices.DeleteFunc(slices.Clone(all), func(b Binding) bool {
				return f.Type != AnyResource && f.Type != b.Type || !f.takesPattern(b.Pattern) || !f.takesEntry(b.Entry)
			})
			if got := set.Select(f); !slices.Equal(got, list) {
				t.Fatalf("%+v: %v, want %v", f, got, list)
			}
			filters, want = append(filters, f), append(want, list)
		}
		total := len(slices.Concat(want...))
		if got, ok := set.SelectEach(filters, total); !ok || !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("%+v: %v, want %v", filters, got, want)
		}
		if _, ok := set.SelectEach(filters, total-1); ok && total > 0 {
			t.Fatalf("%d are selected, which is one too many", total)
		}
	}
}

// BenchmarkSelectEach has the most filters of a request, each for one user among 100 000 that have one ACL.
func BenchmarkSelectEach(b *testing.B) {
	for _, name := range []string{"", "shared"} {
		var all []Binding
		var filters []Filter
		for i := range 100_000 {
			acl := topic(Allow, Read, Literal, name).of(fmt.Sprint("User:", i), Wildcard)
			if name == "" {
				acl.Name = fmt.Sprint("topic-", i)
			}
			if all = append(all, acl); i%10 == 0 {
				filters = append(filters, Filter{Binding: acl, AnyName: name == ""})
			}
		}
		set := new(Set).With(all)
		b.Run("name="+name, func(b *testing.B) {
			for b.Loop() {
				set.SelectEach(filters, len(filters))
			}
		})
	}
}

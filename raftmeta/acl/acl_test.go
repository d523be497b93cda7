package acl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func topic(p Permission, op Operation, kind PatternType, name string) Binding {
	return Binding{Pattern{Topic, name, kind}, Entry{"User:a", Wildcard, op, p}}
}

func (b Binding) of(principal, host string) Binding {
	b.Principal, b.Host = principal, host
	return b
}

// What User:a may do to the topic "abc" from ::1, and whether it may write to any. make acl-diff asks Kafka.
func TestDecisions(t *testing.T) {
	const writes = 1<<Write | 1<<Describe
	write := topic(Allow, Write, Literal, "abc")
	for name, c := range map[string]struct {
		acls []Binding
		want Operations
		some bool
	}{
		"nothing":              {},
		"literal":              {[]Binding{write}, writes, true},
		"no prefix":            {[]Binding{topic(Allow, Write, Literal, "ab"), topic(Allow, Write, Prefixed, "abcd"), topic(Allow, Write, Prefixed, "*")}, 0, true},
		"prefixes add up":      {[]Binding{topic(Allow, Write, Prefixed, "a"), topic(Allow, AlterConfigs, Prefixed, "abc")}, writes | 1<<AlterConfigs | 1<<DescribeConfigs, true},
		"wildcard":             {[]Binding{topic(Allow, Create, Literal, "*")}, 1 << Create, false},
		"deny wins":            {[]Binding{write, topic(Deny, All, Prefixed, "a")}, 0, false},
		"deny implies nothing": {[]Binding{write, topic(Deny, Write, Literal, "*")}, 1 << Describe, false},
		"everyone":             {[]Binding{write.of(Everyone, "*")}, writes, true},
		"others":               {[]Binding{write.of("User:ab", "*"), write.of("Group:*", "*"), write.of("User:a", "::2")}, 0, false},
		"host":                 {[]Binding{write.of("User:a", "::1")}, writes, true},
		"host as in Java":      {[]Binding{write.of("User:a", "0:0:0:0:0:0:0:1")}, writes, true},
	} {
		r := new(Set).With(c.acls).RightsOf("User:a", "::1", false)
		if got, some := r.On(Topic, "abc"), r.AllowSome(Write, Topic); got != c.want || some != c.some || r.On(Group, "abc") != 0 {
			t.Errorf("%s: %b %v", name, got, some)
		}
	}
}

func TestSetAgainstAMap(t *testing.T) {
	dice, set, model := rand.New(rand.NewPCG(1, 2)), new(Set), map[Binding]bool{}
	for range 3000 {
		var list []Binding
		adds := dice.IntN(3) == 0
		for range dice.IntN(4) {
			b := topic(Allow, Read+Operation(dice.IntN(2)), Literal+PatternType(dice.IntN(2)), fmt.Sprintf("%b", 2+dice.IntN(30))[1:])
			if list, model[b] = append(list, b), true; !adds {
				delete(model, b)
			}
		}
		old, had := set, set.Select(Everything())
		if set = old.Without(list); adds {
			set = old.With(list)
		}
		want := slices.SortedFunc(maps.Keys(model), byBinding)
		if !slices.Equal(set.Select(Everything()), want) || set.Len() != len(want) {
			t.Fatalf("%v\nwant %v", set.Select(Everything()), want)
		}
		if !slices.Equal(old.Select(Everything()), had) || (set == old) != slices.Equal(had, want) {
			t.Fatal("I1")
		}
	}
	if *set.Without(set.Select(Everything())) != (Set{}) {
		t.Error("nodes are left")
	}
}

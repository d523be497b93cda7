package streams

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/engine/group/record"
)

// TestStickyAssignor gives tasks to groups that change: everything is given once, copies are in other
// processes, and tasks come to rest.
func TestStickyAssignor(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 3))
		var parts []part
		all := 0
		for i := range 1 + r.IntN(4) {
			s := &record.Subtopology{ID: fmt.Sprint(i)}
			if r.IntN(2) == 0 {
				s.Changelogs = []record.TopicInfo{{Name: "log"}}
			}
			parts = append(parts, part{Subtopology: s, tasks: 1 + r.Int32N(9)})
			all += int(parts[i].tasks)
		}
		standbys := r.IntN(3)
		var members []Member
		for range 8 {
			if n := len(members); n > 1 && r.IntN(3) == 0 {
				members = members[:n-1]
			} else {
				members = append(members, Member{
					ID: fmt.Sprint("m", n), Info: &record.StreamsMember{Process: fmt.Sprint("p", r.IntN(6))},
				})
			}
			got := sticky(parts, members, standbys)
			given(t, parts, members, got, standbys)
			if !settles(parts, members, got, standbys) {
				t.Errorf("with nothing changed it goes on moving tasks")
			}
			if t.Failed() {
				t.Fatalf("seed %d: %d members, %d tasks", seed, len(members), all)
			}
		}
	}
}

// settles says whether the assignment stays as it is if nothing else changes. The shares of members whose
// processes are not alike may take a second round.
func settles(parts []part, members []Member, got []record.Roles, standbys int) bool {
	for range 4 {
		for i := range members {
			members[i].Target = &record.StreamsTarget{Roles: got[i]}
		}
		again := sticky(parts, members, standbys)
		if slices.EqualFunc(again, got, func(a, b record.Roles) bool { return a[record.Active].Equal(b[record.Active]) }) {
			return true
		}
		got = again
	}
	return false
}

// given asserts that everybody can work.
func given(t *testing.T, parts []part, members []Member, got []record.Roles, standbys int) {
	t.Helper()
	processes := map[string]bool{}
	for i := range members {
		processes[members[i].Info.Process] = true
	}
	for _, p := range parts {
		for n := range p.tasks {
			active, at := 0, map[string]int{}
			for i := range got {
				if got[i][record.Active].Has(p.ID, n) {
					active++
					at[members[i].Info.Process]++
				}
				if got[i][record.Standby].Has(p.ID, n) {
					at[members[i].Info.Process]++
				}
			}
			want := 1
			if len(p.Changelogs) > 0 {
				want = min(1+standbys, len(processes))
			}
			if active != 1 || len(at) != want {
				t.Errorf("%s_%d is processed %d times, and is at %v", p.ID, n, active, at)
			}
			for process, count := range at {
				if count > 1 {
					t.Errorf("%s has %s_%d %d times", process, p.ID, n, count)
				}
			}
		}
	}
}

func BenchmarkStickyAssignor(b *testing.B) {
	parts := []part{{&record.Subtopology{ID: "0", Changelogs: make([]record.TopicInfo, 1)}, 10_000, nil}}
	members := make([]Member, 200)
	for i := range members {
		members[i] = Member{ID: fmt.Sprint(i), Info: &record.StreamsMember{Process: fmt.Sprint(i / 4)}}
	}
	for b.Loop() {
		sticky(parts, members, 1)
	}
}

package journal

import "testing"

// On an idle host one step is quicker, on a busy one two; after each change the shard shall follow
// within some trials, and give the slower way no more than its trials.
func TestStepsFollowWhatIsQuicker(t *testing.T) {
	var st syncMode
	run := func(n int, one, two int64) (twos int) {
		for range n {
			st.begin()
			took := one
			if st.inTwo() {
				took, twos = two, twos+1
			}
			st.took(took)
		}
		return twos
	}
	const many = 64 * stepTrial * stepReturn
	for _, phase := range []struct {
		name     string
		one, two int64 // ns
		want     int   // commits of many in two steps
	}{
		{"idle", 80_000, 105_000, many / stepTrial},
		{"busy", 2_500_000, 250_000, many - many/stepReturn},
		{"idle again", 80_000, 105_000, many / stepTrial},
		{"nearly the same", 100_000, 95_000, many / stepTrial},
		{"a slow disk, nearly the same", 5_000_000, 4_500_000, many / stepTrial},
		{"busy, behind a slow disk", 1_400_000, 900_000, many - many/stepReturn},
		{"two are quicker", 100_000, 40_000, many - many/stepReturn},
	} {
		run(many, phase.one, phase.two) // to find out
		if got := run(many, phase.one, phase.two); got != phase.want {
			t.Errorf("%s: %d of %d commits in two steps, want %d", phase.name, got, many, phase.want)
		}
	}
}

// A few slow commits change nothing, many do soon, and not for much longer than they last.
func TestStepsBearAStall(t *testing.T) {
	for _, c := range []struct{ slow, least, most int }{{1, 0, 0}, {4, 0, 0}, {16, 1, 25 * stepReturn}} {
		var st syncMode
		changed := 0
		for i := range 10_000 {
			st.begin()
			switch {
			case st.inTwo():
				st.took(105_000)
			case i >= 500 && i < 500+c.slow:
				st.took(900_000_000)
			default:
				st.took(80_000)
			}
			if st.two {
				changed++
			}
		}
		if changed < c.least || changed > c.most {
			t.Errorf("after %d slow commits two steps were usual for %d", c.slow, changed)
		}
	}
}

func TestStepsBearASlowStart(t *testing.T) {
	var st syncMode
	for i := range 4 * stepTrial {
		switch st.begin(); {
		case i < 10:
			st.took(5_000_000)
		case st.inTwo():
			st.took(105_000)
		default:
			st.took(80_000)
		}
		if st.two {
			t.Fatalf("two steps are usual after %d commits", i)
		}
	}
}

func TestStepsKeepToTheOnlyWay(t *testing.T) {
	st := syncMode{always: true}
	for range 10 * stepTrial {
		if st.begin(); !st.inTwo() {
			t.Fatal("one step where it does not work")
		}
		st.took(1 << 40)
	}
}

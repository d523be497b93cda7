//go:build mutants

package mutant

// What they do is told in input_off.go.
var (
	TrustCounts    = tested("trust-counts", "./protocol", "TestCVE_2022_34917")
	AnyEntries     = tested("any-entries", "./protocol", "TestCVE_2026_111108")
	AnyTags        = tested("any-tags", "./protocol", "TestCVE_2026_111115")
	InflateAll     = tested("inflate-all", "./protocol/batch", "TestCVE_2026_111073")
	FirstUnchecked = tested("first-unchecked", "./test/broker", "TestCVE_2026_83525")
)

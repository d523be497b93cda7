package bulk

import "testing"

// A processor that folds 32 bytes at once would never try the other way.
func TestNarrowFolds(t *testing.T) {
	defer func(wide bool) { foldsWide = wide }(foldsWide)
	foldsWide = false
	t.Run("sums", TestAsTheStandardLibrary)
	t.Run("faults", TestFaults)
}

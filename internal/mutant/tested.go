//go:build mutants

package mutant

import "os"

// Pair is a wrong variant and the Go test that must fail on it.
type Pair struct{ Name, Package, Test string }

// Tested are those that a test catches, not the simulator: make hostile runs them.
var Tested []Pair

// tested is whether the environment asks for the variant.
func tested(name, pkg, test string) bool {
	Tested = append(Tested, Pair{name, pkg, test})
	return os.Getenv("MILLRACE_MUTANT") == name
}

package group

import "testing"

// For the tests that import the kinds of groups, which import this package.

// Stories is how many seeds random stories have.
var Stories = stories

// Check asserts the invariants over everything that a coordinator holds.
func Check(t *testing.T, c *Coordinator) { (&stage{t: t, c: c}).check() }

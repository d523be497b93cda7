package main

import "testing"

// A constant that was renamed or moved would else be missed only by make sim-small.
func TestLimitsExist(t *testing.T) {
	if err := writeOverlay("../../..", t.TempDir()); err != nil {
		t.Fatal(err)
	}
}

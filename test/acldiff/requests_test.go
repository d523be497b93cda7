package main

import (
	"slices"
	"testing"

	"millrace/engine/authz"
	"millrace/protocol"
	"millrace/test/diff/script"
)

func TestEveryRuleIsCompared(t *testing.T) {
	file, err := script.Parse("requests.txt", requests)
	if err != nil {
		t.Fatal(err)
	}
	for api := range protocol.Key(protocol.KeyCount) {
		asked := slices.ContainsFunc(file.All[0].Steps, func(s *script.Step) bool { return s.API == api && (s.Conn == "" || s.Conn == "verdict") })
		if needs := authz.Needs(api); !asked && needs != "" && needs != "nothing" && needs != authz.Needs(protocol.ReadShareGroupState) {
			t.Errorf("alice never sends %v", api)
		}
	}
}

package main

import "strings"

// explain is the name under which docs/security/acls.md has a difference, "" if it has none.
func explain(step, kafka, ours string) string {
	has := strings.Contains
	switch {
	case has(step, "ReplicaID=5") && kafka == "[]" && ours == "[TOPIC_AUTHORIZATION_FAILED]":
		return "replica-fetch"
	}
	return ""
}

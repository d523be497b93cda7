package main

import "strings"

// explain is the name under which docs/security/acls.md has a difference, "" if it has none.
func explain(step, kafka, ours string) string {
	const denied = " Partitions=[{ErrorCode=TOPIC_AUTHORIZATION_FAILED"
	has := strings.Contains
	switch {
	case has(step, "ReplicaID=5") && kafka == "[]" && has(ours, "TOPIC_AUTHORIZATION_FAILED"):
		return "replica-fetch"
	case has(step, "CreateAcls") && has(kafka, "UNKNOWN_SERVER_ERROR") && has(ours, "UNKNOWN, ANY or MATCH"):
		return "no-acl"
	case has(step, "AlterShareGroupOffsets") && strings.ReplaceAll(kafka, " TopicID=ID"+denied, denied) == ours:
		return "id-of-denied"
	}
	return ""
}

package main

import (
	"strings"
	"testing"

	"millrace/bench/workspace"
	"millrace/test/broker"
	"millrace/test/diff/script"
)

// A leader asks the controller before it refuses an offset beyond the end. The next partition is the first with
// records all the same, whose batch may be larger than the limit (KIP-74).
func TestFirstBatchBehindAnOffsetOutOfRange(t *testing.T) {
	s := stage{Workspace: &workspace.Workspace{Work: t.TempDir()}, bin: broker.Binary(t)}
	defer s.close()
	ours, err := s.millrace(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	f, err := script.Parse("", `== x
topic @t 9
Produce Topics=[{TopicID=$t Partitions=[{Partition=6 Records={values=[a]}}]}]
Fetch v12 MaxBytes=9999 SessionEpoch=-1 Topics=[{Topic=@t Partitions=[{FetchOffset=7} {Partition=6 PartitionMaxBytes=1}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	answers, err := play(ours.addrs, newRun(), 0, f.All[0], 0)
	if err != nil || !strings.Contains(answers[2], "OFFSET_OUT_OF_RANGE") || !strings.Contains(answers[2], `(0 "a")`) {
		t.Errorf("%q, %v", answers, err)
	}
}

package broker

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Who knows the id that commits carry can write records that pass for one. No client is told it.
func TestJournalHasNoIDThatClientsKnow(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	p := Start(t, dir)
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
		Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := req.RequestWith(within(t, time.Minute), client(t, p))
	must(t, err)
	told := resp.Topics[0].Partitions[0].CurrentVoters[0].ReplicaDirectoryID
	p.Stop(t)
	names, err := filepath.Glob(filepath.Join(dir, "journal", "*.journal"))
	if err != nil || len(names) == 0 || told == [16]byte{} {
		t.Fatalf("%v, %v, directory %x", names, err, told)
	}
	for _, name := range names {
		if b, err := os.ReadFile(name); err != nil || bytes.Contains(b, told[:]) {
			t.Errorf("%s has the directory's id: %v", name, err)
		}
	}
	verified(t, dir)
}

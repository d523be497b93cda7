package cluster

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"millrace/loadgen/stub"
	"millrace/loadgen/workload"

	"github.com/twmb/franz-go/pkg/kerr"
)

func onStub(s *stub.Stub) *workload.Workload {
	w := workload.New(workload.Produce)
	w.Brokers, w.Partitions, w.Create = s.Addrs(), 4, true
	return &w
}

// A topic that is there is taken with its own partitions, whatever was asked for.
func TestATopicThatIsThereIsTaken(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Topics: []string{"old", "two-0", "five-0", "five-1"}, Partitions: 5})
	for name, c := range map[string]struct {
		create, known, remove bool
		topic                 string
		topics, partitions    int
		made, have            int
		note                  string
	}{
		"made":                  {true, true, true, "new", 1, 3, 1, 3, ""},
		"there":                 {true, false, false, "old", 1, 1, 0, 5, "topic old: there already, taken as it is: 5 partitions"},
		"there, fewer asked":    {true, true, true, "old", 1, 2, 0, 5, "5 partitions, not 2; it is not deleted afterwards"},
		"there, more asked":     {true, true, false, "old", 1, 9, 0, 5, "5 partitions, not 9"},
		"not to be made":        {false, false, false, "old", 1, 1, 0, 5, ""},
		"not to be made, asked": {false, true, false, "old", 1, 9, 0, 5, "topic old: 5 partitions, not the 9 asked for"},
		"some":                  {true, true, false, "two", 2, 2, 1, 2, "the first 2 of each are used"},
		"all":                   {true, false, false, "five", 2, 2, 0, 5, "2 of 2 topics: there already"},
	} {
		w := onStub(s)
		w.Create, w.Known, w.Delete, w.Topic, w.Topics, w.Partitions = c.create, c.known, c.remove, c.topic, c.topics,
			c.partitions
		p, err := Prepare(context.Background(), w)
		notes := strings.Join(w.Notes, "\n")
		if err != nil || w.Partitions != c.have || len(p.Made) != c.made || !strings.Contains(notes, c.note) ||
			c.note == "" && notes != "" || p.Target.Partitions != c.have*c.topics {
			t.Errorf("%s: %v, %d partitions, made %v, %q, %+v", name, err, w.Partitions, p.Made, notes, p.Target)
		}
	}
}

func TestPrepareSaysWhatIsWrong(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Topics: []string{"old"}, Partitions: 2})
	for name, c := range map[string]struct {
		change func(w *workload.Workload)
		text   string
	}{
		"nobody there":    {func(w *workload.Workload) { w.Brokers = []string{"127.0.0.1:1"} }, "no broker listens at 127.0.0.1:1"},
		"is not there":    {func(w *workload.Workload) { w.Create = false }, "--create makes it"},
		"too small":       {func(w *workload.Workload) { w.Topic, w.Consumers, w.Mode = "old", 3, workload.Consume }, "3 in a group for 2 partitions"},
		"no transactions": {func(w *workload.Workload) { *w = workload.New(workload.Txn); w.Brokers, w.Create = s.Addrs(), true }, "has no transactions"},
		"no CA":           {func(w *workload.Workload) { _ = w.Set("tls-ca", os.DevNull) }, "--tls-ca: /dev/null: neither PEM"},
	} {
		w := onStub(s)
		w.Topic = "new"
		c.change(w)
		if _, err := Prepare(context.Background(), w); err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v, want %q", name, err, c.text)
		}
	}
	if s.Delete("txn") {
		t.Error("a load that cannot begin has made a topic")
	}
	w := onStub(s)
	w.Topics, w.Partitions, w.Topic = 700, 1, "many"
	if _, err := Prepare(context.Background(), w); err != nil {
		t.Fatal(err)
	}
	if err := Remove(context.Background(), w, w.TopicNames()); err != nil {
		t.Error(err)
	}
	if err := Remove(context.Background(), w, w.TopicNames()); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("removed twice: %v", err)
	}
}

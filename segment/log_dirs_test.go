package segment

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/partdir"
)

// Partitions are spread over the data directories, stay where they are, and are missed
// when their directory is.
func TestSeveralDataDirectories(t *testing.T) {
	r := newRig(t, 1)
	r.o.Also = []string{"/more", "/third"}
	r.cores = 2
	r.topic(1, 9, DefaultConfig())
	r.open()
	want := make([][]byte, 9)
	fill := func() {
		for p := range want {
			tp := protocol.TopicPartition{Topic: topicID(1), Partition: int32(p)}
			v := makeBatch(t, 3, 2000, r.now.Wall, uint64(p))
			r.shardOf(tp).AppendLeader(r.log(tp), v, 0, r.now.Wall)
			want[p] = append(want[p], v...)
		}
		r.settle()
	}
	check := func(when string) map[string]int {
		t.Helper()
		spread := make(map[string]int)
		for p := range want {
			l := r.log(protocol.TopicPartition{Topic: topicID(1), Partition: int32(p)})
			spread[l.Root()]++
			if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want[p]) {
				t.Fatalf("%s: partition %d: %d bytes, want %d", when, p, len(got), len(want[p]))
			}
		}
		return spread
	}
	fill()
	if spread := check("fresh"); len(spread) != 3 || spread["/data"] != 3 || spread["/third"] != 3 {
		t.Fatalf("spread as %v", spread)
	}
	r.stop()
	if n, _ := r.fs.List("/more/log"); len(n) != 3 {
		t.Fatalf("/more/log has %v", n)
	}
	r.o.Also = []string{"/third", "/more", "/fourth"}
	r.topic(2, 3, DefaultConfig())
	r.open()
	if spread := check("after a stop"); spread["/data"] != 3 || spread["/third"] != 3 {
		t.Fatalf("spread as %v after a stop", spread)
	}
	if l := r.log(protocol.TopicPartition{Topic: topicID(2)}); l.Root() != "/fourth" {
		t.Fatalf("a new partition in %s, though /fourth is empty", l.Root())
	}
	fill()
	r.crash(true)
	r.open()
	check("after a crash")
	r.stop()

	r.o.Also = []string{"/third"}
	r.open()
	if aside, _ := r.shards[0].Condition(); len(aside) != 3 {
		t.Fatalf("without /more %v are set aside", aside)
	}
	r.stop()
	r.o.Also = []string{"/third", "/more"}
	r.open()
	check("with /more again")
	r.stop()
}

// The same partition in two data directories is somebody's copy: it is not served.
func TestPartitionInTwoDirectories(t *testing.T) {
	r := newRig(t, 1)
	r.o.Also = []string{"/more"}
	r.topic(1, 1, DefaultConfig())
	r.open()
	tp := protocol.TopicPartition{Topic: topicID(1)}
	r.shardOf(tp).AppendLeader(r.log(tp), makeBatch(t, 1, 100, r.now.Wall, 1), 0, r.now.Wall)
	r.settle()
	r.stop()
	name := "/" + r.log(tp).dirName()
	text, err := r.fs.ReadFile("/data/log" + name + "/partition.metadata")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.fs.MkdirAll("/more/log" + name); err != nil {
		t.Fatal(err)
	}
	if err := r.fs.WriteFile("/more/log"+name+"/partition.metadata", text); err != nil {
		t.Fatal(err)
	}
	r.open()
	if err := r.log(tp).Fault(); err == nil || !strings.Contains(err.Error(), "is in /data, too") {
		t.Fatalf("served: %v", err)
	}
	r.stop()
	if err := r.fs.RemoveAll("/more/log" + name); err != nil {
		t.Fatal(err)
	}
	r.open()
	if got := r.readAll(r.log(tp), 0, 1, 1000); len(got) < 100 {
		t.Fatalf("%d bytes are left", len(got))
	}
	r.stop()
}

// Of two directories of one name, that without metadata goes only if it has no records that count.
func TestTwinOfADirectoryThatLostItsMetadata(t *testing.T) {
	d := newEmptyLog(t, 1<<20)
	d.o.Also = []string{"/more"}
	d.record(0, "a", 10_000)
	d.stop()
	file := d.log.segs[0].path(partdir.Log)
	if err := errors.Join(d.fs.MkdirAll("/more/log/t1-0"),
		d.fs.Rename("/data/log/t1-0/partition.metadata", "/more/log/t1-0/partition.metadata")); err != nil {
		t.Fatal(err)
	}
	d.open()
	d.settle()
	d.stop()
	if _, err := d.fs.Stat(file); err != nil {
		t.Error(err)
	}
}

// A replay that is short of memory makes no second directory for a log whose own is not mounted.
func TestReplayWithoutTheLogsDirectory(t *testing.T) {
	d := newEmptyLog(t, 1<<20)
	d.o.JournalFile, d.o.JournalMax = 64<<20, 192<<20
	d.record(0, "a", 900_000)
	d.reopen()
	d.checkpoint()
	for range 40 {
		d.record(0, "b", 900_000)
	}
	d.crash(true)
	if err := d.fs.Rename("/data/log/t1-0", "/data/away"); err != nil {
		t.Fatal(err)
	}
	d.budget = 24 << 20
	if d.openErr() == nil {
		t.Error("a start that frees the journal")
		d.stop()
	}
	if _, err := d.fs.Stat("/data/log/t1-0"); err == nil {
		t.Fatal("there is a second directory")
	}
	if err := d.fs.Rename("/data/away", "/data/log/t1-0"); err != nil {
		t.Fatal(err)
	}
	d.open()
	if got := d.readAll(d.rig.log(firstTP), 0, 41, 1<<20); len(got) < 41*900_000 {
		t.Errorf("%d bytes", len(got))
	}
	d.stop()
}

// What is left of a move, and cannot be told or taken away, stops its own partition at most.
func TestCopyThatCannotBeRecovered(t *testing.T) {
	for ending, rule := range map[string]vfs.Rule{
		"-ready":  {Name: "/t1-0", Err: syscall.EACCES},
		"-future": {Name: "/more/log/", Calls: vfs.CallRename, Err: syscall.EACCES},
	} {
		r := newRig(t, 1)
		r.o.Also = []string{"/more"}
		r.topic(1, 1, DefaultConfig())
		r.topic(2, 1, DefaultConfig())
		r.open()
		want := map[protocol.TopicPartition][]byte{}
		r.feed(5, want)
		r.stop()
		if err := r.fs.MkdirAll("/more/log/" + topicID(1).String() + ".0.1_0_1" + ending); err != nil {
			t.Fatal(err)
		}
		r.use = vfs.Faulty(r.fs, &rule)
		r.open()
		if aside := r.log(firstTP).Fault() != nil; aside != (ending == "-ready") || r.log(secondTP).Fault() != nil {
			t.Errorf("%s: %v, %v", ending, r.log(firstTP).Fault(), r.log(secondTP).Fault())
		}
		r.stop()
		r.use = r.fs
		r.open()
		r.holds("mended", want)
		r.stop()
	}
}
